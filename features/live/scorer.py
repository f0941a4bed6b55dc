"""Scores frames that are in memory with a model that has learned before: piece by piece, as they come from a camera."""

import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from pathlib import Path
from typing import Any

import numpy as np

from features.config.stages import Stages
from features.datasets.base import Video
from features.errors import ConfigError
from features.evaluate.scores import Measures, Scores
from features.extract.feature import Machine, VideoInput
from features.extract.frames.stored import StoredFrames
from features.live.chunks import Piece
from features.models.base import Features
from features.models.unusual.marks import Mark
from features.store.artifact import Artifact
from features.store.store import Store
from features.video.index import Index
from features.video.sampling import Sampling

# Short-lived files lie in memory if the system has such a folder.
MEMORY = Path("/dev/shm")  # noqa: S108


@dataclass(frozen=True)
class PieceInput(VideoInput):
    """A piece, for the extractors of stored videos."""

    pictures: np.ndarray = field(default_factory=lambda: np.empty((0, 1, 1, 3), np.uint8))

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """uint8 (up to `rows`, height, width, 3) RGB. They are as stored if the config stores frames."""
        if self.stored is not None:
            return StoredFrames(self.stored).blocks(rows)
        return (self.pictures[start : start + rows] for start in range(0, len(self.pictures), rows))


@dataclass(frozen=True)
class Judged:
    """What a model says of the n frames of a piece.

    frames    float32 (n,): scores
    objects   float32 (k, 6): frame in the piece, x1, y1, x2, y2, score
    reasons   float32 (k, r): what each of the model's reasons adds to the score of an object; its score without reasons
    names     the reasons in words
    measures  of the objects; None if the model measures nothing
    normal    what must count as normal, so that none of them is an alarm; None if none is
    """

    frames: np.ndarray
    objects: np.ndarray
    reasons: np.ndarray
    names: tuple[str, ...]
    measures: Measures | None = None
    normal: Mark | None = None


class InMemory:
    """A trained model whose arrays are read once."""

    def __init__(self, model: Artifact) -> None:
        self.meta, self.names = model.meta, model.names
        self._model, self._arrays = model, dict[str, np.ndarray]()

    def __getitem__(self, name: str) -> np.ndarray:
        if name not in self._arrays:
            self._arrays[name] = np.asarray(self._model[name][:])
        return self._arrays[name]


class Watcher:
    """Scores pieces by the first model of `stages`, which has learned before. `store` has the model.

    `shortest` is the length in seconds that a piece needs, so that the model can judge it.

    Raises ConfigError if a feature is made from published files, which a camera does not have.
    """

    def __init__(self, stages: Stages, store: Store, machine: Machine) -> None:
        if stages.roles:
            raise ConfigError(f"this model needs published {stages.roles[0]}, which a camera does not have")
        stage = stages.models[0]
        # Whoever is seen for two windows is in a piece for a whole one. At a video's own rate, any piece will do.
        self.shortest = 2 * stage.recipe.window / stages.sampling.fps if stages.sampling.fps else 0.0
        self.label, self._features = stage.label, stages.below(stage)
        self._extractors = {kind: recipe.load(machine) for kind, recipe in self._features.items()}
        self._model, self._learned = stage.recipe.load(machine), InMemory(store.open("model", stage.learned))

    @cached_property
    def threshold(self) -> float | None:
        """The model's alarm threshold; None if it has learned from no normal videos."""
        noted = self._learned.meta["statistics"].get("threshold")
        return float(noted["value"]) if noted else None

    def judge(self, piece: Piece, alarm: float = np.inf) -> Judged:
        """The scores of a piece. Its features are computed as for a stored video, and then forgotten.

        alarm  the score above which somebody may want to say that this was normal
        """
        with tempfile.TemporaryDirectory(prefix="features-watch-", dir=MEMORY if MEMORY.is_dir() else None) as folder:
            store = Store(Path(folder) / "store", create=True)
            self._extract(piece, store)
            height, width = piece.pictures.shape[1:3]
            video = Features(
                _key(0), len(piece.pictures), height, width, "test", partial(_open, store), clock=lambda: piece.times
            )
            if self._model.recipe.by_hour:
                video = replace(video, began=piece.began)
            with store.create("scores", _key(0), recipe=self._model.recipe, inputs={}) as out:
                self._model.score(self._learned, [video], out, _silent)
            scores = Scores(store.open("scores", _key(0)))
            judged = _inner(scores, len(piece.pictures) - 2)
            if not (judged.frames > alarm).any():
                return judged
            everything = slice(0, len(piece.pictures))
            return replace(judged, normal=self._model.mark(self._learned, video, everything, alarm))

    def _extract(self, piece: Piece, store: Store) -> None:
        count, height, width, _ = piece.pictures.shape
        seconds = tuple((piece.times - piece.times[0]).tolist())
        # Milliseconds are all that some cameras tell.
        index = Index(_key(0), "none", count, height, width, 0, seconds, (), clock="frame rate", time_base=(1, 1000))
        upstream: dict[str, Artifact] = {}
        for kind, recipe in self._features.items():
            read = {above: upstream[above] for above in recipe.reads}
            frames = upstream.get("frames")
            seen = PieceInput(Video("live", Path(), "test"), index, Sampling(), read, frames, pictures=piece.pictures)
            inputs = {"source": index.digest, **{above: artifact.key for above, artifact in read.items()}}
            with store.create(kind, _key(0), recipe=recipe, inputs=inputs) as out:
                self._extractors[kind].extract(seen, out, _silent)
            upstream[kind] = store.open(kind, _key(0))


def _key(number: int) -> str:
    return f"{number:064x}"


def _open(store: Store, kind: str) -> Artifact:
    return store.open(kind, _key(0))


def _silent(_: Any) -> None:
    """Report no progress."""


def _inner(scores: Scores, count: int) -> Judged:
    """The scores without those of the frames before and after the piece."""
    objects = scores.objects(_key(0))
    inner = (objects[:, 0] >= 1) & (objects[:, 0] <= count)
    reasons = scores.object_reasons(_key(0)) if scores.reasons else objects[:, 5:]
    measures = scores.measures(_key(0))
    return Judged(
        scores.frames(_key(0))[1:-1],
        objects[inner] - np.array([1, 0, 0, 0, 0, 0]),
        reasons[inner],
        scores.reasons,
        replace(measures, times=measures.times[inner]) if measures else None,
    )
