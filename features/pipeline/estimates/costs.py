"""A cost model for the CPU time and memory of decoding and of each feature, used until a run has measured them.

The constants are CPU seconds on one server core, rounded from runs on street footage. They only need to be right within
a factor of two: a job requests three times its estimate, and measurements later rescale the model. Each recipe
declares its own cost.
"""

from typing import Any

from features.extract.feature import FeatureRecipe
from features.pipeline.estimates import gpu
from features.pipeline.state.plan import TIME_MARGIN

# Decoding, per megapixel of a source frame, by FFmpeg's codec name.
DECODING = {"h264": 0.0021, "mpeg4": 0.0012, "mpeg2video": 0.0012, "mjpeg": 0.004, "images": 0.012}
OTHER_DECODING = 0.0036  # H.265, VP9, AV1, and any codec that is not known
PER_FRAME = 0.0002  # independent of the frame size
TO_RGB = 0.004  # per megapixel: converting and scaling a sampled frame
READING_STORED = 0.008  # per megapixel of a stored frame
# A GPU whose speed no run has measured may be this many times slower than the one that `gpu` describes.
SLOWEST_GPU = 10


def decoding_seconds(codec: str, megapixels: Any) -> Any:
    """Estimate the seconds to decode one source frame. `megapixels` may be an array."""
    return PER_FRAME + DECODING.get(codec, OTHER_DECODING) * megapixels


def computing_seconds(recipe: FeatureRecipe, height: int, width: int, on_gpu: bool = False) -> float:
    """Estimate the seconds per sampled frame of this size with one core, excluding decoding."""
    if on_gpu:
        return gpu.host_seconds(recipe, height, width) + gpu.network_seconds(recipe, height, width)
    return recipe.estimated_frame_seconds(height, width)


def time_margin(on_gpu: bool, measured: bool) -> int:
    """Return how many times its estimate a job requests."""
    return TIME_MARGIN * (SLOWEST_GPU if on_gpu and not measured else 1)


def extra_bytes(recipe: Any, height: int, width: int) -> int:
    """Estimate the memory beyond the feature's usual request that grows with frame size."""
    return int(recipe.estimated_extra_memory(height, width))
