"""The recipe of `attributes`: our rules, and the published settings of AI-VAD."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field

from features.errors import ConfigError
from features.extract.objects.recipe import ObjectsRecipe
from features.extract.parameters import checked
from features.models.base import ModelRecipe, parameters_of
from features.recipe import Context
from features.validation import only_known

# talreiss/Accurate-Interpretable-VAD @88ebc02, by the beginning of the data set's name; "" is any other.
PUBLISHED: dict[str, Any] = {
    "speed": "pixels",
    "regularisation": 1e-6,
    "memory": None,
    "percentiles": {"velocity": 99.9, "posture": 99.9, "look": 100.0},
    "clipped": False,
}
PUBLISHED_SETS: dict[str, dict[str, Any]] = {
    "ucsdped2": {"directions": 1, "components": 2},
    "shanghaitech": {"speed": "persons", "use": ("velocity", "posture")},
    "": {},
}
PRESETS = ("corrected", "published")


class AttributesRecipe(ModelRecipe):
    """A memory of normal objects. A new object is as abnormal as it is far from them. Defaults are the corrected rules.

    use             attributes that are added up: `velocity`, `posture`, `look`; by default all that the objects have
    directions      of motion that are told apart: 1, 2, 4 or 8; 1 is speed alone
    speed           `heights` of the box per second; `pixels` per frame; `persons`: the same, but for persons divided by
                    the height of the box, as published for ShanghaiTech
    components      Gaussians in the mixture of normal velocities
    regularisation  added to their variances, in the squared unit of `speed`
    memory          most normal objects that are remembered: those of frames drawn by `seed`; None: all
    percentiles     of each attribute: the percentile of the scores of normal objects that becomes 1; by default 99.9
    clipped         no attribute scores below 0, which a frame without objects has
    false_alarms    alarms an hour that the threshold allows in normal videos
    seed            draws the objects that are remembered
    """

    backend: ClassVar[str] = "attributes"
    version: ClassVar[int] = 3
    uses_gpu: ClassVar[bool] = False
    worker: ClassVar[str] = "features.models.attributes.model:Attributes"

    use: tuple[str, ...] = Field(min_length=1)
    directions: Literal[1, 2, 4, 8] = 8
    speed: Literal["heights", "pixels", "persons"] = "heights"
    components: int = Field(5, ge=1)
    regularisation: float = Field(1e-3, gt=0)
    memory: int | None = Field(10_000, ge=100)
    percentiles: Mapping[str, float] = Field(default_factory=lambda: {"velocity": 99.9, "posture": 99.9, "look": 99.9})
    clipped: bool = True
    false_alarms: float = Field(1.0, gt=0)
    seed: int = Field(0, ge=0)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """The recipe for a config entry such as `{name: attributes, preset: published}`.

        It uses every attribute that the objects have, unless the entry, or what is published, says otherwise.

        Raises ConfigError naming the parameter, what was found, and the nearest valid name.
        """
        entry, objects = parameters_of(choice), context.recipes.get("objects")
        if not isinstance(objects, ObjectsRecipe):
            raise ConfigError("model attributes stands on objects; add 'objects: corrected' below 'features'")
        preset = entry.pop("preset", "corrected")
        only_known("model attributes", [preset], PRESETS, "preset")
        parameters = {
            "use": objects.attributes,
            **(published(context.dataset) if preset == "published" else {}),
            **entry,
        }
        made = checked(cls, "model attributes", parameters)
        if missing := [name for name in made.use if name not in objects.attributes]:
            there = ", ".join(objects.attributes) or "none"
            raise ConfigError(f"model attributes: the objects have no {missing[0]}; they have: {there}")
        return made

    @property
    def reads(self) -> tuple[str, ...]:
        """Objects alone: they hold all attributes."""
        return ("objects",)

    @property
    def else_trains_on(self) -> tuple[str, ...]:
        """Without normal videos each test video is judged by all others."""
        return ("test",)


def published(dataset: str) -> dict[str, Any]:
    """The published settings of a data set."""
    return PUBLISHED | next(values for name, values in PUBLISHED_SETS.items() if dataset.startswith(name))
