"""The `boxes` backend that calls the user's own function: `boxes: {backend: "idea.py:detect"}`."""

from collections.abc import Sequence
from typing import Any, ClassVar

import numpy as np

from features.extract.boxes.backend import DETECTOR, BoxBackend, FrameBlock, NamedClassesRecipe
from features.extract.feature import Machine
from features.extract.user_code import as_numbers, describe_value
from features.extract.user_function import UserFunction, UserFunctionRecipe, as_float32
from features.store.arrays.invariants import SCORE_TOLERANCE

_ROW = "x1, y1, x2, y2, score, label"


class DetectorFunctionRecipe(UserFunctionRecipe, NamedClassesRecipe):
    """A function from uint8 frames (n, height, width, 3) to n arrays (k, 6): x1, y1, x2, y2, score, label."""

    origin: ClassVar[int] = DETECTOR
    worker: ClassVar[str] = "features.extract.boxes.function:DetectorFunction"
    takes: ClassVar[str] = "the frames"
    settings: ClassVar[tuple[str, ...]] = ("names",)

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame: as for other networks, or else as for the smallest."""
        return super().estimated_seconds(height, width) if self.is_network else 0.03


class DetectorFunction(BoxBackend):
    """Passes frames, or the tiles of one, to the user's function."""

    def __init__(self, recipe: DetectorFunctionRecipe, machine: Machine) -> None:
        self._function = UserFunction(recipe, machine.device, () if recipe.names else ("names",))
        self._classes = len(recipe.names)

    def boxes(self, block: FrameBlock, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        """Return each frame's detections. Raises UserCodeError if the function fails or returns something else."""
        frames = block.frames
        result = self._function(frames.copy())  # other backends read the same frames
        is_list = isinstance(result, list | tuple) or (isinstance(result, np.ndarray) and result.ndim > 0)
        if not is_list or len(result) != len(frames):
            returned = f"a list of {len(result)}" if isinstance(result, list | tuple) else describe_value(result)
            raise self._function.error(returned, "frames", frames, f"{len(frames)} arrays (k, 6): {_ROW}")
        return [self._checked(each, frames) for each in result]

    def _checked(self, detections: Any, frames: np.ndarray) -> np.ndarray:
        """Return one frame's float32 (k, 6). The filter would drop most invalid boxes without a word."""
        rows = as_numbers(detections)
        if rows is None or not rows.ndim or (len(rows) and rows.shape[1:] != (6,)):
            returned = f"{describe_value(detections)} as one frame's boxes"
            raise self._function.error(returned, "frames", frames, f"(k, 6): {_ROW}, where k may be 0")
        rows = self._function.require_finite(as_float32(rows).reshape(-1, 6), "frames", frames)
        scores = rows[:, 4]
        labels = rows[:, 5]
        last = self._classes - 1 if self._classes else np.inf
        listed = f"to {last}, as in 'names'" if self._classes else "up"
        valid = {
            "corners with x1 <= x2 and y1 <= y2, not a width and a height": (rows[:, :2] <= rows[:, 2:4]).all(axis=1),
            "a score from 0 to 1 after the corners": (scores >= 0) & (scores <= 1 + SCORE_TOLERANCE),
            f"an integer label from -1 {listed}": (labels == labels.round()) & (labels >= -1) & (labels <= last),
        }
        for expected, is_valid in valid.items():
            if not is_valid.all():
                box = ", ".join(f"{value:g}" for value in rows[is_valid.argmin()])
                raise self._function.error(f"the box ({box})", "frames", frames, expected)
        return rows
