"""Moving the tensors of a nested value to host memory and back, without importing torch."""

import re
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from features.utils.process.system import reports_out_of_memory

# torch skips the convolution algorithms whose workspace does not fit, and cuBLAS needs memory to start. An unsupported
# card or data type gives the same errors.
POSSIBLE_GPU_SHORTAGE = re.compile(
    "unable to find (an engine|a valid cuDNN algorithm)|CUBLAS_STATUS_NOT_INITIALIZED.*cublasCreate", re.IGNORECASE
)


@dataclass(frozen=True)
class HostCopy:
    """A copy of a tensor in host memory, and the device that it came from."""

    tensor: Any
    device: Any


def may_lack_memory(error: BaseException) -> bool:
    """Return whether a failed computation is worth repeating once other data have left the GPU."""
    return reports_out_of_memory(str(error)) or bool(POSSIBLE_GPU_SHORTAGE.search(str(error)))


def offload(value: Any) -> Any:
    """Replace the tensors in nested tuples, lists and dicts by host copies. Even a view keeps its whole batch alive.

    The copies are only queued on the GPU, so nothing but `restore` may read them.
    """
    tensor = getattr(sys.modules.get("torch"), "Tensor", ())

    def to_host(leaf: Any) -> Any:
        return HostCopy(leaf.to("cpu", non_blocking=True), leaf.device) if isinstance(leaf, tensor) else leaf

    return _map_leaves(value, to_host)


def restore(value: Any) -> Any:
    """Undo `offload`."""

    def to_device(leaf: Any) -> Any:
        return leaf.tensor.to(leaf.device, non_blocking=True) if isinstance(leaf, HostCopy) else leaf

    return _map_leaves(value, to_device)


def _map_leaves(value: Any, convert: Callable[[Any], Any]) -> Any:
    if type(value) is dict:
        return {name: _map_leaves(entry, convert) for name, entry in value.items()}
    if type(value) in (tuple, list) or hasattr(value, "_make"):  # the latter is a named tuple
        return getattr(value, "_make", type(value))(_map_leaves(entry, convert) for entry in value)
    return convert(value)
