"""K-fold cross-validation over whole videos, for any model that uses labels.

    models: [{name: gru, folds: 4}]

The labelled test videos are split into folds. Each fold is scored by a model that was not trained on it.
"""

import logging
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal

from pydantic import Field, SerializeAsAny

from features.errors import ConfigError, DatasetError
from features.extract.feature import Machine
from features.extract.parameters import validate_options
from features.extract.runtime.own_code import plugins_on
from features.models.base import Features, Model, ModelRecipe, ProgressCallback, ScoreContext, Supervision, Workload
from features.models.isolation.parent import NotPortable, Work, run_isolated
from features.models.program import ProgramRecipe
from features.models.progress import training_part
from features.models.scores import ConcatScoresWriter
from features.models.smoothing import Smoothing
from features.recipe import omitted_at_default
from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import Array, ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.user_code.references import is_reference
from features.utils.text.formatting import format_count

_LOGGER = logging.getLogger(__name__)
SAME_VIDEOS = "same-videos"


class FoldsRecipe(ModelRecipe):
    """A wrapper that trains a model once per fold.

    folds  number of folds; or `same-videos` to train one model on all videos and evaluate it on the same ones, as some
           papers do. Such results do not predict performance on new videos
    """

    kind: ClassVar[str] = "validation"
    backend: ClassVar[str] = "folds"
    worker: ClassVar[str] = "features.models.folds:CrossValidation"

    model: SerializeAsAny[ModelRecipe]
    folds: Annotated[int, Field(ge=2, le=1000)] | Literal["same-videos"]
    # Not an option. It keeps a model whose folds had a process each apart from one of an earlier release.
    isolated: bool = omitted_at_default(False)

    @classmethod
    def around(cls, model: ModelRecipe, folds: Any) -> FoldsRecipe:
        """Wrap a model's recipe, using the `folds` value of its config entry.

        Raises ConfigError if the model uses no labels, or if `folds` is invalid.
        """
        if isinstance(model, ProgramRecipe):
            raise ConfigError(f"model {model.backend!r} trains on the training videos in one command; remove 'folds'")
        if not model.taught:
            raise ConfigError(f"model {model.backend!r} does not use labels, so it needs no folds; remove 'folds'")
        values = {"model": model, "folds": folds, "isolated": _needs_isolation(model, folds)}
        return validate_options(cls, f"model {model.backend}", values)

    @property
    def _unwrapped(self) -> ModelRecipe:
        return self.model

    @property
    def _held_out_folds(self) -> int:
        return self.folds if isinstance(self.folds, int) else 0

    @property
    def _may_score_classes(self) -> bool:
        return self.model._may_score_classes

    @property
    def _computes_in_subprocess(self) -> bool:
        return _needs_isolation(self.model, self.folds)

    def _for_training(self) -> ModelRecipe:
        return type(self)(model=self.model._for_training(), folds=self.folds, isolated=self.isolated)

    @property
    def _validation(self) -> Literal["", "optional", "required"]:
        return self.model._validation

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that the wrapped model reads."""
        return self.model.reads

    @property
    def taught(self) -> Supervision:
        """The wrapped model's level of supervision."""
        return self.model.taught

    @property
    def scoring_revision(self) -> int:  # type: ignore[override]
        """The wrapped model's revision."""
        return self.model.scoring_revision

    @property
    def by_camera(self) -> bool:
        """Whether the wrapped model uses cameras."""
        return self.model.by_camera

    @property
    def by_hour(self) -> bool:
        """Whether the wrapped model uses start times."""
        return self.model.by_hour

    @property
    def _uses_video_order(self) -> bool:
        return self.model._uses_video_order

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The wrapped model's training splits, plus the test split for the other folds."""
        return tuple(dict.fromkeys((*self.model.trains_on, "test")))

    @property
    def uses_gpu(self) -> bool:
        """Whether the wrapped model benefits from a GPU."""
        return self.model.uses_gpu

    def _training_steps(self, workload: Workload) -> float | None:
        steps = self.model._training_steps(workload)
        return None if steps is None else steps * (self._held_out_folds or 1)

    def estimated_training_seconds(self, workload: Workload) -> float | None:
        """Estimate one training per fold, each as if it had all videos."""
        seconds = self.model.estimated_training_seconds(workload)
        return None if seconds is None else seconds * (self._held_out_folds or 1)

    def estimated_training_memory(self, workload: Workload) -> int:
        """Return the wrapped model's estimate, since the folds are trained in turn."""
        return self.model.estimated_training_memory(workload)

    def estimated_scoring_seconds(self, workload: Workload) -> float | None:
        """Return the wrapped model's estimate, since each video is scored once."""
        return self.model.estimated_scoring_seconds(workload)

    def shorter_schedule(self, fraction: float) -> str:
        """Return the wrapped model's shorter schedule."""
        return self.model.shorter_schedule(fraction)

    @property
    def window(self) -> int:
        """The wrapped model's window."""
        return self.model.window

    @property
    def _context(self) -> ScoreContext:
        return self.model._context

    @property
    def window_advice(self) -> str:
        """The wrapped model's advice."""
        return self.model.window_advice

    @property
    def smoothing(self) -> Smoothing | None:
        """The wrapped model's smoothing."""
        return self.model.smoothing

    @property
    def on_test(self) -> str:
        """A note on how the test videos were used in training."""
        if self.folds == SAME_VIDEOS:
            return super().on_test + ": the results do not predict performance on new videos"
        return f"cross-validated with {self.folds} folds: each video was scored by a model not trained on it"


class CrossValidation(Model[FoldsRecipe]):
    """Trains one model per fold, and scores each video with the model that held it out."""

    def __init__(self, recipe: FoldsRecipe, machine: Machine) -> None:
        super().__init__(recipe, machine)
        self._machine = machine

    @cached_property
    def model(self) -> Model[Any]:
        """The wrapped model in this process."""
        model: Model[Any] = self.recipe.model.load(self._machine)
        return model

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Train one model per fold. Their arrays are named `fold-0.<name>` and so on."""
        folds = split_into_folds([video.source for video in videos if video.split == "test"], self.recipe.folds)
        statistics = []
        for number, fold in enumerate(folds):
            train_videos = [video for video in videos if video.source not in fold or self.recipe.folds == SAME_VIDEOS]
            progress(f"fold {number + 1} of {len(folds)}: training on {format_count(len(train_videos), 'video')}")
            writer = _FoldWriter(out, _fold_prefix(number))
            folder = resume / f"fold-{number}"
            folder.mkdir(exist_ok=True)
            with training_part(number, 1, len(folds)):
                self._run_fold(partial(_train_fold, train_videos, folder), writer, progress)
            statistics.append(writer.facts)
        out.note(folds=folds, facts=statistics)

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score each video with the model that held it out. Videos outside all folds use the first model."""
        statistics = model.meta["statistics"]
        fold_of = {source: number for number, fold in enumerate(statistics["folds"]) for source in fold}
        joined = ConcatScoresWriter(out)
        for number, fold_statistics in enumerate(statistics["facts"]):
            held_out = [video for video in videos if fold_of.get(video.source, 0) == number]
            folder = self._training_folder and self._training_folder / f"fold-{number}"
            work = partial(_score_fold, _FoldArtifact(model, _fold_prefix(number), fold_statistics), folder, held_out)
            if number == 0 and len(held_out) == len(videos):  # as for a live stream. No other fold gets this process
                with plugins_on(self.device, self.recipe):
                    work(self.model, joined, progress)
            elif held_out:
                self._run_fold(work, joined, progress)
        joined.close()

    def _run_fold(self, work: Work, out: Any, progress: ProgressCallback) -> None:
        recipe = self.recipe.model
        if not self.recipe._computes_in_subprocess:
            return work(self.model, out, progress)
        try:
            return run_isolated(recipe, self._machine, work, out, progress)
        except NotPortable as error:
            message = "%s: the folds share one process (%s), so the model must keep no state outside its instance"
            _LOGGER.warning(message, recipe.backend, error)
        with plugins_on(self.device, recipe):
            return work(recipe.load(self._machine), out, progress)


def _needs_isolation(model: ModelRecipe, folds: int | str) -> bool:
    """Return whether there are several folds of the user's class or of a plug-in."""
    is_built_in = type(model).__module__.startswith("features.") and not is_reference(model.backend)
    return folds != SAME_VIDEOS and not is_built_in


def _train_fold(
    videos: Sequence[Features], resume: Path, model: Model[Any], out: Any, progress: ProgressCallback
) -> None:
    model.train(videos, out, resume, progress)


def _score_fold(
    trained: Any,
    folder: Path | None,
    videos: Sequence[Features],
    model: Model[Any],
    out: Any,
    progress: ProgressCallback,
) -> None:
    model._training_folder = folder
    model.score(trained, videos, out, progress)


def split_into_folds(sources: Sequence[str], folds: int | str) -> list[list[str]]:
    """Split video digests into folds. Sorting by digest makes the split reproducible but effectively random.

    Raises DatasetError if there are fewer labelled test videos than folds.
    """
    count = 1 if isinstance(folds, str) else folds
    if len(sources) < count:
        raise DatasetError(
            f"cannot split {format_count(len(sources), 'labelled test video')} into {count} folds; use fewer folds"
        )
    ordered = sorted(sources)
    return [ordered[number::count] for number in range(count)]


def _fold_prefix(number: int) -> str:
    return f"fold-{number}."


class _FoldWriter:
    """An `ArtifactWriter` proxy that prefixes the array names of one fold's model."""

    def __init__(self, out: ArtifactWriter, prefix: str) -> None:
        self._out, self._prefix = out, prefix
        self.facts: dict[str, Any] = {}

    def add(self, spec: ArraySpec) -> None:
        """Declare an array under this fold's name prefix."""
        self._out.add(replace(spec, name=self._prefix + spec.name))

    def append(self, name: str, rows: Array) -> None:
        """Append rows to an array."""
        self._out.append(self._prefix + name, rows)

    def note(self, **facts: Any) -> None:
        """Collect the statistics of this fold's model."""
        self.facts |= facts

    def credit(self, meta: Mapping[str, Any]) -> None:
        """Record the software and the code that trained this fold."""
        self._out.credit(meta)


class _FoldArtifact:
    """A view of one fold's model that behaves like its own artifact."""

    def __init__(self, whole: Artifact, prefix: str, facts: dict[str, Any]) -> None:
        self._whole, self._prefix = whole, prefix
        self.key, self.meta = whole.key, {**whole.meta, "statistics": facts}

    @property
    def names(self) -> tuple[str, ...]:
        """The array names, without the fold prefix."""
        return tuple(name.removeprefix(self._prefix) for name in self._whole.names if name.startswith(self._prefix))

    def __getitem__(self, name: str) -> LazyArray:
        return self._whole[self._prefix + name]
