"""Conversion of images to the channels-first input of a network."""

import cv2
import numpy as np


def to_planes(images: np.ndarray, reverse: bool, mean: np.ndarray | None, std: np.ndarray | None) -> np.ndarray:
    """Convert uint8 images (n, h, w, 3) to float32 (n, 3, h, w), optionally reversing the channels.

    With `mean` and `std` (3,), in the order of the result, each value is (value - mean) / std. NumPy takes several
    times as long for this on interleaved channels.
    """
    planes = np.empty((len(images), 3, *images.shape[1:3]), np.float32)
    for image, out in zip(images, planes, strict=True):
        channels = cv2.split(image)
        for number, channel in enumerate(channels[::-1] if reverse else channels):
            out[number] = channel
            if mean is not None and std is not None:
                out[number] -= np.float32(mean[number])
                out[number] /= np.float32(std[number])
    return planes
