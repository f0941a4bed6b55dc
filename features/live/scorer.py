"""Scoring of in-memory chunks from a live source with a trained model."""

import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any, cast

import numpy as np

from features.config.stages import Stages
from features.datasets.base import Video
from features.errors import ConfigError
from features.evaluate.scores import Scores, SpeedMeasures
from features.extract._user_function import own_environment
from features.extract.feature import Machine, VideoInput
from features.extract.frames.stored import StoredFrames
from features.extract.runtime._own_code import plugins_on
from features.live.chunks import Chunk
from features.models.base import Features
from features.models.scores import _EMPTY_FRAME_SCORE
from features.models.unusual.marks import Mark
from features.store.artifact import Artifact
from features.store.store import Store
from features.video.index import VideoIndex
from features.video.sampling import Sampling

# Temporary files go to this RAM disk if it exists.
RAM_DISK = Path("/dev/shm")  # noqa: S108


@dataclass(frozen=True)
class ChunkInput(VideoInput):
    """A chunk, wrapped as input for the regular feature extractors."""

    pictures: np.ndarray = field(default_factory=lambda: np.empty((0, 1, 1, 3), np.uint8))

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """Yield blocks of uint8 (up to `rows`, height, width, 3) RGB; the stored frames if the config stores frames."""
        if self.stored is not None:
            return StoredFrames(self.stored).blocks(rows)
        return (self.pictures[start : start + rows] for start in range(0, len(self.pictures), rows))


@dataclass(frozen=True)
class ChunkScores:
    """A model's output for the n frames of a chunk.

    frames    float32 (n,): frame scores
    objects   float32 (k, 6): frame in the chunk, x1, y1, x2, y2, score
    reasons   float32 (k, r): each reason's contribution to an object's score; the score itself without reasons
    names     names of the reasons
    measures  measurements of the objects; None if the model takes none
    normal    the mark that would suppress this chunk's alarms; None if there are no alarms
    """

    frames: np.ndarray
    objects: np.ndarray
    reasons: np.ndarray
    names: tuple[str, ...]
    measures: SpeedMeasures | None = None
    normal: Mark | None = None


class CachedModel:
    """A trained model whose arrays are cached in memory on first read."""

    def __init__(self, model: Artifact) -> None:
        self.key, self.meta, self.names = model.key, model.meta, model.names
        self._model, self._arrays = model, dict[str, np.ndarray]()

    def __getitem__(self, name: str) -> np.ndarray:
        if name not in self._arrays:
            self._arrays[name] = np.asarray(self._model[name][:])
        return self._arrays[name]


class LiveScorer:
    """A scorer of chunks that uses the first model of `stages`, already trained and saved in `store`.

    `model` is the model's worker, `trained` its artifact, and `shortest` its minimum chunk length in seconds.

    Raises ConfigError if the model needs precomputed features, which a live source does not have.
    """

    def __init__(self, stages: Stages, store: Store, machine: Machine) -> None:
        if stages.roles:
            raise ConfigError(f"this model needs precomputed {stages.roles[0]}, which a live source does not have")
        stage = stages.models[0]
        # A track that lasts two windows fills a whole window in some chunk. At the native frame rate, there is no
        # minimum.
        self.shortest = 2 * stage.recipe.window / stages.sampling.fps if stages.sampling.fps else 0.0
        self.label, self._features = stage.label, stages.below(stage)
        self._settings = partial(plugins_on, machine.device, stage.recipe, *self._features.values())
        self._environments = {kind: own_environment(recipe) for kind, recipe in self._features.items()}
        with self._settings():
            self._extractors = {kind: recipe.load(machine) for kind, recipe in self._features.items()}
            self.model = stage.recipe.load(machine)
        self.trained = cast("Artifact", CachedModel(store.open("model", stage.learned)))

    @cached_property
    def threshold(self) -> float | None:
        """The model's alarm threshold, or None if it was trained without normal videos."""
        recorded = self.trained.meta["statistics"].get("threshold")
        return float(recorded["value"]) if recorded else None

    def judge(self, piece: Chunk, alarm: float = np.inf) -> ChunkScores:
        """Score a chunk. Its features are computed as for a stored video, then discarded.

        alarm  score above which a mark is prepared, in case the user reports a false positive
        """
        with self._settings(), self._scratch_store(piece) as (store, video):
            with store.create("scores", _placeholder_key(0), recipe=self.model.recipe, inputs={}) as out:
                self.model.score(self.trained, [video], out, _silent)
            artifact = store.open("scores", _placeholder_key(0))
            result = _trim_context(Scores(artifact), len(piece.pictures) - 2)
            if _EMPTY_FRAME_SCORE in artifact.meta["statistics"]:
                result = _without_empty_alarms(result, alarm)
            if not (result.frames > alarm).any():
                return result
            everything = slice(0, len(piece.pictures))
            return replace(result, normal=self.model.mark(self.trained, video, everything, alarm))

    @contextmanager
    def features(self, piece: Chunk) -> Iterator[Features]:
        """Compute a chunk's features as for a stored video. They are discarded on exit."""
        with self._settings(), self._scratch_store(piece) as (_, video):
            yield video

    @contextmanager
    def _scratch_store(self, piece: Chunk) -> Iterator[tuple[Store, Features]]:
        parent = RAM_DISK if RAM_DISK.is_dir() else None
        with tempfile.TemporaryDirectory(prefix="features-watch-", dir=parent) as folder:
            store = Store(Path(folder) / "store", create=True)
            self._extract_features(piece, store)
            count, height, width, _ = piece.pictures.shape
            opener = partial(_open_chunk_artifact, store)
            video = Features(_placeholder_key(0), count, height, width, "test", opener, clock=lambda: piece.times)
            yield store, replace(video, began=piece.began) if self.model.recipe.by_hour else video

    def _extract_features(self, piece: Chunk, store: Store) -> None:
        count, height, width, _ = piece.pictures.shape
        # Keep the fraction of a second, so that the same frames get thumbnails as in a recording of the source.
        seconds = tuple((piece.times - np.floor(piece.times[0])).tolist())
        # Some cameras give timestamps only in milliseconds.
        index = VideoIndex(
            _placeholder_key(0), "none", count, height, width, 0, seconds, (), clock="frame rate", time_base=(1, 1000)
        )
        upstream: dict[str, Artifact] = {}
        for kind, recipe in self._features.items():
            read = {name: upstream[name] for name in recipe.reads}
            frames = upstream.get("frames")
            video = ChunkInput(Video("live", Path(), "test"), index, Sampling(), read, frames, pictures=piece.pictures)
            inputs = {"source": index.digest, **{name: artifact.key for name, artifact in read.items()}}
            with (
                self._environments[kind](),
                store.create(kind, _placeholder_key(0), recipe=recipe, inputs=inputs) as out,
            ):
                self._extractors[kind].extract(video, out, _silent)
            upstream[kind] = store.open(kind, _placeholder_key(0))


def _placeholder_key(number: int) -> str:
    """Format a number as an artifact key, for live chunks, which have no content digest."""
    return f"{number:064x}"


def _open_chunk_artifact(store: Store, kind: str) -> Artifact:
    return store.open(kind, _placeholder_key(0))


def _silent(_: Any) -> None:
    """Ignore progress updates."""


def _without_empty_alarms(scores: ChunkScores, alarm: float) -> ChunkScores:
    """Keep frames without objects below a negative threshold. One chunk does not show how low the scores can be."""
    empty = ~np.isin(np.arange(len(scores.frames)), scores.objects[:, 0])
    below = np.nextafter(np.float32(alarm), np.float32(-np.inf))
    return replace(scores, frames=np.where(empty, np.minimum(scores.frames, below), scores.frames))


def _trim_context(scores: Scores, count: int) -> ChunkScores:
    """Return the scores without the context frames at both ends of the chunk."""
    objects = scores.objects(_placeholder_key(0))
    inner = (objects[:, 0] >= 1) & (objects[:, 0] <= count)
    reasons = scores.object_reasons(_placeholder_key(0)) if scores.reasons else objects[:, 5:]
    measures = scores.measures(_placeholder_key(0))
    return ChunkScores(
        scores.frames(_placeholder_key(0))[1:-1],
        objects[inner] - np.array([1, 0, 0, 0, 0, 0]),
        reasons[inner],
        scores.reasons,
        measures.only(inner) if measures else None,
    )
