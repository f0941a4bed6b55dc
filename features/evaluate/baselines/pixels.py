"""The baseline that needs only pixels, for runs without optical flow."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from features.recipe import Recipe

FRAME_DIFFERENCE = "frame difference"
# Not a stored feature. The baseline gets the difference of each frame from the one before under this name.
PIXELS = "pixels"
CLIP_FRAMES = 16  # the runs that need this baseline mostly have clip models, which score this many frames at a time


def has_motion_baseline(features: Mapping[str, Recipe]) -> bool:
    """Return whether a config's features, by name, give a baseline that measures motion in the whole frame."""
    return any(name in features and not features[name].untrained for name in ("flow", "motion"))


def clip_differences(artifacts: Mapping[str, Any], frames: int) -> np.ndarray:
    """Average the frame differences over each clip. Remaining frames join the last clip; a single frame scores 0."""
    differences = np.asarray(artifacts[PIXELS], np.float64)
    clips = np.minimum(np.arange(frames) // CLIP_FRAMES, max(0, frames // CLIP_FRAMES - 1))
    known = np.isfinite(differences)
    means = np.bincount(clips, np.where(known, differences, 0)) / np.maximum(np.bincount(clips, known), 1)
    return np.asarray(means[clips])
