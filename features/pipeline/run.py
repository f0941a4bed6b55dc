"""One run: what a config asks for, its videos, and what the store has of them at this moment."""

import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

import numpy as np

from features.config.schema import Config
from features.config.stages import ModelStage, Stages
from features.datasets.annotations.folder_annotations import abnormal_runs
from features.datasets.base import Annotation, Dataset, Video
from features.models.base import Taught
from features.pipeline.sources import make_index_of, scans_for
from features.pipeline.videos import Videos, complete
from features.store.digest import artifact_key, digest
from features.store.store import Failure, Store
from features.video.index import Index
from features.video.sampling import exact_seconds, frame_size, sampled_frames
from features.video.scan import ScanCache
from features.video.source import changed_while_read


@dataclass(frozen=True)
class Selection:
    """The videos of a step that works on many: those that it uses, and those that failed.

    used    rows of the videos that it uses
    failed  row -> why a video cannot be used
    """

    used: Sequence[int]
    failed: Mapping[int, str]

    @property
    def total(self) -> int:
        """Number of videos, used or failed."""
        return len(self.used) + len(self.failed)


@dataclass(frozen=True, eq=False)
class Run:
    """A config with its data set, its recipes and its store, and what the store has of each video.

    named    the config's name: its files and what the command line added
    keys     name of a feature -> key of each video, "" if it is not known yet
    present  the same -> bool (videos,): True if the store has the artifact
    failed   the same -> row -> the recorded failure of this feature, or of a feature that it reads
    asked    when the store was asked, by the monotonic clock
    """

    config: Config
    named: str
    dataset: Dataset
    stages: Stages
    store: Store
    videos: Videos
    keys: Mapping[str, Sequence[str]]
    present: Mapping[str, np.ndarray]
    failed: Mapping[str, Mapping[int, Failure]]
    asked: float = field(default_factory=time.monotonic)
    # Kind and label -> key of a model or of its scores. All videos go into such a key, and planning asks for it often.
    _model_keys: dict[tuple[str, str], str] = field(default_factory=dict, init=False, repr=False)

    @property
    def called(self) -> str:
        """The user's name for the data set."""
        return self.config.called(self.dataset.name)

    def missing(self, name: str) -> np.ndarray:
        """bool (videos,): True if the store has neither the artifact of this feature nor a failure."""
        wanted = ~self.present[name]
        for row in self.failed[name]:
            wanted[row] = False
        return wanted

    def wanted(self) -> dict[str, np.ndarray]:
        """Feature -> bool (videos,): what must be computed. With `plan: all`, every video that can be decoded."""
        if self.config.plan == "all":
            return dict.fromkeys(self.stages.features, self.videos.usable)
        return {name: self.missing(name) for name in self.stages.features}

    # Which videos a step works on

    def select(self, names: Iterable[str], splits: Sequence[str], taught: Taught | None = None) -> Selection:
        """The videos of these splits that have all these features; a model so `taught` learns from them."""
        return self._select(names, self._rows(splits, taught))

    def _rows(self, splits: Sequence[str], taught: Taught | None) -> list[int]:
        return [
            row
            for row, video in enumerate(self.videos)
            if video.split in splits and (taught is None or _teaches(video, taught))
        ]

    def _select(self, names: Iterable[str], wanted: Sequence[int]) -> Selection:
        listed = list(names)
        reasons = {row: problem for row, problem in enumerate(self.videos.problems) if problem}
        for name in reversed(listed):
            reasons |= {row: failure.reason for row, failure in self.failed[name].items()}
        # While planning, a video may have no keys yet: it was never read.
        keyed = complete(self.videos.digests, *(self.keys[name] for name in listed)).tolist()
        return Selection(
            [row for row in wanted if keyed[row] and row not in reasons],
            {row: reasons[row] for row in wanted if row in reasons},
        )

    def trained_on(self, stage: ModelStage) -> Selection:
        """The videos that a model is trained on, and those of `training_rows` that failed."""
        return self._select(stage.reads.values(), self.training_rows(stage))

    def training_rows(self, stage: ModelStage) -> list[int]:
        """The rows of the videos that a model should be trained on, whether or not they have been read.

        A one-class model takes all training videos as normal. So it does not get the abnormal ones.
        """
        recipe = stage.recipe
        if self.trains_on_labelled_test(stage):
            return [row for row, video in enumerate(self.videos) if _is_example(video, recipe.one_class)]
        return self._rows(self.trained_splits(stage), recipe.taught if recipe.taught or recipe.one_class else None)

    def trains_on_labelled_test(self, stage: ModelStage) -> bool:
        """Whether a model that needs training videos takes labelled test videos, because the dataset has no split."""
        recipe = stage.recipe
        return (
            not stage.learned
            and recipe.trains_on == ("train",)
            and recipe.taught != "pixels"
            and self._is_unsplit
            and any(_is_example(video, recipe.one_class) for video in self.videos)
        )

    @cached_property
    def _is_unsplit(self) -> bool:
        # The dataset is asked last: in a job, that lists its videos again.
        return (
            all(video.split == "test" for video in self.videos)
            and any(video.annotation for video in self.videos)
            and self.dataset.trains_on_test()
        )

    def training_note(self, stage: ModelStage) -> str:
        """What a reader must know if a model was trained on the videos that it is evaluated on; "" if it was not."""
        if self.trains_on_labelled_test(stage) and stage.recipe.one_class:
            return "trained on the normal ones among the videos it is evaluated on"
        return stage.recipe.on_test if "test" in self.trained_splits(stage) else ""

    def trained_splits(self, stage: ModelStage) -> tuple[str, ...]:
        """The splits that a model is trained on: its second choice if the data set has no video for the first.

        There are none for a model that has learned from another data set.
        """
        recipe = stage.recipe
        if stage.learned:
            return ()
        if self.trains_on_labelled_test(stage):
            return ("test",)
        there = any(video.split in recipe.trains_on and _teaches(video, recipe.taught) for video in self.videos)
        return recipe.trains_on if there else recipe.else_trains_on or recipe.trains_on

    def scored(self, stage: ModelStage) -> Selection:
        """The videos that a model scores."""
        return self.select(stage.reads.values(), stage.recipe.scores_on)

    # What a model is told, and its keys

    def model_key(self, stage: ModelStage) -> str:
        """The key of a model. It depends on its training videos and on what it is told of them."""
        if stage.learned:
            return stage.learned
        if ("model", stage.label) not in self._model_keys:
            rows = self.trained_on(stage).used
            told = [*self.annotations_digest(stage, rows), *self.cameras_digest(stage, rows)]
            inputs = [*self._input_keys(stage, rows), *told, *self.began_digest(stage, rows)]
            self._model_keys["model", stage.label] = artifact_key(stage.recipe.digest, inputs)
        return self._model_keys["model", stage.label]

    def scores_key(self, stage: ModelStage) -> str:
        """The key of a model's scores. It depends on the model and on the videos that it scores."""
        if ("scores", stage.label) not in self._model_keys:
            model, rows = self.model_key(stage), self.scored(stage).used
            told = [*self.cameras_digest(stage, rows), *self.began_digest(stage, rows)]
            inputs = [model, *self._input_keys(stage, rows), *told]
            self._model_keys["scores", stage.label] = artifact_key(stage.scores.digest, inputs)
        return self._model_keys["scores", stage.label]

    def _input_keys(self, stage: ModelStage, rows: Sequence[int]) -> list[str]:
        keys = [self.keys[name] for name in stage.reads.values()]
        return [of_feature[row] for row in rows for of_feature in keys]

    def annotation(self, stage: ModelStage, row: int) -> Annotation | None:
        """The part of a training video's annotation that a model may see. Only some models see the abnormal frames.

        Their numbers count the frames that the `frames` recipe keeps, as those of all features do.
        """
        found = self._visible_annotation(stage, row)
        if found is None or not found.runs or not self._resamples:
            return found
        labels = found.labels(self.index(row).frames)
        return Annotation(found.category, abnormal_runs(labels[self.frame_numbers(row)]))

    @property
    def _resamples(self) -> bool:
        return "frames" in self.config.features and self.stages.sampling.policy != "native"

    def _visible_annotation(self, stage: ModelStage, row: int) -> Annotation | None:
        found = self.videos[row].annotation if stage.recipe.taught in ("videos", "frames") else None
        return found if found is None or stage.recipe.taught == "frames" else Annotation(found.category)

    def annotations_digest(self, stage: ModelStage, rows: Sequence[int]) -> list[str]:
        """The digest of the annotations that a model gets, in a list; [] if it gets none. Video names do not matter."""
        sources = self.videos.digests
        if not stage.recipe.taught:
            return []
        if stage.recipe.taught == "pixels":
            return [digest("truths", sorted([sources[row], self.videos[row].truth] for row in rows))]
        known = [(sources[row], self._visible_annotation(stage, row)) for row in rows]
        seen = [[source, None if found is None else [found.category, found.runs]] for source, found in known]
        # Models of earlier versions got native frame numbers even for resampled videos, and must not be reused.
        resampled = stage.recipe.taught == "frames" and self._resamples
        return [digest("resampled annotations" if resampled else "annotations", sorted(seen, key=str))]

    def cameras(self, stage: ModelStage) -> dict[int, str]:
        """Row -> camera, for the videos of which a model may know it.

        A camera is called by the digest of its training videos, else of those that are scored. So its name in the data
        set changes no result, and a model never takes the camera of another data set for one that it knows.
        """
        if not stage.recipe.by_camera:
            return {}
        named: dict[str, str] = {}
        scored, trained = self.scored(stage).used, self.trained_on(stage).used
        for rows in (scored, trained):
            made: dict[str, set[str]] = {}
            for row in rows:
                made.setdefault(self.videos[row].camera, set()).add(self.videos.digests[row])
            named |= {camera: digest("camera", sorted(sources)) for camera, sources in made.items() if camera}
        return {row: named[camera] for row in (*scored, *trained) if (camera := self.videos[row].camera)}

    def cameras_digest(self, stage: ModelStage, rows: Sequence[int]) -> list[str]:
        """The digest of which videos one camera made, in a list; [] for a model that does not ask for it."""
        if not stage.recipe.by_camera:
            return []
        cameras = self.cameras(stage)
        return [digest("cameras", sorted([self.videos.digests[row], cameras.get(row, "")] for row in rows))]

    def began(self, stage: ModelStage, row: int) -> str:
        """When a video began, if a model may know it."""
        return self.videos[row].began if stage.recipe.by_hour else ""

    def began_digest(self, stage: ModelStage, rows: Sequence[int]) -> list[str]:
        """The digest of when videos began, in a list; [] if that is known of none, or the model does not ask for it."""
        if not stage.recipe.by_hour:
            return []
        known = [[self.videos.digests[row], began] for row in rows if (began := self.began(stage, row))]
        return [digest("began", sorted(known))] if known else []

    # The frames that all features see of a video. Each raises Transient if the video changed since it was read.

    def index(self, row: int) -> Index:
        """The index of a video: from this run, from any scan of the same content, or else made now."""
        if row in self.videos.indexes:
            return Index.from_json(dict(self.videos.indexes[row]))
        video, content = self.videos[row], self.videos.digests[row]
        index = self.scans.index_by_digest(content) if video.recording is None else None
        index = index or make_index_of(self.scans, video)
        if index.digest != content:
            raise changed_while_read(video.path)
        return index

    def frame_numbers(self, row: int) -> np.ndarray:
        """int64: native numbers of the frames that the `frames` recipe keeps of a video."""
        return sampled_frames(self.index(row), self.stages.sampling)

    def frames(self, row: int) -> int:
        """The number of these frames."""
        return len(self.frame_numbers(row))

    def size(self, row: int) -> tuple[int, int]:
        """Their height and width."""
        return frame_size(self.index(row), self.stages.sampling)[:2]

    def seconds(self, row: int) -> np.ndarray:
        """float64 (frames,): when each of them is shown."""
        index = self.index(row)
        found: np.ndarray = exact_seconds(index)[sampled_frames(index, self.stages.sampling)]
        return found

    def fps(self, row: int) -> float:
        """Their number in a second."""
        index = self.index(row)
        return index.fps * self.frames(row) / index.frames

    @cached_property
    def scans(self) -> ScanCache:
        """What earlier scans know of paths."""
        return scans_for(self.config, self.store)


def _is_example(video: Video, one_class: bool) -> bool:
    """Whether a video is labelled, and for a one-class model whether it is labelled normal."""
    return video.annotation is not None and not (one_class and video.annotation.abnormal)


def _teaches(video: Video, taught: Taught) -> bool:
    """Whether a model learns from a video. Without labels, it must not get the abnormal training videos."""
    if taught == "pixels":
        return bool(video.truth)
    return bool(taught) or not (video.split == "train" and video.annotation and video.annotation.abnormal)
