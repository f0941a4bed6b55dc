"""Turns what a custom model's `score` returns into a `scores` artifact."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, cast

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.errors import UserCodeError
from features.extract.clips.table import Clips, read_clips
from features.extract.user_code import as_numbers, describe_value
from features.models.base import Features, input_kind
from features.models.clip_scoring import clip_to_frame_scores
from features.models.scores import (
    CELL_GRIDS,
    CELL_SCORES,
    CLASS_SCORES,
    EMPTY_FRAME_SCORE,
    OBJECT_SCORES,
    SCORES,
    UNSCORED_FRAMES,
    ConcatScoresWriter,
    ScoresWriter,
)
from features.models.user_model.object_scores import ScoredObjects, read_scored_objects
from features.store.arrays.specs import ArraySpec
from features.store.artifact import ArtifactWriter
from features.utils.text.formatting import format_count

CELL_RANGE = "cell_range"  # a statistic: the lowest and the highest value of the maps, which are no probabilities


@dataclass(frozen=True)
class FrameScores:
    """The scores of one video's frames.

    frames   float64 (frames,)
    maps     float32 (frames, rows, columns), or None
    filled   the number of frames at its ends that were NaN, and have the nearest score
    classes  an anomaly class or `normal` -> its scores (frames,), in any order; usually empty
    """

    frames: np.ndarray
    maps: np.ndarray | None = None
    filled: int = 0
    classes: Mapping[str, np.ndarray] = field(default_factory=dict)


UserScores = FrameScores | ScoredObjects


def read_result(result: Any, video: Features, reads: Sequence[str], where: str) -> UserScores:
    """Check what `score` returned, and expand scores per clip to frames. Raises UserCodeError for another shape."""
    if isinstance(result, Mapping) and "classes" in result:
        return _read_with_classes(result, video, reads, where)
    if isinstance(result, Mapping) and result.keys() == {"frames"}:
        result = result["frames"]
    elif isinstance(result, Mapping) and not ("maps" in result and result.keys() <= {"frames", "maps"}):
        return read_scored_objects(result, video, reads, where)
    with np.errstate(over="ignore", invalid="ignore"):  # the step rejects scores that are not finite
        if not isinstance(result, Mapping):
            return _read_maps(result, video.frames) or _read_frames(result, video, reads, where)
        if (scores := _read_maps(result["maps"], video.frames)) is None:
            raise UserCodeError(
                f"score returned {describe_value(result['maps'])} as 'maps' for {video.name}; expected "
                f"({video.frames}, rows, columns){_padding_advice(result['maps'], video.frames)} ({where})"
            )
        own = _read_frames(result["frames"], video, reads, where) if "frames" in result else scores
        return FrameScores(own.frames, scores.maps, max(own.filled, scores.filled))


def _read_with_classes(result: Mapping[Any, Any], video: Features, reads: Sequence[str], where: str) -> FrameScores:
    classes = result["classes"]
    others = {key: value for key, value in result.items() if key != "classes"}
    expected = "expected {'frames': scores, 'classes': {NAME: scores, ...}}"
    if not others or not others.keys() <= {"frames", "maps"}:
        keys = ", ".join(map(repr, result))
        raise UserCodeError(f"score returned the keys {keys} for {video.name}; {expected} ({where})")
    if not isinstance(classes, Mapping) or {isinstance(name, str) for name in classes} != {True}:
        raise UserCodeError(f"score returned 'classes' without their names for {video.name}; {expected} ({where})")

    scores = cast(FrameScores, read_result(others, video, reads, where))
    by_name = {str(name): _read_frames(values, video, reads, where, str(name)) for name, values in classes.items()}
    filled = max(each.filled for each in (scores, *by_name.values()))
    return replace(scores, filled=filled, classes={name: each.frames for name, each in by_name.items()})


def _read_maps(result: Any, frames: int) -> FrameScores | None:
    """Read one map per frame, and score each frame with its mean. None for any other shape."""
    maps = as_numbers(result)
    sides = [] if maps is None else [side for side in maps.shape if side != 1]
    if maps is None or not maps.size or len(sides) < 2 or sides[:-2] != ([frames] if frames > 1 else []):
        return None
    maps, missing = fill_margins(maps.reshape(frames, *sides[-2:]))
    return FrameScores(maps.mean((1, 2), np.float64), maps.astype(np.float32), int(missing.sum()))


def _read_frames(
    result: Any, video: Features, reads: Sequence[str], where: str, class_name: str | None = None
) -> FrameScores:
    scores = as_numbers(result)
    expected = f"one value per frame ({video.frames})"
    count = scores.size if scores is not None and scores.size in scores.shape else 0
    values, missing = fill_margins(np.empty(0) if scores is None or not count else scores.ravel().astype(np.float64))
    if count == video.frames:
        return FrameScores(values, filled=int(missing.sum()))
    if first_clips := next((name for name in reads if input_kind(name) == "clips"), None):
        with video.open(first_clips) as artifact:
            clips = read_clips(artifact)
        if count == len(clips):
            return expand_clip_scores(values, missing, clips, video.frames)
        expected += f" or per clip ({len(clips)})"
    if class_name is not None:
        raise UserCodeError(
            f"score returned {describe_value(result)} as the class {class_name!r} for {video.name}; expected "
            f"{expected}{_padding_advice(scores, video.frames)} ({where})"
        )
    if kind := next((kind for kind in ("cubes", "objects", "poses", "boxes") if kind in reads), None):
        expected += f", or {{{kind!r}: values}} with one per row"
    expected += f", or maps ({video.frames}, rows, columns){_padding_advice(scores, video.frames)}"
    raise UserCodeError(f"score returned {describe_value(result)} for {video.name}; expected {expected} ({where})")


def expand_clip_scores(values: np.ndarray, missing: np.ndarray, clips: Clips, frames: int) -> FrameScores:
    """Put one score per clip on the frames. `values` and `missing` (clips,) are the results of `fill_margins`."""
    expand = partial(clip_to_frame_scores, start=clips.start, stop=clips.stop, frames=frames)
    return FrameScores(expand(values), filled=int((expand(missing) > 0).sum()) if missing.any() else 0)


def _padding_advice(result: Any, frames: int) -> str:
    values = as_numbers(result)
    is_short = values is not None and values.squeeze().ndim in (1, 3) and len(values.squeeze()) < frames
    return "; pad an unscored start or end with NaN" if is_short else ""


def fill_margins(rows: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Replace the rows of NaN at both ends with the nearest other row. Also returns which they are, bool (rows,)."""
    scored = np.flatnonzero(~np.isnan(rows).all(tuple(range(1, rows.ndim))))
    numbers = np.arange(len(rows))
    nearest = numbers.clip(scored[0], scored[-1]) if len(scored) else numbers
    missing = nearest != numbers
    return rows[nearest] if missing.any() else rows, missing


def scored_values(scores: UserScores | np.ndarray) -> np.ndarray:
    """Return the score of each frame or object."""
    if isinstance(scores, FrameScores):
        return scores.frames
    return scores.rows[:, 5] if isinstance(scores, ScoredObjects) else scores


class UserScoresWriter:
    """Writes the results of `score`: maps and classes at once, to save memory, and the rest at the end."""

    def __init__(self, out: ArtifactWriter, where: str) -> None:
        self._out, self._where = out, where
        self._videos: list[Features] = []
        self._results: list[np.ndarray | ScoredObjects] = []
        self._filled: dict[str, int] = {}
        self._map_ends: list[float] = []
        self._classes: tuple[str, ...] = ()

    def add(self, video: Features, result: UserScores) -> None:
        """Add a video. Raises UserCodeError if it has NaN between its scores, or other arrays than the first one."""
        maps = result.maps if isinstance(result, FrameScores) else None
        if self._videos and (maps is not None) != bool(self._map_ends):
            raise UserCodeError(
                f"score returned maps for only one of {self._videos[0].name} and {video.name}; expected the same kind "
                f"of result for all videos ({self._where})"
            )
        if isinstance(result, FrameScores):
            self._reject(video, np.isnan(result.frames))
            if result.filled:
                self._filled[video.source] = result.filled
        if maps is not None:
            self._reject(video, ~np.isfinite(maps).all((1, 2)))
            self._write_maps(maps)
        self._write_classes(video, result.classes if isinstance(result, FrameScores) else {})
        self._videos.append(video)
        self._results.append(result.frames if isinstance(result, FrameScores) else result)

    def _reject(self, video: Features, invalid: np.ndarray, what: str = "scores") -> None:
        if invalid.any():
            raise UserCodeError(
                f"{invalid.sum()} of {video.frames} {what} are not finite in {video.name}, first at frame "
                f"{invalid.argmax()}; only whole frames before or after the scored ones may be NaN ({self._where})"
            )

    def _write_classes(self, video: Features, classes: Mapping[str, np.ndarray]) -> None:
        """Write a video's scores per class. The first video declares the columns, in alphabetical order."""
        names = tuple(sorted(classes))
        if self._videos and names != self._classes:
            raise UserCodeError(
                f"score returned the class {min({*names} ^ {*self._classes})!r} for only one of "
                f"{self._videos[0].name} and {video.name}; expected the same classes for all videos ({self._where})"
            )
        if not names:
            return

        with np.errstate(over="ignore"):
            rows = np.column_stack([classes[name] for name in names]).astype(np.float32)
        for name, column in zip(names, rows.T, strict=True):
            self._reject(video, ~np.isfinite(column), f"scores of the class {name!r}")

        if not self._videos:
            self._classes = names
            self._out.add(ArraySpec(CLASS_SCORES, "float32", (len(names),), 4096, ("frame", "class"), columns=names))
        self._out.append(CLASS_SCORES, rows)

    def _write_maps(self, maps: np.ndarray) -> None:
        if not self._map_ends:  # squared errors can be too large or too small for the built-in models' float16
            self._out.add(ArraySpec(CELL_SCORES, "float32", (), 2**20, ("cell",)))
            self._out.add(ArraySpec(CELL_GRIDS, "int64", (2,), 4096, ("video", "side")))
        self._out.append(CELL_SCORES, maps.ravel())
        self._out.append(CELL_GRIDS, np.array([maps.shape[1:]], np.int64))
        self._map_ends += [float(maps.min()), float(maps.max())]

    def close(self) -> None:
        """Write the scores of frames and objects, and the statistics."""
        write_scores(self._out, self._videos, self._results)
        if self._map_ends:
            self._out.note(**{CELL_RANGE: [min(self._map_ends), max(self._map_ends)]})
        if self._filled:
            self._out.note(**{UNSCORED_FRAMES: self._filled})
            most = format_count(max(self._filled.values()), "frame")
            self._out.note(remarks=[f"unscored margins (NaN, up to {most} per video) take the nearest score"])


def write_scores(
    out: ArtifactWriter, videos: Sequence[Features], results: Sequence[np.ndarray | ScoredObjects]
) -> None:
    """Write the scores of these videos. A frame without objects gets 0, or the lowest score of all if that is less."""
    values = np.concatenate([np.empty(0), *map(scored_values, results)])
    objects = [each for each in results if isinstance(each, ScoredObjects)]
    identified = any(each.ids is not None for each in objects)
    lowest = float(values[np.isfinite(values)].min(initial=0))
    with np.errstate(over="ignore", invalid="ignore"):  # the step rejects scores that are not finite
        # The folds of a model share one array, so the first cannot know what the others need.
        precise = isinstance(cast(object, out), ConcatScoresWriter) or _needs_float64(values)
        arrays = (SCORES, OBJECT_SCORES) if objects else (SCORES,)
        writer = ScoresWriter(cast(ArtifactWriter, _Float64Arrays(out, arrays)) if precise else out, identified)
        dtype = np.float64 if precise else np.float32
        for video, result in zip(videos, results, strict=True):
            if isinstance(result, ScoredObjects):
                frames = np.maximum(result.frame_scores(video.frames), lowest)
                ids = np.full(len(result.rows), NO_TRACK_ID) if result.ids is None else result.ids
                located = np.isfinite(result.rows).all(axis=1)  # a pose without any keypoint has no box to draw
                writer.video(video.source, frames.astype(dtype), result.rows[located].astype(dtype), ids[located])
            else:
                rounded = result.astype(np.float32)
                writer.video(video.source, np.where(np.isfinite(rounded), result, rounded).astype(dtype))
    writer.close()
    if objects:
        out.note(**{EMPTY_FRAME_SCORE: lowest})
        if isinstance(folds := cast(object, out), ConcatScoresWriter):
            folds.mark_empty(np.concatenate([*map(_empty_frames, videos, results, strict=True)]))


def _empty_frames(video: Features, result: np.ndarray | ScoredObjects) -> np.ndarray:
    if isinstance(result, ScoredObjects):
        return np.isneginf(result.frame_scores(video.frames))
    return np.zeros(video.frames, bool)


class _Float64Arrays:
    """An `ArtifactWriter` proxy that stores the named arrays as float64."""

    def __init__(self, out: ArtifactWriter, names: Sequence[str]) -> None:
        self._out, self._names, self.append, self.note = out, names, out.append, out.note

    def add(self, spec: ArraySpec) -> None:
        self._out.add(replace(spec, dtype="float64") if spec.name in self._names else spec)


def _needs_float64(scores: np.ndarray) -> bool:
    """Return whether float32 would make different scores equal."""
    distinct = np.unique(scores)
    return len(np.unique(distinct.astype(np.float32))) < len(distinct)
