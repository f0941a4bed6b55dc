"""Colour conversion of PyAV frames to arrays, including colour matrices that libswscale rejects."""

from typing import Any

import numpy as np
from av import VideoFrame
from av.video.reformatter import ColorRange, Colorspace, VideoReformatter

# Code points of ITU-T H.273, as in FFmpeg's AVColorSpace and AVColorPrimaries.
SUPPORTED_MATRICES = frozenset({0, 1, 2, 4, 5, 6, 7, 9})
YCGCO = 8
BT2020_MATRICES = frozenset({10, 14})  # constant luminance, ICtCp
MATRIX_OF_PRIMARIES = {1: Colorspace.ITU709, 9: Colorspace.BT2020}


def to_rgb24(frame: Any, converter: VideoReformatter, **scaling: Any) -> np.ndarray:
    """Convert a frame to RGB according to its colour tags: uint8 (height, width, 3). `scaling` goes to `converter`."""
    if frame.colorspace in SUPPORTED_MATRICES or not _is_yuv(frame.format):
        return np.asarray(converter.reformat(frame, format="rgb24", threads=1, **scaling).to_ndarray())
    if frame.colorspace == YCGCO:
        return _from_ycgco(frame, converter, **scaling)
    return _convert(frame, converter, "rgb24", **scaling)


def to_scaled_rgb24(frame: Any, converter: VideoReformatter, height: int, width: int) -> np.ndarray:
    """Like `to_rgb24`, but scale by area averaging in the same step, which is faster."""
    if frame.colorspace not in SUPPORTED_MATRICES and _is_yuv(frame.format):
        frame = VideoFrame.from_ndarray(np.ascontiguousarray(to_rgb24(frame, converter)), format="rgb24")
    return np.asarray(converter.reformat(frame, width, height, "rgb24", interpolation="AREA", threads=1).to_ndarray())


def is_high_bit_depth(pixel_format: Any) -> bool:
    """Return whether a pixel format may hold raw sensor values: gray with over 8 bits, or 16-bit colour.

    10-bit and 12-bit colour video is graded for display, so its dark scenes are meant to be dark.
    """
    if pixel_format is None or not pixel_format.components:
        return False
    bits = pixel_format.components[0].bits
    return 8 < bits <= 16 and (bits == 16 or _is_gray(pixel_format)) and "f16" not in pixel_format.name


def to_uint16(frame: Any, converter: VideoReformatter, **scaling: Any) -> np.ndarray:
    """Convert a frame to uint16 gray (height, width) or RGB (height, width, 3), on a scale of 0 to 65535."""
    return _convert(frame, converter, "gray16le" if _is_gray(frame.format) else "rgb48le", **scaling)


def _is_gray(pixel_format: Any) -> bool:
    return len(pixel_format.components) < 3


def _is_yuv(pixel_format: Any) -> bool:
    return not (pixel_format.is_rgb or _is_gray(pixel_format))


def _convert(frame: Any, converter: VideoReformatter, pixel_format: str, **scaling: Any) -> np.ndarray:
    """Convert a frame, substituting the closest supported colour matrix for an unsupported one."""
    matrix = None
    if frame.colorspace in BT2020_MATRICES:
        matrix = Colorspace.BT2020
    elif frame.colorspace not in SUPPORTED_MATRICES:
        matrix = MATRIX_OF_PRIMARIES.get(frame.color_primaries, Colorspace.ITU601)
    converted = converter.reformat(
        frame, format=pixel_format, src_colorspace=matrix, dst_colorspace=matrix, threads=1, **scaling
    )
    return np.asarray(converted.to_ndarray())


def _from_ycgco(frame: Any, converter: VideoReformatter, **scaling: Any) -> np.ndarray:
    """Apply the inverse YCgCo transform of H.273. libswscale only upsamples the chroma planes."""
    full_range = frame.color_range == ColorRange.JPEG
    luma, green, orange = _convert(frame, converter, "yuv444p", **scaling).astype(np.float32)
    green, orange = green - 128, orange - 128
    rgb = np.stack([luma - green + orange, luma + green, luma - green - orange], axis=2)
    return np.asarray(np.rint(np.clip(rgb if full_range else (rgb - 16) * (255 / 219), 0, 255)), np.uint8)
