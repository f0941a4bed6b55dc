"""Pillow's resizing of 8-bit images, bit for bit. On the host, it takes several times as long as decoding them."""

from functools import lru_cache

import numpy as np
import torch
import triton
import triton.language as tl
from PIL import Image
from torch import Tensor

from features.extract.runtime.kernels.launch import launch

# Pillow's weights are fixed-point numbers with this many fractional bits.
WEIGHT_BITS = 22
BLOCK = 512


def resize_like_pillow(images: Tensor, height: int, width: int, resample: Image.Resampling) -> Tensor:
    """Resize uint8 images (n, h, w, channels). As in Pillow, the rows are resized and rounded first."""
    return _resize_axis(_resize_axis(images.contiguous(), 2, width, resample), 1, height, resample)


def _resize_axis(images: Tensor, axis: int, size: int, resample: Image.Resampling) -> Tensor:
    length = images.shape[axis]
    first, weights = _weights(length, size, resample, images.device)
    out = images.new_empty(*images.shape[:axis], size, *images.shape[axis + 1 :])

    sizes = (out[0].numel(), images[0].numel(), length, size, images.shape[axis + 1 :].numel(), len(weights))
    programs = (triton.cdiv(out[0].numel(), BLOCK), len(images))
    launch(_resample, programs, images, first, weights, out, *sizes, WEIGHT_BITS, BLOCK)
    return out


@lru_cache(16)
def _weights(length: int, size: int, resample: Image.Resampling, device: torch.device) -> tuple[Tensor, Tensor]:
    """Return the first source of each result (size,), and the weights from there on (taps, size).

    Pillow rounds 32-bit pixels as it rounds its weights, so it reveals them when it resizes an identity matrix.
    """
    identity = Image.fromarray(np.eye(length, dtype=np.int32) << WEIGHT_BITS)
    matrix = np.asarray(identity.resize((size, length), resample))

    is_used = matrix != 0
    first = is_used.argmax(0)
    taps = (length - is_used[::-1].argmax(0) - first).max()
    first = np.minimum(first, length - taps)
    weights = np.take_along_axis(matrix, first + np.arange(taps)[:, None], 0)
    return torch.from_numpy(first).to(device, torch.int32), torch.from_numpy(weights).to(device)


@triton.jit(do_not_specialize=range(4, 10))
def _resample(
    images, first, weights, out, out_values, values, length, size, inner, taps, bits: tl.constexpr, block: tl.constexpr
):
    """Compute `block` values of one image, which is seen as (outer, length, inner) and becomes (outer, size, inner)."""
    image = tl.program_id(1).to(tl.int64)
    index = tl.minimum(tl.program_id(0) * block + tl.arange(0, block), out_values - 1)
    position = index // inner % size
    start = (index // (inner * size) * length + tl.load(first + position)) * inner + index % inner

    total = tl.full((block,), 1 << (bits - 1), tl.int32)
    for tap in range(taps):
        pixels = tl.load(images + image * values + (start + tap * inner))
        total += pixels.to(tl.int32) * tl.load(weights + tap * size + position)
    tl.store(out + image * out_values + index, tl.minimum(tl.maximum(total >> bits, 0), 255).to(tl.uint8))
