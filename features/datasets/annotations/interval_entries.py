"""The entries of a JSON file of abnormal intervals, in frames or seconds."""

import math
import re
from collections.abc import Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from features.datasets.annotations.labels import IntervalLabels
from features.datasets.annotations.video_lists import check_frame_count
from features.datasets.discovery.videos import normalize_nfc
from features.datasets.seconds import MIN_FPS
from features.datasets.timeline import Timeline
from features.errors import DatasetError
from features.utils.readers.safe_read import reading
from features.utils.readers.text_files import read_json
from features.video.image_folders.image_rate import RATE_FILE, RETRAIN_ADVICE

SECONDS_HINT = 'add "unit": "seconds" and "fps" to the file (video files need no "fps")'
UNITS = {"frames": False, "frame": False, "seconds": True, "second": True, "sec": True, "s": True}
_INTERVALS_KEYS = {"first_frame", "last_included", "fps", "videos", "frames", "abnormal"}
INTERVALS_SCHEMA = (
    '{"first_frame": 0 or 1, "last_included": true or false, "videos": {ID: {"frames": N, "abnormal": [[A, B]]}}}'
)


@dataclass(frozen=True)
class IntervalEntry:
    """The intervals of one video.

    settings  its keys, and those of the file
    fps       the stated rate, or 0. It does not change frame numbers
    delay     the time of the first frame on a player's clock, from which that rate counts
    """

    path: Path
    name: str
    settings: Mapping[str, Any]
    in_seconds: bool
    fps: float
    delay: float = 0.0

    @property
    def needs_video(self) -> bool:
        """Whether the frame count or the timestamps must come from the video."""
        return "frames" not in self.settings or (self.in_seconds and not self.fps)

    def labels(self, timeline: Timeline | None = None) -> IntervalLabels:
        """Convert the intervals to frames. Raises DatasetError for an invalid one, or one outside the video."""
        where = f"{self.path}: {self.name}"
        with _reading(self.path):
            stated = self.settings.get("frames", timeline.frames) if timeline else self.settings["frames"]
            frames, runs = check_frame_count(_as_number(stated), where), []
            for first, last in self.settings["abnormal"]:
                if self.in_seconds:
                    runs.append(self._from_seconds(float(first), float(last), frames, timeline, where))
                else:
                    runs.append(self._from_frames(first, last, frames, where))
                if not 0 <= runs[-1][0] < runs[-1][1] <= frames:
                    advice = 'correct or remove "fps" and "frames"' if self.in_seconds else "check the frame numbering"
                    problem = f"{where}: [{first}, {last}] is outside its {frames} frames"
                    if timeline and "frames" not in self.settings:
                        raise timeline.outside_error(problem, advice, *runs[-1])
                    raise DatasetError(f"{problem}; {advice}")
            return IntervalLabels(frames, runs)

    def _from_seconds(
        self, first: float, last: float, frames: int, timeline: Timeline | None, where: str
    ) -> tuple[int, int]:
        included = _parse_bool(self.settings.get("last_included", False), where)
        if self.fps:
            # Use the frame on screen at each time. An interval may end with the video, after its last frame.
            begin, end = (math.floor((time - self.delay) * self.fps + 1e-6) for time in (first, last))
            stop = frames if end == frames else end + included
            starts_early = 0 <= first < min(last, self.delay)  # a player shows the first frame until then
            return (0, max(stop, 1)) if starts_early else (begin, stop)
        if timeline is None or not timeline.timed:
            advice = 'add "fps": 25 to the file, with its true rate'
            if timeline:
                advice += f", or write that into {RATE_FILE} in or above the folder of images, {RETRAIN_ADVICE}"
            raise DatasetError(f"{where}: intervals in seconds need a frame rate; {advice}")
        return timeline.frames_between(first, last, f"{where}: [{first:g}, {last:g}]", included)

    def _from_frames(self, first: Any, last: Any, frames: int, where: str) -> tuple[int, int]:
        begin, end = (_parse_frame(frame, where) for frame in (first, last))
        if "." in f"{last}" and end * MIN_FPS <= frames:
            raise DatasetError(f"{where}: [{first}, {last}] may be frames or seconds; use integers, or {SECONDS_HINT}")
        origin = int(self.settings["first_frame"])
        return begin - origin, end - origin + _parse_bool(self.settings["last_included"], where)


def read_entries(path: Path, notes: list[str] | None = None) -> dict[str, IntervalEntry]:
    """Read video name -> entry from a file (name case-insensitive); empty if it is missing.

    Keys that are not read are named in `notes`. Raises DatasetError if the file is invalid.
    """
    if not path.is_file():
        others = [other for other in path.parent.glob("*.*") if other.name.lower() == path.name and other.is_file()]
        return read_entries(others[0], notes) if others else {}
    with _reading(path):
        content = read_json(path)
        shared = {key: value for key, value in content.items() if key not in ("frames", "abnormal")}
        entries = {normalize_nfc(name): _entry(path, name, shared | own) for name, own in content["videos"].items()}
        if not entries or any(entry.settings["abnormal"] and not entry.in_seconds for entry in entries.values()):
            _parse_frame(content["first_frame"], f"{path}: first_frame")
            _parse_bool(content["last_included"], f"{path}: last_included")
        keys = {key for entry in (content, *content["videos"].values()) for key in entry if "unit" not in key.lower()}
        if notes is not None and (unused := sorted(keys - _INTERVALS_KEYS)):
            notes.append(f"entries of {path.name} that are ignored: {', '.join(map(repr, unused))}")
        return entries


def _reading(path: Path) -> AbstractContextManager[None]:
    advice = f"expected {INTERVALS_SCHEMA}; for times, {SECONDS_HINT}"
    return reading(path, "JSON file of intervals", DatasetError, advice)


def _entry(path: Path, name: str, settings: Mapping[str, Any]) -> IntervalEntry:
    unit = next((str(value).lower() for key, value in settings.items() if "unit" in key.lower()), "frames")
    if not settings["abnormal"]:  # a normal video needs no unit or rate
        return IntervalEntry(path, name, settings, False, 0.0)
    if unit not in UNITS:
        raise DatasetError(f'{path}: {name}: "unit" is {unit!r}; expected "frames" or "seconds"')
    if not UNITS[unit]:  # the rate only serves a check, so any value is accepted
        number = re.fullmatch(r"\s*[0-9]+\.?[0-9]*\s*", str(settings.get("fps")))
        return IntervalEntry(path, name, settings, False, float(number[0]) if number else 0.0)
    rate = float(settings.get("fps") or 0)
    if not 0 <= rate < math.inf:
        raise DatasetError(f'{path}: {name}: "fps" is {rate:g}; correct or remove it')
    return IntervalEntry(path, name, settings, True, rate)


def _as_number(value: Any) -> Any:
    """Convert a quoted number to a float; leave any other value unchanged."""
    return float(value) if isinstance(value, str) and re.fullmatch(r"\s*[0-9]{1,18}(\.0*)?\s*", value) else value


def _parse_frame(value: Any, where: str) -> int:
    """Parse a frame number. Raises DatasetError for a fraction, which is probably a time."""
    number = float(value)
    if not number.is_integer():
        raise DatasetError(f"{where}: {value} is not a frame number; if it is a time, {SECONDS_HINT}")
    return int(number)


def _parse_bool(value: Any, where: str) -> bool:
    """Parse a boolean, also from a string or number. Raises DatasetError for anything else."""
    spellings = {"true": True, "1": True, "false": False, "0": False}
    if str(value).lower() not in spellings:
        raise DatasetError(f"{where} is {value!r}; expected true or false")
    return spellings[str(value).lower()]
