"""Timestamps in bursts, which tell when the frames arrived from a network, and not when they were captured."""

from collections import deque
from dataclasses import dataclass
from math import inf
from pathlib import Path

from features.video.rate import GAP_SECONDS
from features.video.raw_streams.advice import ffmpeg_argument, restamp_command

# A camera that averages at most `MAX_MEAN_FPS` does not capture most of its frames within `BURST_SECONDS` of the last.
BURST_SECONDS = 0.004
MAX_MEAN_FPS = 120
# The catch-up after a network hiccup fills only one stretch, so bursts count once they fill several in a row.
STRETCH_SECONDS = 1.0
LASTING_STRETCHES = 3


@dataclass
class Intervals:
    """The number of some frame intervals, how many of them are under `BURST_SECONDS`, and their sum."""

    count: int = 0
    short: int = 0
    seconds: float = 0.0

    def add(self, seconds: float) -> None:
        """Count another interval."""
        self.count += 1
        self.short += seconds < BURST_SECONDS
        self.seconds += seconds

    @property
    def fps(self) -> float:
        """The mean frame rate."""
        return self.count / self.seconds if self.seconds else inf

    @property
    def are_bursts(self) -> bool:
        """Whether most intervals are too short for the mean rate."""
        return 2 * self.short > self.count and self.fps <= MAX_MEAN_FPS


class BurstDetector:
    """Follows the frame intervals of a video or a stream.

    total      all intervals so far, without recording gaps
    in_bursts  whether lasting bursts have begun, and have not yet been followed by as long a time without any
    """

    def __init__(self) -> None:
        self.total = Intervals()
        self.in_bursts = False
        self._current = Intervals()
        self._stretches: deque[Intervals] = deque(maxlen=LASTING_STRETCHES)

    def add(self, seconds: float) -> None:
        """Count the next interval. A stretch never ends within a burst, which belongs to the pause before it."""
        if seconds > GAP_SECONDS:
            return
        if seconds >= BURST_SECONDS and self._current.seconds >= STRETCH_SECONDS:
            self._end_stretch()
        self._current.add(seconds)
        self.total.add(seconds)

    @property
    def fps(self) -> float:
        """The recent frame rate. The oldest stretch is left out, since it may lack the pause before its first burst."""
        recent = list(self._stretches)[1:] or [self.total]
        return Intervals(count=sum(each.count for each in recent), seconds=sum(each.seconds for each in recent)).fps

    def _end_stretch(self) -> None:
        self._stretches.append(self._current)
        self._current = Intervals()
        if sum(each.are_bursts != self.in_bursts for each in self._stretches) == LASTING_STRETCHES:
            self.in_bursts = not self.in_bursts


def describe_bursts(source: object, remedy: str) -> str:
    """Return why a source is rejected."""
    return f"{source}: its frames are stamped in bursts, so their speeds are unknown; {remedy}"


def file_remedy(file: Path, fps: float) -> str:
    """Return how to space a file's frames evenly. The copy keeps the start time of its name or its header."""
    source, copy = map(ffmpeg_argument, (file, file.with_stem(f"{file.stem}-even")))
    command = f"ffmpeg -i {source} -map_metadata 0 -c copy -bsf:v setts=ts=N/{fps:.4g}/TB {copy}"
    return f"replace it, under the same name, with a copy at its mean rate: {command}"


def stream_remedy(fps: float) -> str:
    """Return how to space a stream's frames evenly."""
    command = restamp_command(fps)
    restamp = f"restamp it at its true rate, such as {fps:.4g}, and add your other options"
    return f"keep the camera's own timestamps, or {restamp}: {command}"
