"""What a model is: a recipe that says what it needs, and a worker that trains and scores."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Generic, Literal, Self, TypeVar

import numpy as np
from pydantic import Field

from features.datasets.base import Annotation
from features.extract.feature import Machine
from features.extract.parameters import checked
from features.recipe import Context, Recipe
from features.store.artifact import Artifact, ArtifactWriter
from features.validation import only_known
from features.video.rate import STEADY

if TYPE_CHECKING:
    from features.models.unusual.marks import Mark

Say = Callable[[str], None]
# What a model learns about its training videos: nothing; the category of each; also which frames are abnormal; or the
# published labels and masks. In the last case it is trained only on videos that have these.
Taught = Literal["", "videos", "frames", "pixels"]


@dataclass(frozen=True)
class Features:
    """The artifacts of one video, for a model. `open("cubes")` opens the one of that kind; arrays are read lazily.

    source   sha256 of the video; a model may keep only this name
    frames   number of frames under the `frames` recipe
    height, width   pixels of a frame under that recipe
    split    `train` or `test`
    annotation  what happens in the video; only in training, and only for models that learn from labels
    truth    labels and masks; only in training, and only for models that learn from pixels
    id       the video's name in the data set, only for messages: no result may depend on it
    clock    gives `seconds`; None: the frames follow each other at 25 per second
    camera   equal for videos of one camera, in training and in scoring; "" if the data set does not say which camera it
             was, and for models that do not ask for it (`ModelRecipe.by_camera`)
    began    the local time at which the video began, such as `2026-12-24T08:53:00`; "" if that is not known, and for
             models that do not ask for it (`ModelRecipe.by_hour`)
    """

    source: str
    frames: int
    height: int
    width: int
    split: str
    open: Callable[[str], Artifact]
    annotation: Annotation | None = None
    truth: "Truth | None" = None
    id: str = ""
    clock: Callable[[], np.ndarray] | None = None
    camera: str = ""
    began: str = ""

    @property
    def seconds(self) -> np.ndarray:
        """float64 (frames,): when each frame is shown.

        It is read anew each time, since a model may get the times of 100,000 videos.
        """
        return np.arange(self.frames) / STEADY if self.clock is None else self.clock()

    @cached_property
    def rate(self) -> float:
        """Mean number of frames per second."""
        seconds = self.seconds
        span = float(seconds[-1] - seconds[0]) if len(seconds) else 0.0
        return (len(seconds) - 1) / span if span > 0 else STEADY

    @property
    def name(self) -> str:
        """The video's name in messages."""
        return self.id or self.source[:12]


@dataclass(frozen=True)
class Truth:
    """What is published of the frames of a video.

    labels  int8 (frames,): 1 abnormal, 0 normal, -1 unknown
    masks   gives bool (height, width) for each frame, of any size; None if only the labels of frames are published
    """

    labels: np.ndarray
    masks: Callable[[], Iterator[np.ndarray]] | None = None


class ModelRecipe(Recipe):
    """The recipe of a model. It says what the model needs.

    It states what never changes as a class variable: `reads: ClassVar[tuple[str, ...]] = ("flow",)`. A change in the
    recipe of what it reads trains it anew, so it has no parameter for that.
    """

    kind: ClassVar[str] = "model"

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """The recipe for a config entry such as `{name: arnet, epochs: 20}`. A subclass may add published settings.

        Raises ConfigError naming the parameter, what was found, and the nearest valid name.
        """
        return checked(cls, f"model {cls.backend}", parameters_of(choice))

    @property
    @abstractmethod
    def reads(self) -> tuple[str, ...]:
        """The kinds of artifact that the model reads, e.g. `("cubes",)`."""

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that it trains on: one, both (unsupervised), or none (published weights)."""
        return ("train",)

    @property
    def else_trains_on(self) -> tuple[str, ...]:
        """The splits that it is trained on if the data set has no video for `trains_on`; empty if it needs those."""
        return ()

    @property
    def scores_on(self) -> tuple[str, ...]:
        """The splits that it scores."""
        return ("test",)

    @property
    def taught(self) -> Taught:
        """What it learns about its training videos. A model that learns nothing about them gets normal videos only."""
        return ""

    @property
    def one_class(self) -> bool:
        """True if it takes all its training videos as normal, so that it must not get the abnormal ones."""
        return not self.taught

    @property
    def by_camera(self) -> bool:
        """True if it asks which videos one camera made. Only then do its keys depend on that."""
        return False

    @property
    def by_hour(self) -> bool:
        """True if it asks when videos began. Only then do its keys depend on that."""
        return False

    @property
    def on_test(self) -> str:
        """What a reader must know if it was trained on the test videos."""
        labels = "with their labels" if self.taught else "without labels"
        return f"trained, {labels}, on the very videos it is judged on"

    @property
    def window(self) -> int:
        """Number of frames that it looks at together. Of whoever is seen for a shorter time it says nothing."""
        return 1

    @property
    def uses_gpu(self) -> bool:
        """True if a GPU makes it faster."""
        return True


class ClipModelRecipe(ModelRecipe):
    """The recipe of a network that reads features of clips, or of segments, and is trained step by step with Adam.

    learning_rate, weight_decay  of Adam
    seed       draws the initial parameters, the order of the videos, and what is chosen at random in training
    precision  of the layers' products: `float32`; `bfloat16` is faster on processors that have it, and gives other
               numbers
    snapshots  states of the training that are kept and scored, equally spaced; 0: the last one alone
    """

    reads: ClassVar[tuple[str, ...]] = ("clips",)

    learning_rate: float = Field(gt=0)
    weight_decay: float = Field(ge=0)
    seed: int = Field(0, ge=0)
    precision: Literal["float32", "bfloat16"] = "float32"
    snapshots: int = Field(0, ge=0, le=1000)


class BagModelRecipe(ClipModelRecipe):
    """The recipe of a network whose training steps draw equally many normal and abnormal videos.

    fit_sample_size  lower `sample_size` to the number of videos in the smaller class; set for you if the dataset is too
                     small for the default
    """

    sample_size: int = Field(30, ge=1)
    fit_sample_size: bool = Field(False, exclude_if=lambda fit: not fit)

    @property
    def explicit_sample_size(self) -> bool:
        """Whether the config sets `sample_size`, or forbids lowering it."""
        return not self.model_fields_set.isdisjoint({"sample_size", "fit_sample_size"})

    @property
    def needs_normal_videos(self) -> bool:
        """False if it can be trained on abnormal videos alone."""
        return True

    @property
    def needs_frame_labels(self) -> bool:
        """True if it must know the abnormal frames of each abnormal training video."""
        return False

    def fitted(self, sample_size: int | None = None) -> Self:
        """A copy with `fit_sample_size`, and optionally with another `sample_size`."""
        values = {name: getattr(self, name) for name in type(self).model_fields}
        return type(self)(**{**values, "fit_sample_size": True, "sample_size": sample_size or self.sample_size})


def parameters_of(choice: Mapping[str, Any], *others: str) -> dict[str, Any]:
    """The recipe's own parameters in a config entry: all except the model's name, its label, and `others`."""
    return {name: value for name, value in choice.items() if name not in ("name", "label", *others)}


def published_settings(
    model: str, presets: Mapping[str, Mapping[str, Any]], preset: str | None, fits: Callable[[str], bool]
) -> Mapping[str, Any]:
    """The published settings of a preset or, without one, those of the first preset whose name `fits` the data set.

    They are empty if none fits. Raises ConfigError if there is no such preset.
    """
    if preset is None:
        return next((values for name, values in presets.items() if fits(name)), {})
    only_known(f"model {model}", [preset], presets, "preset")
    return presets[preset]


AnyRecipe = TypeVar("AnyRecipe", bound=ModelRecipe)


class Model(ABC, Generic[AnyRecipe]):
    """A model on a machine."""

    def __init__(self, recipe: AnyRecipe, machine: Machine) -> None:
        self.recipe, self.device = recipe, machine.device

    @abstractmethod
    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Train, or read published weights, and write the parameters into `out`.

        `resume` is a folder for checkpoints. No other training uses it.

        Raises DatasetError if there is nothing to learn from, WeightsError if weights do not fit.
        """

    @abstractmethod
    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score every frame of every video with a trained model, and write the scores into `out` by a `ScoresWriter`.

        An error, even a SourceError, leaves all of these videos without scores.
        """

    def mark(self, model: Artifact, video: Features, frames: slice, alarm: float) -> "Mark | None":
        """What must count as normal, so that these frames of a video do not score as high as an `alarm`.

        None if nothing there does, or if nobody can tell this model what is normal.
        """
        return None
