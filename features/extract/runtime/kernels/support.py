"""Whether the kernels run on a device. This module does not import Triton until a GPU may use it."""

import logging
from functools import cache

import torch

from features.extract.runtime.offload import may_lack_memory
from features.extract.runtime.precision import HALF_PRECISIONS

# Triton supports NVIDIA's cards from Ampere on.
MIN_CAPABILITY = (8, 0)

LOGGER = logging.getLogger(__name__)


def kernel_dtype(device: str, precision: str) -> torch.dtype | None:
    """Return the type in which the kernels compute a network; None if it takes torch's own layers."""
    if precision not in HALF_PRECISIONS or not has_kernels(device):
        return None
    dtype: torch.dtype = getattr(torch, precision)
    return dtype


@cache
def has_kernels(device: str) -> bool:
    """Return whether Triton works on a device. Warns once if it fails on a card that it supports."""
    if not device.startswith("cuda") or torch.cuda.get_device_capability(device) < MIN_CAPABILITY:
        return False
    try:
        from features.extract.runtime.kernels.launch import test_triton

        test_triton(device)
    except Exception as error:  # Triton's errors have no common base class
        if may_lack_memory(error):
            raise
        LOGGER.warning(
            "Triton does not work here (%s), so this job is slower; it needs a C compiler, Python's headers, and a "
            "writable TRITON_CACHE_DIR or home folder",
            str(error).strip().partition("\n")[0],
        )
        return False
    return True
