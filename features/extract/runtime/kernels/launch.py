"""Starting a kernel."""

from typing import Any

import torch
import triton
import triton.language as tl
from torch import Tensor


def launch(kernel: Any, programs: int | tuple[int, int], first: Tensor, *arguments: Any, **options: int) -> None:
    """Start `programs` instances of a kernel on the device of its first argument. Triton would take the current one."""
    grid = (programs,) if isinstance(programs, int) else programs
    with torch.cuda.device_of(first):
        # Triton's default for fused multiply-adds depends on its version, and they change the rounding.
        kernel[grid](first, *arguments, enable_fp_fusion=True, **options)


def test_triton(device: str) -> None:
    """Compile and run a trivial kernel. Raises whatever Triton does if it cannot."""
    launch(_clear, 1, torch.empty(1, device=device))


@triton.jit
def _clear(value):
    tl.store(value, 0.0)
