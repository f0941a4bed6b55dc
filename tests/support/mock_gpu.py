"""A stand-in for a GPU on machines without one: torch's device `meta`, whose tensors have shapes but no numbers.

A tensor that was left on the CPU fails at its line, as on a GPU. Pinned memory and half precision are not tried.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from typing import Any
from unittest.mock import patch

import torch
import torch.fx.experimental._config as shapes
from torch import Tensor
from torch.utils._python_dispatch import TorchDispatchMode
from torch.utils._pytree import tree_leaves

from features.extract.feature import Machine

GPU = Machine("meta", batch=2)
aten = torch.ops.aten
# Their second argument, the rows, may be on the CPU.
INDEXING = (aten.index, aten.index_put, aten.index_put_, aten._index_put_impl_)
# On a GPU they keep fewer bits if nobody forbids it.
PRODUCTS = (aten.convolution, aten.mm, aten.addmm, aten.bmm, aten.baddbmm)
# Random parameters take seconds, and the GPU forgets them.
DRAWING = (aten.normal_.default, aten.uniform_.default)


class Gpu(TorchDispatchMode):
    """Refuses what a GPU refuses; `meta` alone lets many operations pass. What is copied to the CPU becomes zeros.

    It also refuses products in TF32. Single numbers may be on the CPU, as with a GPU.

    steps  number of operations on the GPU
    """

    def __init__(self) -> None:
        super().__init__()
        self.steps = 0

    def __torch_dispatch__(
        self, func: Any, types: Sequence[type], args: Sequence[Any] = (), kwargs: Mapping[str, Any] | None = None
    ) -> Any:
        named, given = kwargs or {}, tensors(args, kwargs)
        if not any(tensor.is_meta for tensor in given):
            return args[0] if func in DRAWING else func(*args, **named)
        with self:  # an operation that consists of others comes back as these
            found = func.decompose(*args, **named)
        if found is not NotImplemented:
            return found
        self.steps += 1
        if func.overloadpacket in PRODUCTS and torch.backends.cudnn.allow_tf32:
            raise RuntimeError(f"{func} is called in TF32, so a GPU gives other numbers than a CPU; see devices.exact")
        if func in MOVING:
            return MOVING[func](*args, **named)
        if func.overloadpacket in INDEXING and args[0].is_meta:
            given = tensors(args[0], args[2:])
        if left := [tuple(tensor.shape) for tensor in given if not tensor.is_meta and tensor.ndim]:
            raise RuntimeError(f"{func} is called on the GPU with tensors that are on the CPU, of the shapes {left}")
        return func(*args, **named)


def tensors(*values: Any) -> list[Tensor]:
    return [value for value in tree_leaves(values) if isinstance(value, Tensor)]


def copied(tensor: Tensor, device: torch.device | None = None, **named: Any) -> Tensor:
    if device == torch.device("cpu"):
        return torch.zeros_like(tensor, device=device, dtype=named.get("dtype"))
    return aten._to_copy(tensor, device=device, **named)


# What moves numbers between the devices.
MOVING: dict[Any, Callable[..., Any]] = {
    aten._to_copy.default: copied,
    aten.copy_.default: lambda target, source, non_blocking=False: target,
    aten._local_scalar_dense.default: lambda tensor: torch.zeros((), dtype=tensor.dtype).item(),
}


@contextmanager
def gpu() -> Iterator[Gpu]:
    """Torch with this GPU, for code that runs on the machine `GPU`. Every mask chooses everything."""
    with (
        patch("torch.autocast", lambda *_, **__: nullcontext()),
        patch("torch.optim.optimizer._get_fused_kernels_supported_devices", lambda: ["meta"]),
        shapes.patch(meta_nonzero_assume_all_nonzero=True),
        Gpu() as found,
    ):
        yield found
