"""The `flow` backend that calls the user's own function: `flow: {backend: "idea.py:flow"}`."""

import math
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

import numpy as np

from features.extract.feature import Machine
from features.extract.flow.backend import PairBackend
from features.extract.flow.recipe import FlowRecipe
from features.extract.user_code import as_numbers, describe_value
from features.extract.user_function import UserFunction, UserFunctionRecipe, as_float32


class FlowFunctionRecipe(UserFunctionRecipe, FlowRecipe):
    """A function from two uint8 stacks (n, height, width, 3) to the flow between them, float (n, 2, height, width)."""

    worker: ClassVar[str] = "features.extract.flow.function:FlowFunction"
    takes: ClassVar[str] = "two stacks of frames"
    arrays: ClassVar[int] = 2
    settings: ClassVar[tuple[str, ...]] = tuple(name for name in FlowRecipe.model_fields if name != "stabilise")

    @classmethod
    def _settings_in(cls, parameters: Mapping[str, Any]) -> tuple[str, ...]:
        """Add `stabilise`, unless the function has an option of its own by that name."""
        is_own = "stabilise" in parameters and cls._reads_option("stabilise", parameters)
        return cls.settings if is_own else (*cls.settings, "stabilise")

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame: as for other networks, or else as for Farneback's method."""
        if self.is_network:
            return super().estimated_seconds(height, width)
        return 0.3 * math.prod(self.seen(height, width)) / 1e6


class FlowFunction(PairBackend):
    """Passes pairs of frames, at the recipe's `size`, to the user's function."""

    def __init__(self, recipe: FlowFunctionRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self._function = UserFunction(recipe, machine.device, ("frames",))

    def encode(self, frames: np.ndarray) -> Sequence[np.ndarray]:
        """Return the frames as they are."""
        return list(frames)

    def match(self, first: Sequence[np.ndarray], second: Sequence[np.ndarray]) -> np.ndarray:
        """Return the flow of each pair. Raises UserCodeError if the function fails or returns something else."""
        frames = np.stack(first)
        result = self._function(frames, np.stack(second))
        shape = (len(frames), 2, *frames.shape[1:3])
        flow = as_numbers(result)
        if flow is None or flow.shape != shape:
            raise self._function.error(describe_value(result), "frames", frames, str(shape))
        return self._function.require_finite(as_float32(flow), "frames", frames)
