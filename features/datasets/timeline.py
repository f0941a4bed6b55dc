"""The times of a video's frames, which turn labels in seconds into frame labels.

They come from the video's index. Planning must not decode a whole dataset, so it estimates those of a new video from
its header, and the survey converts the labels again. Such a video has no key until then, so no estimate reaches one.
"""

import math
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np

from features.datasets.base import Video
from features.errors import DatasetError, SourceError, StoreError
from features.utils.text.formatting import format_timestamp
from features.video.confirmation import make_provisional_index
from features.video.image_folders.image_rate import stated_rate
from features.video.index import VideoIndex, describe_defects
from features.video.raw_streams.advice import describe_assumed_rate
from features.video.reading import make_index, read_header, read_start
from features.video.sampling import exact_seconds
from features.video.scan import ScanCache

ROUNDING = 0.0005  # seconds: times are written to a millisecond at best
RATE_TOLERANCE = 0.01
RATE_OF_FRAMES = "remove that rate if the frame numbers are this video's, or else divide them by it and give seconds"
CORRECT_TIMES = "correct the times"
MAX_STATED_FRAMES = 10**7  # a header that claims more is not believed


class LostFrames(DatasetError, SourceError):
    """Labels reach beyond the end of a damaged video. That costs this video, and not the file of labels."""


class RateConflict(DatasetError):
    """Labels state another frame rate than their video has, so they are doubtful however they are read."""


@dataclass(frozen=True, eq=False)
class Timeline:
    """When the frames of a video are shown, including those that cannot be decoded.

    seconds  float64 (frames,), on a player's clock
    fps      mean frame rate
    timed    False for a folder of images without a stated rate, whose times are arbitrary
    defects  why the video ends early, or ""
    advice   what to do about a time outside the video
    """

    seconds: np.ndarray
    fps: float
    timed: bool = True
    defects: str = ""
    advice: str = CORRECT_TIMES

    @property
    def frames(self) -> int:
        """The video's length as labels count it, with the undecodable frames."""
        return len(self.seconds)

    def outside_error(self, problem: str, advice: str, start: float, end: float) -> DatasetError:
        """Return the error for a range that is not within the video. Only a valid one may lie in lost frames."""
        if self.defects and 0 <= start <= end:
            return LostFrames(f"{problem}; {self.defects}")
        return DatasetError(f"{problem}; {advice}")

    def frames_between(self, start: float, end: float, where: str, includes_end: bool = False) -> tuple[int, int]:
        """Return the half-open interval of the frames whose times are in a range, or else of the frame on screen.

        Raises DatasetError, which starts with `where`, if the range is empty or outside the video.
        """
        if end < start or (end == start and not includes_end):
            raise DatasetError(f"{where} does not end after its start; correct the times")
        duration = float(self.seconds[-1]) + 1 / self.fps
        # A player may round the duration up.
        if not (0 <= start < duration - ROUNDING and end <= math.ceil(duration - ROUNDING)):
            problem = f"{where} is outside the video, which ends at {format_timestamp(duration)}"
            raise self.outside_error(problem, self.advice, start, end)
        bounds = start - ROUNDING, end + (ROUNDING if includes_end else -ROUNDING)
        first, stop = np.searchsorted(self.seconds, bounds).tolist()
        return (first, stop) if first < stop else (max(first - 1, 0), max(first, 1))


class Timelines:
    """The timelines of a dataset's videos. The dataset sets these before it lists its videos:

    stores     the stores whose scan caches may have an index; they are only read
    planned    returns a run's own index of a path, or None; raises SourceError if the video is unusable
    estimates  whether a header may stand in for a missing index. If not, the video is decoded, once
    """

    def __init__(self, work: Path) -> None:
        self.work = work
        self.stores: Sequence[Path] = ()
        self.planned: Callable[[Path], VideoIndex | None] | None = None
        self.estimates = False
        self.used = False  # whether any labels depend on a timeline
        self.lost: dict[Path, str] = {}  # the videos for which `convert` has raised LostFrames, with its message

    def convert[T](self, path: Path, to_frames: Callable[[Timeline], T]) -> T:
        """Call `to_frames` with a video's timeline. Raises its DatasetError, or SourceError for an unusable video."""
        self.used = True
        index = self._known_index(path)
        if index is None and self.estimates:
            if estimate := _from_header(path):
                with suppress(DatasetError):  # a header may be wrong, so it never rejects labels
                    return to_frames(estimate)
            index = make_provisional_index(path, self.work)
        timeline = _from_index(path, self._scans.with_start(path, index or self._decode(path)))
        try:
            return to_frames(timeline)
        except LostFrames as error:
            self.lost[path] = str(error)
            raise

    def delay(self, path: Path) -> float:
        """Return the seconds that pass in a player before a video's first frame. At most that frame is decoded."""
        delay = 0.0
        with suppress(SourceError):  # the run reports it
            if path.is_file():
                index = self._known_index(path)
                delay = self._scans.with_start(path, index).delay if index else read_start(path).delay
        self.used = self.used or delay > 0
        return delay

    def check_rates(self, stated: Iterable[tuple[str, float, Video]], advice: str) -> None:
        """Raise RateConflict if a video's constant rate contradicts one of these (source, stated rate, video)."""
        for where, rate, video in stated:
            with suppress(SourceError):  # the run reports it
                if rate > 0 and _is_timed(video.path):
                    # A header has no more than an estimate, so a new video is checked by the survey.
                    index = self._known_index(video.path) or (None if self.estimates else self._decode(video.path))
                    if index and index.rate and abs(rate - index.fps) > RATE_TOLERANCE * index.fps:
                        raise RateConflict(f"{where} states {rate:g} fps, but {video.id} has {index.fps:.4g}; {advice}")

    @cached_property
    def _scans(self) -> ScanCache:
        return ScanCache(self.work / "sources", [store / "sources" for store in self.stores], as_stored=True)

    def _known_index(self, path: Path) -> VideoIndex | None:
        if self.planned and (index := self.planned(path)):
            return index
        if not self._scans.digest(path):  # looking for its index would hash it
            return None
        if problem := self._scans.problem(path):
            raise SourceError(problem)
        return self._scans.index(path)

    def _decode(self, path: Path) -> VideoIndex:
        index = make_index(path)
        with suppress(StoreError):  # a read-only work folder only means repeating this next time
            self._scans.add(path, index)
        return index


def _is_timed(path: Path) -> bool:
    return path.is_file() or stated_rate(path) is not None


def _from_header(path: Path) -> Timeline | None:
    header = read_header(path)
    if not (0 < header.frames <= MAX_STATED_FRAMES and header.fps > 0):
        return None
    return Timeline(np.arange(header.frames) / header.fps, header.fps, _is_timed(path))


def _from_index(path: Path, index: VideoIndex) -> Timeline:
    seconds = np.interp(np.arange(index.original_length), index.whole, exact_seconds(index))
    if index.problem and (intact := _from_header(path)):  # the labels may have been made before it was truncated
        lost = np.arange(1, intact.frames - len(seconds) + 1)
        seconds = np.concatenate([seconds, seconds[-1] + lost / index.fps])
    advice = describe_assumed_rate({path.name: path}) if index._is_rate_assumed else CORRECT_TIMES
    defects = index.problem and describe_defects(index)
    return Timeline(seconds + index.delay, index.fps, index.clock != "none", defects, advice)
