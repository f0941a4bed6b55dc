"""DIS: dense inverse search by OpenCV, on the CPU and without weights.

Kroeger et al., "Fast Optical Flow using Dense Inverse Search" (ECCV 2016); cv2.DISOpticalFlow with its presets.
"""

import math
from typing import Any, ClassVar, Literal

import cv2

from features.extract.flow.backend import GrayBackend
from features.extract.flow.recipe import FlowRecipe
from features.recipe import omitted_at_default


class DisRecipe(FlowRecipe):
    """OpenCV's DIS (dense inverse search) optical flow.

    quality       OpenCV preset: `ultrafast`, `fast` or `medium`
    finest_scale  last pyramid level on which patches are matched, where 0 is full size; by default the preset's, which
                  is 1 for `medium` and otherwise 2
    """

    backend: ClassVar[str] = "dis"
    segmentable: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.flow.dis:DisBackend"
    threaded: ClassVar[bool] = True

    quality: Literal["ultrafast", "fast", "medium"] = "medium"
    finest_scale: int | None = omitted_at_default(None, ge=0, le=2)

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame."""
        return 0.1 * (math.prod(self.seen(height, width)) / 1e6)


class DisBackend(GrayBackend):
    """The backend that runs `cv2.DISOpticalFlow`."""

    recipe: DisRecipe
    min_side: ClassVar[int] = 32
    """OpenCV's patches (8 px on a pyramid of at least two levels) do not fit into smaller frames."""

    def algorithm(self) -> Any:
        """Create a `DISOpticalFlow` with the recipe's preset."""
        preset = getattr(cv2, f"DISOPTICAL_FLOW_PRESET_{self.recipe.quality.upper()}")
        algorithm = cv2.DISOpticalFlow.create(preset)
        if self.recipe.finest_scale is not None:
            algorithm.setFinestScale(self.recipe.finest_scale)
        return algorithm
