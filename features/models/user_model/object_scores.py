"""What a custom model's `score` returns as `{FEATURE: values}`: one score per box, cube, object or pose."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.errors import UserCodeError
from features.extract.poses.table import IDS, POSES, person_boxes, read_people, tracks_match_poses
from features.extract.user_code import as_numbers, describe_value
from features.models.base import Features

SCORED_FEATURES = ("boxes", "cubes", "objects", POSES)


@dataclass(frozen=True)
class ScoredObjects:
    """The scored rows of one video's table.

    rows  float64 (n, 6): frame, x1, y1, x2, y2, score
    ids   int64 (n,): the track of each pose, or -1; None for other features
    """

    rows: np.ndarray
    ids: np.ndarray | None = None

    def frame_scores(self, frames: int) -> np.ndarray:
        """Return the highest score in each frame, float64 (frames,); -inf for a frame without objects."""
        highest = np.full(frames, -np.inf)
        np.maximum.at(highest, self.rows[:, 0].astype(np.int64), self.rows[:, 5])
        return highest


def read_scored_objects(result: Mapping[Any, Any], video: Features, reads: Sequence[str], where: str) -> ScoredObjects:
    """Pair the values of `{FEATURE: values}` with that feature's boxes. Raises UserCodeError if they do not fit."""
    kind = _scored_feature(result, reads, where)
    boxes, ids = _read_poses(video, reads) if kind == POSES else (_read_boxes(video, kind), None)
    scores = as_numbers(result[kind])
    if scores is None or not scores.ndim or scores.size != len(boxes) or scores.size not in scores.shape:
        raise UserCodeError(
            f"score returned {describe_value(result[kind])} as {kind!r} for {video.name}; expected one value per row "
            f"of that feature ({len(boxes)}) ({where})"
        )
    scores = scores.ravel().astype(np.float64)
    if len(invalid := np.flatnonzero(~(np.abs(scores) <= np.finfo(np.float32).max))):
        raise UserCodeError(
            f"score returned {scores[invalid[0]]:g} for row {invalid[0]} of {kind!r} in {video.name} ({len(invalid)} "
            f"of {len(scores)} rows); expected finite values, so give a low one to rows that you cannot score ({where})"
        )
    return ScoredObjects(np.column_stack([boxes, scores]), ids)


def probe_video(videos: Sequence[Features], reads: Sequence[str]) -> Features:
    """Return the shortest video on which two models can be compared: with rows in the tables that they read, if any."""
    kinds, by_length = [kind for kind in SCORED_FEATURES if kind in reads], sorted(videos, key=lambda each: each.frames)
    return next((video for video in by_length if all(_has_rows(video, kind) for kind in kinds)), by_length[0])


def _has_rows(video: Features, kind: str) -> bool:
    with video.open(kind) as artifact:
        return len(artifact[POSES if kind == POSES else "boxes"]) > 0


def _scored_feature(result: Mapping[Any, Any], reads: Sequence[str], where: str) -> str:
    usable = [kind for kind in SCORED_FEATURES if kind in reads]
    if len(result) == 1 and (kind := next(iter(result))) in usable:
        return str(kind)
    keys = f"the key{'s' * (len(result) > 1)} {', '.join(map(repr, list(result)[:4]))}" if result else "no key"
    listed = ", ".join(map(repr, usable or SCORED_FEATURES))
    raise UserCodeError(
        f"score returned a dict with {keys}; expected {{FEATURE: values}} for one feature in 'reads' that has boxes: "
        f"{listed}; or {{'maps': maps, 'frames': scores}} ({where})"
    )


def _read_boxes(video: Features, kind: str) -> np.ndarray:
    """Return (n, 5): the frame and the corners of each row."""
    with video.open(kind) as artifact:
        table = artifact.table("boxes")
    return np.column_stack([table.frame_numbers(), table.values[:, :4]])


def _read_poses(video: Features, reads: Sequence[str]) -> tuple[np.ndarray, np.ndarray]:
    """Return the frame and the corners of each pose, (n, 5), and its ID if the model reads the tracks of the poses."""
    with video.open(POSES) as poses:
        people = read_people(poses)
        ids = np.full(len(people), NO_TRACK_ID, np.int64)
        if "tracks" in reads:
            with video.open("tracks") as tracks:
                ids = np.asarray(tracks[IDS][:], np.int64) if tracks_match_poses(poses, tracks) else ids
    return np.column_stack([people.frames, person_boxes(people)]), ids
