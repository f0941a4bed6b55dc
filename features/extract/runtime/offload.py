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
    """Replace the tensors in nested tuples, lists and dicts by host copies. Even a view keeps its whole batch alive."""
    tensor = getattr(sys.modules.get("torch"), "Tensor", ())
    return _map_leaves(value, lambda leaf: HostCopy(leaf.cpu(), leaf.device) if isinstance(leaf, tensor) else leaf)


def restore(value: Any) -> Any:
    """Undo `offload`."""
    return _map_leaves(value, lambda leaf: leaf.tensor.to(leaf.device) if isinstance(leaf, HostCopy) else leaf)


def _map_leaves(value: Any, convert: Callable[[Any], Any]) -> Any:
    if type(value) is dict:
        return {name: _map_leaves(entry, convert) for name, entry in value.items()}
    if type(value) in (tuple, list) or hasattr(value, "_make"):  # the latter is a named tuple
        return getattr(value, "_make", type(value))(_map_leaves(entry, convert) for entry in value)
    return convert(value)
