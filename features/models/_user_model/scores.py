"""Turns what an own model's `score` returns into a `scores` artifact."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

import numpy as np

from features.datasets.people import NO_TRACK_ID
from features.errors import UserCodeError
from features.extract._user_code import as_numbers, describe_value
from features.extract.clips.table import read_clips
from features.models._user_model.object_scores import ScoredObjects, read_scored_objects
from features.models.base import Features
from features.models.clip_scoring import clip_to_frame_scores
from features.models.scores import _EMPTY_FRAME_SCORE, OBJECT_SCORES, SCORES, ConcatScoresWriter, ScoresWriter
from features.store.arrays import ArraySpec
from features.store.artifact import ArtifactWriter

# One video's scores: float64 (frames,), or its scored objects.
UserScores = np.ndarray | ScoredObjects


def read_result(result: Any, video: Features, reads: Sequence[str], where: str) -> UserScores:
    """Check what `score` returned, and expand scores per clip to frames. Raises UserCodeError for another shape."""
    if isinstance(result, Mapping):
        return read_scored_objects(result, video, reads, where)
    scores, expected = as_numbers(result), f"one value per frame ({video.frames})"
    flat = scores.ravel() if scores is not None and scores.ndim and scores.size == len(scores) else None
    with np.errstate(over="ignore", invalid="ignore"):  # the step rejects scores that are not finite
        if flat is not None and len(flat) == video.frames:
            return flat.astype(np.float64)
        if "clips" in reads:
            with video.open("clips") as artifact:
                clips = read_clips(artifact)
            if flat is not None and len(flat) == len(clips):
                frames = clip_to_frame_scores(flat.astype(np.float64), clips.start, clips.stop, video.frames)
                return frames.astype(np.float64)
            expected += f" or per clip ({len(clips)})"
    if kind := next((kind for kind in ("cubes", "objects", "poses", "boxes") if kind in reads), None):
        expected += f", or {{{kind!r}: values}} with one per row"
    raise UserCodeError(f"score returned {describe_value(result)} for {video.name}; expected {expected} ({where})")


def scored_values(scores: UserScores) -> np.ndarray:
    """Return the score of each frame or object."""
    return scores.rows[:, 5] if isinstance(scores, ScoredObjects) else scores


def write_scores(out: ArtifactWriter, videos: Sequence[Features], results: Sequence[UserScores]) -> None:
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
        out.note(**{_EMPTY_FRAME_SCORE: lowest})
        if isinstance(folds := cast(object, out), ConcatScoresWriter):
            folds._mark_empty(np.concatenate([*map(_empty_frames, videos, results)]))


def _empty_frames(video: Features, result: UserScores) -> np.ndarray:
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
