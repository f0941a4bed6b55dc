"""A cost model for the CPU time and memory of decoding and of each feature, used until a run has measured them.

The constants are CPU seconds on one server core, rounded from runs on street footage. They only need to be right within
a factor of two: a job requests three times its estimate, and measurements later rescale the model. Unlisted backends
get a default.
"""

import math
from collections.abc import Callable
from typing import Any

from features.extract.boxes.backend import DETECTOR
from features.extract.feature import FeatureRecipe
from features.extract.flow.recipe import FlowRecipe
from features.extract.patches.recipe import PatchesRecipe
from features.extract.poses.recipe import TYPICAL_PEOPLE_PER_FRAME

# Decoding, per megapixel of a source frame, by FFmpeg's codec name.
DECODING = {"h264": 0.0021, "mpeg4": 0.0012, "mpeg2video": 0.0012, "mjpeg": 0.004, "images": 0.012}
OTHER_DECODING = 0.0036  # H.265, VP9, AV1, and any codec that is not known
PER_FRAME = 0.0002  # independent of the frame size
TO_RGB = 0.004  # per megapixel: converting and scaling a sampled frame
READING_STORED = 0.008  # per megapixel of a stored frame
WITHOUT_PIXELS = 0.002  # per frame, for features that only read tables
# How much faster a network is assumed to run on a GPU. This has not been measured.
GPU_SPEEDUP = 20.0
# Per megabyte of weights and per image. Networks whose file is missing count as the default size.
DETECTION, POSE, DEFAULT_MEGABYTES = 0.009, 0.001, 30.0
CLIP = 0.6  # one crop of 16 frames of 224 x 224
PATCHES = 0.2  # the one image per second of `patches`


def decoding_seconds(codec: str, megapixels: Any) -> Any:
    """Estimate the seconds to decode one source frame. `megapixels` may be an array."""
    return PER_FRAME + DECODING.get(codec, OTHER_DECODING) * megapixels


def computing_seconds(recipe: FeatureRecipe, height: int, width: int, on_gpu: bool = False) -> float:
    """Estimate the seconds per sampled frame of this size, excluding decoding."""
    if isinstance(recipe, PatchesRecipe):
        return PATCHES / (recipe.motion.frames.fps or 25) / (GPU_SPEEDUP if on_gpu else 1)
    if not recipe.decodes:
        return WITHOUT_PIXELS
    network = _NETWORKS.get(recipe.kind, _any_network)(recipe, height, width)
    # Flow is resized to its stored size and compressed on the CPU, regardless of the backend.
    pixels = math.prod(recipe.stored_shape(height, width) if isinstance(recipe, FlowRecipe) else (height, width))
    overhead = {"flow": 0.07, "frames": 0.012}.get(recipe.kind, 0.002) * pixels / 1e6
    return overhead + network / (GPU_SPEEDUP if on_gpu else 1)


def _flow_cost(recipe: Any, height: int, width: int) -> float:
    """Estimate the CPU seconds per frame of optical flow."""
    columns, rows = recipe.seen(height, width)
    megapixels = columns * rows / 1e6
    if recipe.backend == "raft":
        encoder, iteration = {"small": (0.9, 0.3), "large": (3.0, 1.0)}[recipe.model]
        return float(megapixels * (encoder + iteration * recipe.iterations) + 2 * megapixels**2)
    return float(megapixels * {"dis": 0.1, "tvl1": 8.0}.get(recipe.backend, 15.0))


def _boxes_cost(recipe: Any, height: int, width: int) -> float:
    """Estimate the CPU seconds per frame of object detection, summed over the backends."""
    return sum(
        max(0.03, DETECTION * _weights_megabytes(backend))
        if backend.origin == DETECTOR
        else 0.03 * height * width / 1e6
        for backend in recipe.backends
    )


def _poses_cost(recipe: Any, height: int, width: int) -> float:
    """Estimate the CPU seconds per frame of pose estimation, for a typical number of people."""
    return TYPICAL_PEOPLE_PER_FRAME * max(0.008, POSE * _weights_megabytes(recipe.estimator))


def _clips_cost(recipe: Any, height: int, width: int) -> float:
    """Estimate the CPU seconds per frame of clip feature extraction."""
    view = getattr(recipe.source, "view", None)
    if view is None:
        return CLIP / 16
    frames = len(view.shown) if view.shown else view.length or recipe.source.step
    resized = math.prod(view.resize.size) if isinstance(view.resize.size, tuple) else height * width
    pixels = (view.side**2 if view.crops != "whole" and view.side else resized) / 224**2
    clips = recipe.source.usual_clips(10_000) / 10_000
    return float(CLIP * frames / 16 * pixels * clips * (recipe.source.crops or 1) * (2 if view.stream == "both" else 1))


def _any_network(recipe: FeatureRecipe, height: int, width: int) -> float:
    """Return default CPU seconds per frame for a feature that has no cost model."""
    return 0.1 if recipe.uses_gpu else 0.01


def _weights_megabytes(backend: Any) -> float:
    path = getattr(getattr(backend, "weights", None), "path", None)
    return float(path.stat().st_size) / 1e6 if path and path.is_file() else DEFAULT_MEGABYTES


_NETWORKS: dict[str, Callable[[Any, int, int], float]] = {
    "frames": lambda *_: 0.0,
    "flow": _flow_cost,
    "boxes": _boxes_cost,
    "poses": _poses_cost,
    "clips": _clips_cost,
}


def extra_bytes(recipe: Any, height: int, width: int) -> int:
    """Estimate the memory beyond the feature's usual request that grows with frame size: RAFT's correlation pyramid.

    It holds a float32 for every pair of 8 x 8 cells, and a third more for its coarser levels.
    """
    if (recipe.kind, recipe.backend) != ("flow", "raft"):
        return 0
    columns, rows = recipe.seen(height, width)
    return int((-(-columns // 8) * -(-rows // 8)) ** 2 * 4 * 4 // 3)
