"""RoIAlign (He et al., ICCV 2017) for mmcv without its compiled operators."""

import math

import numpy as np
import torch
from torch import Tensor

from features.errors import PackageMissing
from features.extract.runtime.devices import without_autocast
from features.extract.runtime.torchvision_shim import import_torchvision

AVERAGE_POOLING = 1


def roi_align_forward(
    maps: Tensor,
    rois: Tensor,
    output: Tensor,
    *argmax: Tensor,
    aligned_height: int,
    aligned_width: int,
    spatial_scale: float,
    sampling_ratio: int,
    pool_mode: int,
    aligned: bool,
) -> None:
    """Pool `rois` (n, 5: image, x1, y1, x2, y2) of `maps` (images, channels, h, w) into `output`, as mmcv does.

    torchvision's operator is used if it loads. Otherwise each box takes two matrix products, since the mean of bilinear
    samples on a grid is separable.
    """
    if pool_mode != AVERAGE_POOLING:
        raise PackageMissing("needs mmcv's compiled RoIAlign for pool_mode 'max'; compile mmcv, or use another network")
    maps, rois = maps.float(), rois.float()
    if hasattr(torch.ops.torchvision, "roi_align"):
        pool = import_torchvision("torchvision.ops").roi_align
        output.copy_(pool(maps, rois, (aligned_height, aligned_width), spatial_scale, sampling_ratio, aligned))
        return
    shift, shortest = (0.5, 0.0) if aligned else (0.0, 1.0)
    # In float32, like the compiled operator: the number of samples jumps where a side is a multiple of the bins.
    corners = rois[:, 1:] * spatial_scale - shift
    boxes = torch.cat([rois[:, :1], corners[:, :2], (corners[:, 2:] - corners[:, :2]).clamp(min=shortest)], dim=1)
    with without_autocast(maps.device.type):
        for number, (image, left, top, width, height) in enumerate(boxes.tolist()):
            rows, down = _bin_weights(top, height, aligned_height, sampling_ratio, maps.shape[2])
            columns, across = _bin_weights(left, width, aligned_width, sampling_ratio, maps.shape[3])
            output[number] = down.to(maps) @ (maps[int(image), :, rows, columns] @ across.to(maps).T)


def _bin_weights(start: float, length: float, bins: int, ratio: int, size: int) -> tuple[slice, Tensor]:
    """Return the pixels of one axis that a box touches, and each bin's mean bilinear weights, (bins, pixels)."""
    if not math.isfinite(start + length) or not (samples := ratio if ratio > 0 else math.ceil(length / bins)):
        return slice(0, 1), torch.zeros(bins, 1)
    positions = start + (np.arange(bins * samples) + 0.5) * length / (bins * samples)
    inside = (positions >= -1) & (positions <= size)  # samples further out count as zero
    positions = positions.clip(0, size - 1)
    first = int(positions[0])
    stop = min(int(positions[-1]) + 2, size)
    weights = (1 - np.abs(positions[:, None] - np.arange(first, stop))).clip(0) * inside[:, None]
    return slice(first, stop), torch.from_numpy(weights.reshape(bins, samples, -1).mean(1))
