"""Starting a kernel."""

from typing import Any

import torch
from torch import Tensor


def launch(kernel: Any, programs: int | tuple[int, int], first: Tensor, *arguments: Any, **options: int) -> None:
    """Start `programs` instances of a kernel on the device of its first argument. Triton would take the current one."""
    grid = (programs,) if isinstance(programs, int) else programs
    with torch.cuda.device_of(first):  # type: ignore[no-untyped-call]
        # Triton's default for fused multiply-adds depends on its version, and they change the rounding.
        kernel[grid](first, *arguments, enable_fp_fusion=True, **options)
