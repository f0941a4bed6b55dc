"""TV-L1: total variation with an L1 data term, from OpenCV's contrib modules, on the CPU and without weights.

Zach, Pock, Bischof, "A Duality Based Approach for Realtime TV-L1 Optical Flow" (DAGM 2007), as implemented by Sánchez,
Meinhardt-Llopis, Facciolo (IPOL 2013). Flow networks of the Kinetics family were trained on it.
"""

import math
from collections.abc import Mapping
from typing import Any, ClassVar, Self

import cv2

from features.extract.flow.backend import GrayBackend
from features.extract.flow.recipe import FlowRecipe
from features.recipe import Context
from features.utils._packages import OPENCV, TVL1, require_opencv

PACKAGE = OPENCV


class Tvl1Recipe(FlowRecipe):
    """TV-L1 optical flow with OpenCV's defaults: tau 0.25, lambda 0.15, theta 0.3, 5 scales, 5 warps, epsilon 0.01."""

    backend: ClassVar[str] = "tvl1"
    segmentable: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.flow.tvl1:Tvl1Backend"
    threaded: ClassVar[bool] = True
    _gpu_program: ClassVar[str] = "denseflow"  # its images can be imported

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from the common flow parameters.

        Raises PackageMissing if OpenCV was installed without its contrib modules.
        """
        recipe = super().configured(parameters, context)
        require_opencv("flow backend 'tvl1'", TVL1)
        return recipe

    @property
    def cheaper_choice(self) -> str:
        """OpenCV's DIS, which is 80 times as fast."""
        return self._dis_setting

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame."""
        return 8.0 * (math.prod(self.seen(height, width)) / 1e6)


class Tvl1Backend(GrayBackend):
    """The backend that runs `cv2.optflow.DualTVL1OpticalFlow`."""

    min_side: ClassVar[int] = 16

    def algorithm(self) -> Any:
        """Create OpenCV's Dual TV-L1 optical flow estimator."""
        return cv2.optflow.DualTVL1OpticalFlow.create()
