"""Cutting a long video between batches of clips, and the statistics of the joined clips."""

from collections.abc import Sequence
from math import gcd

import numpy as np

from features.extract.clips.preprocessing.clip_indices import ClipIndices
from features.extract.clips.table import FEATURES, START, STOP, VALID
from features.extract.clips.value_statistics import ClipStatistics
from features.extract.cuts import Cuts
from features.store.artifact import Artifact

READ_CLIPS = 256  # clips in memory at a time


def clip_cuts(clips: ClipIndices, crops: int, batch: int) -> Cuts:
    """Allow cuts only at clips that start a batch of `batch` crops, so that every batch keeps its composition."""
    first, last = clips.picks[clips.windows.start], clips.picks[clips.windows.stop - 1]
    period = batch // gcd(batch, crops)
    candidates = np.arange(period, len(clips), period)
    # Resampling to a higher frame rate can start several clips at the same frame.
    starts = first[candidates[first[candidates] > first[candidates - 1]]]
    overlap = int((last - first).max())
    return Cuts(after=overlap, starts=starts, untrimmed=(FEATURES, START, STOP, VALID), frame_indices=(START, STOP))


def joined_statistics(segments: Sequence[Artifact], clips: int) -> ClipStatistics:
    """Compute the statistics of `clips` clips one at a time, as the extractor does, so that sums round identically."""
    stats = ClipStatistics()
    steps = sum(len(segment[FEATURES]) for segment in segments) // clips
    for segment in segments:
        features = segment[FEATURES]
        for start in range(0, len(features), READ_CLIPS * steps):
            for clip in features[start : start + READ_CLIPS * steps].reshape(-1, steps, *features.shape[1:]):
                stats.add(clip)
    return stats
