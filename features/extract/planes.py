"""Conversion of images to the channels-first input of a network."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import cv2
import numpy as np

if TYPE_CHECKING:
    from torch import Tensor


@dataclass(frozen=True)
class Normalisation:
    """Converts uint8 images (n, h, w, 3) to float32 (n, 3, h, w), with the same bits on the host and on a device.

    reverse    whether to reverse the channels
    mean, std  each value becomes (value - mean) / std; one per channel, in the order of the result
    """

    reverse: bool
    mean: Sequence[float] = (0, 0, 0)
    std: Sequence[float] = (1, 1, 1)

    @property
    def _changes_values(self) -> bool:
        return any(self.mean) or set(self.std) != {1}

    def on_host(self, images: np.ndarray) -> np.ndarray:
        """Convert images channel by channel. NumPy takes several times as long on interleaved channels."""
        planes = np.empty((len(images), 3, *images.shape[1:3]), np.float32)
        for image, out in zip(images, planes, strict=True):
            channels = cv2.split(image)
            for number, channel in enumerate(channels[::-1] if self.reverse else channels):
                out[number] = channel
                if self._changes_values:
                    out[number] -= np.float32(self.mean[number])
                    out[number] /= np.float32(self.std[number])
        return planes

    def on_device(self, images: np.ndarray, device: str) -> Tensor:
        """Upload images as bytes, which are a quarter of the result's size, and convert them on the device."""
        import torch

        pixels = torch.from_numpy(images).to(device)
        if self.reverse:
            pixels = pixels.flip(3)

        planes = pixels.permute(0, 3, 1, 2).to(torch.float32, memory_format=torch.contiguous_format)
        if self._changes_values:
            mean, std = planes.new_tensor([self.mean, self.std])[:, :, None, None]
            planes.sub_(mean).div_(std)
        return planes
