"""Whether the kernels may run on a device. This module does not import Triton.

The kernels have met few cards and versions of Triton. So a process compares them with torch's own layers before it
uses them, and takes those layers if they differ, or fail to compile or launch.
"""

import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from copy import deepcopy

import torch
from torch import Tensor, nn

from features.extract.runtime.devices import inference
from features.extract.runtime.offload import may_lack_memory
from features.extract.runtime.precision import HALF_PRECISIONS, Precision

# Triton supports NVIDIA's cards from Ampere on.
MIN_CAPABILITY = (8, 0)
# The errors that rounding can explain, in units of the type's epsilon: relative L2, and relative to the largest value.
MAX_MEAN_ERROR = 10
MAX_PEAK_ERROR = 30

LOGGER = logging.getLogger(__name__)
_FAILED_DEVICES: set[str] = set()


def has_kernels(device: str) -> bool:
    """Return whether Triton supports a device, and no kernel has failed on it in this process."""
    if not device.startswith("cuda") or device in _FAILED_DEVICES:
        return False
    return torch.cuda.get_device_capability(device) >= MIN_CAPABILITY


@contextmanager
def trying_kernels(device: str) -> Iterator[None]:
    """Turn a failure to compile or launch into a warning, and stop using the kernels on this device."""
    try:
        yield
    except Exception as error:  # Triton's errors have no common base class
        if may_lack_memory(error):
            raise
        reason = str(error).strip().partition("\n")[0]
        needs = "Triton needs a C compiler, Python's headers, and a writable TRITON_CACHE_DIR or home folder"
        _give_up(device, f"do not run on {device} ({reason})", needs)


def checked_kernels[NetworkT: nn.Module, FusedT: nn.Module](
    network: NetworkT,
    fuse: Callable[[NetworkT, torch.dtype], FusedT],
    run_sample: Callable[[NetworkT | FusedT], Sequence[Tensor]],
    device: str,
    precision: Precision,
) -> FusedT | None:
    """Return a copy of a network on the kernels; None unless they serve this precision and compute a sample right.

    fuse        puts a network on the kernels, and may change it
    run_sample  returns a network's results for a fixed small input, which must reach every kernel
    """
    if precision not in HALF_PRECISIONS or not has_kernels(device):
        return None

    dtype = getattr(torch, precision)
    with inference(device):
        expected = run_sample(network)

    with trying_kernels(device):
        fused = fuse(deepcopy(network), dtype)
        with inference(device, precision):
            actual = run_sample(fused)
        if all(_agree(*pair, torch.finfo(dtype).eps) for pair in zip(actual, expected, strict=True)):
            return fused
        _give_up(device, f"differ from torch's layers on {device}", "please report the card and Triton's version")
    return None


def _agree(actual: Tensor, expected: Tensor, epsilon: float) -> bool:
    """Return whether two results differ only by rounding. NaN agrees with nothing."""
    error = actual.float() - expected
    on_average = error.norm() <= MAX_MEAN_ERROR * epsilon * expected.norm()
    everywhere = error.abs().max() <= MAX_PEAK_ERROR * epsilon * expected.abs().max()
    return bool(on_average & everywhere)


def _give_up(device: str, problem: str, remedy: str) -> None:
    _FAILED_DEVICES.add(device)
    LOGGER.warning("the Triton kernels %s, so this job uses torch's slower layers; %s", problem, remedy)
