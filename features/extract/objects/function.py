"""The appearance embedding that calls the user's own function: `objects: {look: {backend: "idea.py:embed"}}`."""

from typing import ClassVar

import cv2
import numpy as np
from pydantic import Field

from features.extract.cubes.crop import crop_bounds
from features.extract.feature import Machine
from features.extract.user_function import UserFunction, UserFunctionRecipe


class CropFunctionRecipe(UserFunctionRecipe):
    """A function from uint8 crops (n, side, side, 3) to embeddings (n, channels).

    side  the size that each box is resized to, in pixels
    """

    kind: ClassVar[str] = "look"
    worker: ClassVar[str] = "features.extract.objects.function:CropFunction"
    takes: ClassVar[str] = "the crops"
    settings: ClassVar[tuple[str, ...]] = ("side",)
    channels: ClassVar[None] = None  # unknown until the function runs

    side: int = Field(128, ge=1, le=2048)


class CropFunction:
    """Passes the boxes of one frame to the user's function, cropped and resized as for the built-in networks."""

    def __init__(self, recipe: CropFunctionRecipe, machine: Machine) -> None:
        self._function = UserFunction(recipe, machine.device)
        self._size = (recipe.side, recipe.side)

    def embed(self, frame: np.ndarray, boxes: np.ndarray, channels: int) -> np.ndarray:
        """Return float32 (n, channels) for boxes (n, 4 or more). `channels` is 0 for a video's first call."""
        bounds = crop_bounds(boxes, *frame.shape[:2]).tolist()
        crops = np.stack([cv2.resize(frame[y1:y2, x1:x2], self._size) for x1, y1, x2, y2 in bounds])
        return self._function.require_finite(self._function.embed(crops, "crops", channels), "crops", crops)
