"""The recipe of `unusual`."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field

from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.base import ModelRecipe, entry_parameters
from features.models.unusual.marks import Mark
from features.recipe import Context

CueName = Literal["speed", "persons"]
CUE_FEATURES: dict[CueName, tuple[str, ...]] = {"speed": ("motion",), "persons": ("poses", "tracks")}


class UnusualRecipe(ModelRecipe):
    """Scores a frame by how rarely its measurements occur at that location in normal video. The rarest cue wins.

    use           cues to use: `speed` (the speed of anything that moves) and `persons` (the motion and pose of people);
                  by default all that the configured features allow
    false_alarms  false alarms per hour of normal video that the alarm threshold allows
    normal        events that users marked as normal; written by `features normal`
    """

    backend: ClassVar[str] = "unusual"
    version: ClassVar[int] = 2
    uses_gpu: ClassVar[bool] = False
    by_camera: ClassVar[bool] = True
    by_hour: ClassVar[bool] = True
    worker: ClassVar[str] = "features.models.unusual.model:UnusualModel"

    use: tuple[CueName, ...] = Field(min_length=1)
    false_alarms: float = Field(1.0, gt=0, le=1000)
    normal: tuple[Mark, ...] = Field((), exclude_if=lambda marks: not marks)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from a config entry. By default it uses every cue that the configured features allow.

        Raises ConfigError if a required feature is missing.
        """
        available = [cue for cue, kinds in CUE_FEATURES.items() if all(kind in context.recipes for kind in kinds)]
        entry = entry_parameters(choice)
        if not available and "use" not in entry:
            raise ConfigError(
                "model 'unusual' needs the feature 'motion', or 'poses' and 'tracks'; add 'motion: dis' under "
                "'features'"
            )
        recipe = validate_options(cls, "model unusual", {"use": available, **entry})
        for cue in recipe.use:
            if cue not in available:
                needed = " and ".join(CUE_FEATURES[cue])
                raise ConfigError(f"model 'unusual': the cue {cue!r} needs {needed}; add them under 'features'")
        return recipe

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that the selected cues need."""
        return tuple(kind for look in self.use for kind in CUE_FEATURES[look])

    @property
    def else_trains_on(self) -> tuple[str, ...]:
        """The test split: without normal videos, whatever is usual in the test videos counts as normal."""
        return ("test",)
