"""A cost model for the CPU time and memory of decoding and of each feature, used until a run has measured them.

The constants are CPU seconds on one server core, rounded from runs on street footage. They only need to be right within
a factor of two: a job requests three times its estimate, and measurements later rescale the model. Each recipe
declares its own cost.
"""

from typing import Any

from features.extract.feature import FeatureRecipe

# Decoding, per megapixel of a source frame, by FFmpeg's codec name.
DECODING = {"h264": 0.0021, "mpeg4": 0.0012, "mpeg2video": 0.0012, "mjpeg": 0.004, "images": 0.012}
OTHER_DECODING = 0.0036  # H.265, VP9, AV1, and any codec that is not known
PER_FRAME = 0.0002  # independent of the frame size
TO_RGB = 0.004  # per megapixel: converting and scaling a sampled frame
READING_STORED = 0.008  # per megapixel of a stored frame
# How much faster a network is assumed to run on a GPU. This has not been measured.
GPU_SPEEDUP = 20.0


def decoding_seconds(codec: str, megapixels: Any) -> Any:
    """Estimate the seconds to decode one source frame. `megapixels` may be an array."""
    return PER_FRAME + DECODING.get(codec, OTHER_DECODING) * megapixels


def computing_seconds(recipe: FeatureRecipe, height: int, width: int, on_gpu: bool = False) -> float:
    """Estimate the seconds per sampled frame of this size, excluding decoding."""
    return recipe.estimated_frame_seconds(height, width, GPU_SPEEDUP if on_gpu else 1.0)


def extra_bytes(recipe: Any, height: int, width: int) -> int:
    """Estimate the memory beyond the feature's usual request that grows with frame size."""
    return int(recipe.estimated_extra_memory(height, width))
