"""Resizing of frames on a GPU, with the same bits as on the host."""

import logging
from functools import cache

import numpy as np

from features.extract.clips.preprocessing.transforms import PILLOW_FILTERS, resize_image, target_size
from features.extract.clips.preprocessing.view import Resize
from features.extract.runtime.devices import inference

LOGGER = logging.getLogger(__name__)


@cache
def resizes_on_device(height: int, width: int, resize: Resize, device: str) -> bool:
    """Return whether to resize frames of this size with `resize_on_device`. Only Pillow is slow enough to need it.

    Pillow does not document its arithmetic, and takes the axes of very tall images in another order. So noise is
    resized both ways first.
    """
    is_unchanged = target_size(resize, height, width)[:2] == (height, width)
    if device == "cpu" or resize.filter not in PILLOW_FILTERS or is_unchanged:
        return False

    from features.extract.runtime.kernels.support import has_kernels, trying_kernels

    if not has_kernels(device):
        return False
    noise = np.random.default_rng(0).integers(0, 256, (1, height, width, 3), np.uint8)
    with trying_kernels(device):
        resized = resize_on_device(noise, resize, device)[0].transpose(1, 2, 0)
        if np.array_equal(resized, resize_image(noise[0], resize)):
            return True
        LOGGER.warning(
            "the GPU does not resize frames of %d x %d as Pillow does, so the CPU resizes them", width, height
        )
    return False


def resize_on_device(frames: np.ndarray, resize: Resize, device: str) -> np.ndarray:
    """Resize uint8 frames (n, height, width, 3), and return them channels-first."""
    import torch

    from features.extract.runtime.kernels.resizing import resize_like_pillow
    from features.extract.runtime.networks import start_download, upload

    height, width, _ = target_size(resize, *frames.shape[1:3])
    images = upload(frames, torch.device(device))
    with inference(device):
        images = resize_like_pillow(images, height, width, PILLOW_FILTERS[resize.filter])
        wait = start_download(images.permute(0, 3, 1, 2).contiguous())
    return wait()
