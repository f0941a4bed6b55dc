"""Scoring for clip-level models: conversion of clip scores to frame scores."""

from collections.abc import Callable, Sequence

import numpy as np

from features.errors import SourceError
from features.extract.clips.table import Clips, read_clips
from features.models.base import Features, ProgressCallback
from features.models.scores import ScoresWriter
from features.store.artifact import ArtifactWriter


def clip_to_frame_scores(scores: np.ndarray, start: np.ndarray, stop: np.ndarray, frames: int) -> np.ndarray:
    """Convert clip scores (clips,) to frame scores, float64 (frames,).

    A clip covers the frames `start` to `stop - 1`, both int64 (clips,). Each frame gets the mean score of the clips
    that cover it. An uncovered frame gets the score of the nearest clip, the earlier one in a tie.

    Raises SourceError if there are no clips, or if a clip ends after the last frame.
    """
    if len(scores) == 0:
        raise SourceError("there are no clips to score; recompute the video's clips")
    if stop.max() > frames:
        raise SourceError(f"a clip ends at frame {stop.max()}, but there are only {frames} frames; recompute the clips")
    lengths = stop - start
    covered = np.arange(lengths.sum()) + np.repeat(start - np.cumsum(lengths) + lengths, lengths)
    coverage = np.bincount(covered, minlength=frames)
    frame_scores: np.ndarray = np.bincount(covered, np.repeat(scores, lengths), frames) / np.maximum(coverage, 1)
    uncovered = np.flatnonzero(coverage == 0)
    frame_scores[uncovered] = scores[_nearest_clip(uncovered, start, stop)]
    return frame_scores


def score_clip_videos[ScorerT](
    networks: Sequence[ScorerT],
    videos: Sequence[Features],
    out: ArtifactWriter,
    snapshots: int,
    frame_scores: Callable[[Sequence[ScorerT], Clips, int], np.ndarray],
    progress: ProgressCallback,
) -> None:
    """Score videos from their clip features and write the scores artifact.

    networks      the last one is the final model; with `snapshots`, the scores of all are also written
    frame_scores  maps (networks, clips, number of frames) to float64 (networks, frames)

    Raises SourceError, naming the video, if it cannot be scored or its scores are not finite.
    """
    writer = ScoresWriter(out, snapshots=snapshots)
    for number, video in enumerate(videos, start=1):
        try:
            with video.open("clips") as artifact:
                scores = frame_scores(networks, read_clips(artifact), video.frames)
            if not np.isfinite(scores).all():
                raise SourceError("scores are not finite; check the video's clip features")
        except SourceError as error:
            raise SourceError(f"video {video.name}: {error}") from None
        writer.video(video.source, scores[-1], snapshots=scores.T if snapshots else None)
        progress(f"video {number} of {len(videos)}: {video.frames} frames")
    writer.close()


def _nearest_clip(frames: np.ndarray, start: np.ndarray, stop: np.ndarray) -> np.ndarray:
    """Return the index of the clip nearest to each of the uncovered `frames`, int64."""
    by_stop, by_start = np.argsort(stop, kind="stable"), np.argsort(start, kind="stable")
    stops, starts = stop[by_stop], start[by_start]
    end = stops[np.searchsorted(stops, frames, "right") - 1]
    begin = starts[np.minimum(np.searchsorted(starts, frames), len(starts) - 1)]
    # For a frame before all clips, the search wraps around to the last end, which is after the frame. For a frame after
    # all clips, it returns the last start, which is before the frame.
    after = (begin > frames) & ((end > frames) | (begin - frames < frames - end + 1))
    return np.where(after, by_start[np.searchsorted(starts, begin)], by_stop[np.searchsorted(stops, end)])
