"""The index of a recording, whose cost must not grow with its nominal frames: UCF-Crime has 14 million."""

from fractions import Fraction
from functools import lru_cache

import numpy as np

from features.datasets.base import Recording
from features.video.index import VideoIndex

# Enough frames to recognise a standard or whole frame rate in timestamps that are rounded to microseconds.
RATE_FRAMES = 64
MAX_RATE_DENOMINATOR = 100_000


def build_index(digest: str, recording: Recording) -> VideoIndex:
    """Build the index of the recording with this digest. Its reader is `none`."""
    index = _plain_index(digest, recording)
    # Fill the cached properties that would otherwise pass over all timestamps.
    vars(index).update(rate=index_rate(recording), gaps=[], times=np.arange(recording.frames) / recording.fps)
    return index


def index_rate(recording: Recording) -> float:
    """Return the `VideoIndex.rate` of a recording. It is negative at 24 and 30 fps, and keys depend on that sign."""
    rate = _measure_rate(min(recording.frames, RATE_FRAMES), recording.fps)
    return rate if abs(rate) == recording.fps else _measure_rate(recording.frames, recording.fps)


def frame_time_base(recording: Recording) -> tuple[int, int]:
    """Return the seconds per frame, as (numerator, denominator)."""
    rate = Fraction(recording.fps).limit_denominator(MAX_RATE_DENOMINATOR)
    return rate.denominator, rate.numerator


@lru_cache(4096)
def _measure_rate(frames: int, fps: float) -> float:
    return _plain_index("", Recording(frames, 0, 0, fps)).rate


def _plain_index(digest: str, recording: Recording) -> VideoIndex:
    frames = recording.frames
    seconds = _timestamps(1 << int(frames).bit_length(), recording.fps)[:frames]
    return VideoIndex(digest, "none", frames, recording.height, recording.width, 0, seconds, (), clock="frame rate")


@lru_cache(32)
def _timestamps(frames: int, fps: float) -> tuple[float, ...]:
    """Return the seconds of each frame. Recordings share them, since a slice is much cheaper than new floats."""
    return tuple((np.arange(frames) / fps).tolist())
