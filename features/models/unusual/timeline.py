"""Timelines: consecutive recordings of one camera, which are scored as if they were one video."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from itertools import accumulate

import numpy as np

from features.models.base import Features
from features.models.unusual.blocks import Block, read_blocks
from features.video.rate import snap_rate

MAX_GAP_SECONDS = 2.0  # start times in file names are rounded to seconds
MAX_RATE_DIFFERENCE = 0.05


@dataclass(frozen=True)
class Timeline:
    """Videos that follow each other without a gap. Frames are counted from the start of the first."""

    videos: Sequence[Features]

    @cached_property
    def offsets(self) -> list[int]:
        """The first frame of each video, followed by the number of all frames."""
        return list(accumulate((video.frames for video in self.videos), initial=0))

    @cached_property
    def start_times(self) -> list[float]:
        """The time at which each video starts, followed by the duration of all, in seconds."""
        return list(accumulate(map(duration, self.videos), initial=0.0))

    @property
    def frames(self) -> int:
        """The number of frames."""
        return self.offsets[-1]

    def around(self, start: int, stop: int, before: float, after: float) -> tuple[int, int]:
        """Widen a range of frames by some seconds on each side, as far as the timeline reaches."""
        rate = round(snap_rate(self.videos[self.rows(start, stop).start].rate), 2)
        return max(0, start - round(before * rate)), min(self.frames, stop + round(after * rate))

    def rows(self, start: int, stop: int) -> range:
        """Return the indices of the videos that hold the frames from `start` to `stop` - 1."""
        first = min(bisect_right(self.offsets, start), len(self.videos)) - 1
        return range(first, max(first + 1, bisect_left(self.offsets, stop)))

    def blocks(self, kinds: Collection[str], start: int, stop: int) -> Iterator[Block]:
        """Yield the features `kinds` of the frames from `start` to `stop` - 1."""
        for row in self.rows(start, stop):
            video, offset = self.videos[row], self.offsets[row]
            skipped = max(0, start - offset)
            time = self.start_times[row] + (float(np.ptp(video._footage_seconds[: skipped + 1])) if skipped else 0.0)
            yield from read_blocks(video, kinds, slice(skipped, stop - offset), offset + skipped, time)


def duration(video: Features) -> float:
    """Return the length of a video in seconds, without recording gaps."""
    return video.frames / video.rate


def find_timelines(videos: Sequence[Features], similarity: Callable[[Features, Features], float]) -> list[Timeline]:
    """Join the videos that start when another one ends. A video without a start time is a timeline of its own.

    A recorder with several cameras starts their files at the same times. Then `similarity` of their views, which is
    negative for different cameras, decides. The order of the result depends only on the videos' contents and times.
    """
    dated = sorted((video for video in videos if video.began), key=lambda video: (_start(video), video.source))
    starts = [_start(video) for video in dated]
    chains: list[list[Features]] = []
    unfinished: list[list[Features]] = []
    for video, start in zip(dated, starts, strict=True):
        unfinished = [chain for chain in unfinished if _end(chain[-1]) >= start - MAX_GAP_SECONDS]
        candidates = [chain for chain in unfinished if _continues(chain[-1], video)]
        rivals = bisect_right(starts, start + MAX_GAP_SECONDS) - bisect_left(starts, start - MAX_GAP_SECONDS) - 1
        if candidates and (rivals or len(candidates) > 1):
            similarities = [similarity(chain[-1], video) for chain in candidates]
            candidates = [candidates[similarities.index(max(similarities))]] if max(similarities) >= 0 else []
        if candidates:
            candidates[0].append(video)
        else:
            chains.append([video])
            unfinished.append(chains[-1])
    chains += [[video] for video in videos if not video.began]
    return [Timeline(chain) for chain in sorted(chains, key=lambda chain: chain[0].source)]


def _continues(earlier: Features, later: Features) -> bool:
    """Return whether a video could be the next file of the recording that `earlier` is part of."""
    return (
        abs(_start(later) - _end(earlier)) <= min(MAX_GAP_SECONDS, duration(earlier) / 2)
        and (earlier.camera, earlier.height, earlier.width) == (later.camera, later.height, later.width)
        and abs(later.rate / earlier.rate - 1) <= MAX_RATE_DIFFERENCE
    )


def _start(video: Features) -> float:
    """Return the start time in seconds, independent of the machine's time zone."""
    return (datetime.fromisoformat(video.began).replace(tzinfo=None) - datetime.min).total_seconds()


def _end(video: Features) -> float:
    return _start(video) + duration(video) + video._unrecorded_seconds
