"""Reading a `scores` artifact, video by video. `features.models.scores` writes it."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.datasets.people import People
from features.errors import Damaged, NotStored
from features.evaluate.cells import Maps
from features.models.scores import (
    CELL_ATTENTION,
    CELL_GRIDS,
    CELL_SCORES,
    OBJECT_IDS,
    OBJECT_OFFSETS,
    OBJECT_REASONS,
    OBJECT_SCORES,
    OBJECT_TIMES,
    SCORES,
    SNAPSHOT_SCORES,
    VIDEO_OFFSETS,
)
from features.store.artifact import Artifact
from features.utils.formatting import duration, roughly
from features.utils.safe_read import from_record


@dataclass(frozen=True)
class Threshold:
    """A model calls frames that score above `value` abnormal. The threshold comes from normal videos.

    quantile   the share of their frames that lie below it
    per_hour   false alarms in an hour that it allows; None if only the quantile was asked for
    hours      length of these videos
    estimated  scores are logarithms of the seconds in which normal videos have as much once. So the threshold is
               known before any score, and may be rarer than these videos are long
    """

    quantile: float
    value: float
    per_hour: float | None = None
    hours: float = 0.0
    estimated: bool = False

    @property
    def rule(self) -> str:
        """How it was found, in words."""
        if self.per_hour is None:
            return f"{100 * self.quantile:g} % of its scores of normal training data lie below"
        if self.estimated:
            often = f"what normal videos have once in {roughly(3600 / self.per_hour)}"
            return f"{often}, estimated from {roughly(3600 * self.hours)} of them"
        kept = f"in {duration(3600 * self.hours)} of normal videos that it did not remember"
        if self.per_hour * self.hours < 1:
            return f"no false alarm {kept}; that is too short to promise {self.per_hour:g} an hour"
        return f"at most {self.per_hour:g} false alarm{'' if self.per_hour == 1 else 's'} an hour {kept}"


@dataclass(frozen=True)
class Measures:
    """What a model measures beside its scores and reasons, so that its moments can be told in words.

    times   (n,): how many times the usual speed of its place each object has; NaN where that was not measured
    normal  seconds of normal video. A score is the logarithm of the seconds in which normal videos have as much once.
            0 without normal videos: then a score says nothing but which moment is higher
    """

    times: np.ndarray
    normal: float = 0.0


class Scores:
    """The scores of many videos. `source` is always the sha256 of a video.

    Raises Damaged if the artifact has offsets for another number of videos. Methods raise NotStored for a video that
    was not scored.
    """

    def __init__(self, artifact: Artifact) -> None:
        self._artifact = artifact
        self.sources: tuple[str, ...] = tuple(artifact.meta["statistics"]["sources"])
        self._frames = np.asarray(artifact[VIDEO_OFFSETS][:])
        self._objects = np.asarray(artifact[OBJECT_OFFSETS][:])
        self._row = {source: row for row, source in enumerate(self.sources)}
        if not len(self._frames) == len(self._objects) == len(self.sources) + 1:
            what = f"{len(self.sources)} videos and {len(self._frames) - 1} offsets"
            with artifact.naming_damage():
                raise Damaged(f"scores {artifact.key[:12]}: {what}")

    def frames(self, source: str) -> np.ndarray:
        """float32 (frames,): the score of each frame of a video; higher is more abnormal."""
        return self._part(SCORES, self._frames, source)

    @property
    def has_snapshots(self) -> bool:
        """Whether earlier states of the model were scored, too."""
        return SNAPSHOT_SCORES in self._artifact.names

    def snapshots(self, source: str) -> np.ndarray:
        """float32 (frames, snapshots): the scores by each snapshot of the model, in the order of the training.

        Raises NotStored if no snapshots were kept.
        """
        if not self.has_snapshots:
            raise NotStored(f"scores {self._artifact.key[:12]} hold no snapshots; train with `snapshots` above 0")
        return self._part(SNAPSHOT_SCORES, self._frames, source)

    def objects(self, source: str) -> np.ndarray:
        """float32 (n, 6): frame, x1, y1, x2, y2, score of each object of a video; empty without scored objects."""
        return self._part(OBJECT_SCORES, self._objects, source)

    @property
    def identified(self) -> bool:
        """Whether objects are persons with ids."""
        return OBJECT_IDS in self._artifact.names

    def ids(self, source: str) -> np.ndarray:
        """int64 (n,): the id of each object of a video, in the order of `objects`.

        Raises NotStored if objects have no ids.
        """
        if not self.identified:
            raise NotStored(f"scores {self._artifact.key[:12]} do not say who is who; only models of persons do")
        return self._part(OBJECT_IDS, self._objects, source)

    @property
    def reasons(self) -> tuple[str, ...]:
        """Why objects can score high, in words, e.g. "too fast"; empty if the model gives no reasons."""
        there = OBJECT_REASONS in self._artifact.names
        return tuple(self._artifact[OBJECT_REASONS].spec.columns or ()) if there else ()

    def object_reasons(self, source: str) -> np.ndarray:
        """float32 (n, reasons): how much each of `reasons` adds to the score of each object, in the order of `objects`.

        Raises NotStored if the model gives no reasons.
        """
        if not self.reasons:
            raise NotStored(f"scores {self._artifact.key[:12]} give no reasons; only some models do, e.g. attributes")
        return self._part(OBJECT_REASONS, self._objects, source)

    @property
    def measured(self) -> bool:
        """Whether the model measures what it finds, so that moments can be told without scores."""
        return OBJECT_TIMES in self._artifact.names

    def measures(self, source: str) -> Measures | None:
        """What is measured of the objects of a video, in the order of `objects`; None if the model measures nothing."""
        if not self.measured:
            return None
        limit, strangers = self.threshold, self._artifact.meta["statistics"].get("strangers", ())
        normal = 3600 * limit.hours if limit and limit.estimated and source not in strangers else 0.0
        return Measures(self._part(OBJECT_TIMES, self._objects, source), normal)

    @property
    def has_cells(self) -> bool:
        """Whether the model scores the cells of a grid over each frame."""
        return CELL_SCORES in self._artifact.names

    @property
    def has_attention(self) -> bool:
        """Whether it also says where it looked."""
        return CELL_ATTENTION in self._artifact.names

    def maps(self, source: str) -> Maps:
        """The scores of the cells of a video, and where the model looked."""
        row = self._require(source)
        grids = self._artifact[CELL_GRIDS][: row + 1]
        cells = np.diff(self._frames[: row + 2]) * grids.prod(axis=1)
        place = slice(int(cells[:-1].sum()), int(cells.sum()))
        shape = (-1, *grids[-1].tolist())
        scores, attention = (
            np.asarray(self._artifact[name][place], np.float32).reshape(shape) if name in self._artifact.names else None
            for name in (CELL_SCORES, CELL_ATTENTION)
        )
        assert scores is not None
        return Maps(scores, attention)

    @property
    def remarks(self) -> tuple[str, ...]:
        """What a reader of these scores must know, in the model's words."""
        return tuple(self._artifact.meta["statistics"].get("remarks", ()))

    def remarks_of(self, source: str) -> tuple[str, ...]:
        """What a reader must know of one video, in the model's words."""
        return tuple(self._artifact.meta["statistics"].get("of_videos", {}).get(source, ()))

    def object_scores(self) -> np.ndarray:
        """float32 (n,): the score of every object of all videos."""
        return np.asarray(self._artifact[OBJECT_SCORES][:])[:, 5]

    @property
    def objects_in_all(self) -> int:
        """The number of objects in all videos together."""
        return int(self._objects[-1])

    @property
    def threshold(self) -> Threshold | None:
        """The model's own threshold, if it has one."""
        noted = self._artifact.meta["statistics"].get("threshold")
        return from_record(Threshold, noted) if noted else None

    @property
    def days(self) -> tuple[Mapping[str, Any], ...]:
        """What a model noted of the days of cameras; empty if it knows none (`features.models.unusual.day`)."""
        return tuple(self._artifact.meta["statistics"].get("days", ()))

    def by_video(self, sources: Mapping[str, str]) -> dict[str, np.ndarray]:
        """Video id -> frame scores, from video id -> sha256. Videos that were not scored are left out."""
        return {video: self.frames(source) for video, source in sources.items() if source in self._row}

    def snapshots_by_video(self, sources: Mapping[str, str]) -> dict[str, np.ndarray]:
        """The same for snapshots: video id -> scores (frames, snapshots). Empty if no snapshots were kept."""
        kept = sources.items() if self.has_snapshots else ()
        return {video: self.snapshots(source) for video, source in kept if source in self._row}

    def _part(self, name: str, offsets: np.ndarray, source: str) -> np.ndarray:
        row = self._require(source)
        return np.asarray(self._artifact[name][int(offsets[row]) : int(offsets[row + 1])])

    def _require(self, source: str) -> int:
        if source not in self._row:
            raise NotStored(
                f"scores {self._artifact.key[:12]} hold no video {source[:12]}; score it, or look at its id"
            )
        return self._row[source]


def person_scores(found: People, objects: np.ndarray, ids: np.ndarray) -> np.ndarray:
    """float64 (n,): the score of each of n people, from objects (m, 6) and their ids (m,); NaN for no score.

    If a person has several scores in one frame, the highest counts.
    """
    scored: dict[tuple[int, int], float] = {}
    who = zip(objects[:, 0].astype(np.int64).tolist(), ids.tolist(), strict=True)
    for place, score in zip(who, objects[:, 5].tolist(), strict=True):
        scored[place] = max(score, scored.get(place, -np.inf))
    places = zip(found.frames.tolist(), found.ids.tolist(), strict=True)
    return np.array([scored.get(place, np.nan) for place in places], np.float64)
