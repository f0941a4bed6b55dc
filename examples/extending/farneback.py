"""A flow backend: Farneback's method by OpenCV.

Farneback, "Two-Frame Motion Estimation Based on Polynomial Expansion" (SCIA 2003).
"""

from collections.abc import Sequence
from typing import ClassVar

import cv2
import numpy as np
from pydantic import Field

from features.plugin import FlowRecipe, PairBackend


class FarnebackRecipe(FlowRecipe):
    """Farneback's method.

    window  side in pixels of the area whose motion is averaged
    """

    backend: ClassVar[str] = "farneback"
    worker: ClassVar[str] = "examples.extending.farneback:Farneback"

    window: int = Field(21, ge=5)


class Farneback(PairBackend):
    """Flow of gray frames."""

    recipe: FarnebackRecipe
    min_side: ClassVar[int] = 32
    """Smaller frames are enlarged to this side before `encode` sees them."""

    def encode(self, frames: np.ndarray) -> Sequence[np.ndarray]:
        """Each frame in gray, uint8 (height, width), from uint8 (n, height, width, 3) RGB."""
        return [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]

    def match(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        """float32 (n, 2, height, width): the vectors (x, y) in pixels from each first frame to its second."""
        return np.stack([self._flow(one, other) for one, other in zip(first, second, strict=True)])

    def _flow(self, first: np.ndarray, second: np.ndarray) -> np.ndarray:
        flow: np.ndarray = cv2.calcOpticalFlowFarneback(first, second, None, 0.5, 4, self.recipe.window, 5, 7, 1.5, 0)
        return flow.transpose(2, 0, 1)
