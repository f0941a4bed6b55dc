"""Extracting `motion` from frames in memory."""

import numpy as np

from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionExtractor, MotionRecipe
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from tests.extract.conformance import ArrayVideo

FPS = 25


def resolve(**options: object) -> MotionRecipe:
    return MotionRecipe.resolve(options, Context("folder", (), {"frames": FramesRecipe()}))


def extract_arrays(motion: MotionExtractor, video: ArrayVideo) -> dict[str, np.ndarray]:
    """Extract a video and return the written arrays by name."""
    parts: dict[str, list[np.ndarray]] = {}

    class Out:
        def add(self, spec: ArraySpec) -> None:
            parts[spec.name] = []

        def append(self, name: str, rows: np.ndarray) -> None:
            parts[name].append(rows)

    motion.extract(video, Out(), lambda done: None)
    return {name: np.concatenate(rows) for name, rows in parts.items()}
