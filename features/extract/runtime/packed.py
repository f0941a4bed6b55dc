"""Network inputs that travel to the device in a compact form, usually uint8, and are expanded there."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from torch import Tensor


@dataclass(frozen=True)
class PackedBatch:
    """A batch before cropping and normalisation.

    pixels  the array to copy to the device
    expand  maps the copy to the float32 network input, on the same device
    shape   shape of the network input
    """

    pixels: np.ndarray
    expand: "Callable[[Tensor], Tensor]"
    shape: tuple[int, ...]


def accepts_packed(network: object) -> bool:
    """Return whether a network function takes a `PackedBatch` as well as a float32 array, as `NumpyRunner` does."""
    return getattr(network, "accepts_packed", False) is True


def normalise(pixels: "Tensor", mean: np.ndarray, std: np.ndarray) -> "Tensor":
    """Return (pixels - mean) / std as a new float32 tensor, with the same bits as NumPy.

    `mean` and `std` are float32 arrays that broadcast to `pixels`. They are copied to the device, because CUDA divides
    by a host scalar by multiplying with its reciprocal, which rounds differently.
    """
    import torch

    shift, scale = (torch.from_numpy(values).to(pixels.device, non_blocking=True) for values in (mean, std))
    return pixels.to(torch.float32, copy=True).sub_(shift).div_(scale)
