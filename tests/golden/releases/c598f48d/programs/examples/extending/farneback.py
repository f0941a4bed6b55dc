"""Example flow backend: OpenCV's implementation of Farneback's method.

Farneback, "Two-Frame Motion Estimation Based on Polynomial Expansion" (SCIA 2003).
"""

from collections.abc import Sequence
from typing import ClassVar

import cv2
import numpy as np
from pydantic import Field

from features.plugin import FlowRecipe, PairBackend


class FarnebackRecipe(FlowRecipe):
    """Farneback optical flow.

    window  side of the averaging window, in pixels
    """

    backend: ClassVar[str] = "farneback"
    worker: ClassVar[str] = "examples.extending.farneback:Farneback"

    window: int = Field(21, ge=5)

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame, for `features plan`."""
        columns, rows = self.seen(height, width)
        return 0.38 * columns * rows / 1e6


class Farneback(PairBackend):
    """Dense optical flow between grayscale frames."""

    recipe: FarnebackRecipe
    min_side: ClassVar[int] = 32
    """Smaller frames are padded to this size before they are passed to `encode`."""

    def encode(self, frames: np.ndarray) -> Sequence[np.ndarray]:
        """Convert uint8 (n, height, width, 3) RGB frames to uint8 (height, width) grayscale."""
        return [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]

    def match(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        """Return the flow from each first frame to its second: float32 (n, 2, height, width), (x, y) in pixels."""
        return np.stack([self._flow(one, other) for one, other in zip(first, second, strict=True)])

    def _flow(self, first: np.ndarray, second: np.ndarray) -> np.ndarray:
        flow: np.ndarray = cv2.calcOpticalFlowFarneback(first, second, None, 0.5, 4, self.recipe.window, 5, 7, 1.5, 0)
        return flow.transpose(2, 0, 1)
