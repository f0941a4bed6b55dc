"""The folder of alarm images and clips. It has a size limit; the oldest alarms are deleted first."""

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any

import cv2
import numpy as np
from PIL import Image

from features.errors import FeaturesError
from features.extract.frames.stored import decode_jpeg, encode_jpeg
from features.models.events import Moment
from features.report.view import write_clip
from features.utils.atomic import write_text, written
from features.utils.safe_read import error_text

AROUND_SECONDS = 2.0  # padding before and after an alarm
LONGEST_SECONDS = 30.0  # a longer alarm is cut to the time around its peak
SIDE, QUALITY = 640, 85  # longer side in pixels; JPEG quality


class Recorder:
    """A buffer of recent frames, downscaled and JPEG-encoded.

    An alarm of hours needs no more memory than one of 30 s.
    """

    def __init__(self, fps: float) -> None:
        self._around, self._longest = round(AROUND_SECONDS * fps), round(LONGEST_SECONDS * fps)
        self._files: dict[int, np.ndarray] = {}  # frame number -> JPEG

    def add(self, first: int, pictures: np.ndarray) -> None:
        """Append frames, uint8 (n, h, w, 3) RGB. `first` is the number of the first one."""
        for number, picture in enumerate(pictures, first):
            self._files[number] = encode_jpeg(_downscale(picture), QUALITY)

    def forget(self, alarm: Moment | None) -> None:
        """Drop the frames that neither the current alarm's clip nor a future one can include."""
        shown = self._clip_range(alarm) if alarm else range(0)
        # The peak may be still to come, and the clip starts half its length before the peak.
        recent = max(self._files, default=0) - self._longest // 2 - self._around
        self._files = {number: file for number, file in self._files.items() if number in shown or number >= recent}

    def clear(self) -> None:
        """Drop all frames, because the next ones do not continue them."""
        self._files.clear()

    def clip(self, alarm: Moment) -> Iterator[np.ndarray]:
        """Return the buffered frames of an alarm's clip, each uint8 (h, w, 3) RGB."""
        shown = self._clip_range(alarm)
        end = alarm.last + self._around
        return (decode_jpeg(file) for number, file in self._files.items() if number in shown and number <= end)

    def _clip_range(self, alarm: Moment) -> range:
        first = max(alarm.first - self._around, alarm.peak - self._longest // 2)
        return range(first, first + self._longest)


def _downscale(picture: np.ndarray) -> np.ndarray:
    height, width = picture.shape[:2]
    scale = SIDE / max(height, width)
    if scale >= 1:
        return picture
    size = max(1, round(width * scale)), max(1, round(height * scale))
    return np.asarray(cv2.resize(picture, size, interpolation=cv2.INTER_AREA))


# Only files with such names are ever deleted: timestamp, alarm number and extension.
_ALARM_FILE = re.compile(r"(\d{8}-\d{6})-(\d+)\.(?:jpg|mp4|json)", re.ASCII)


@dataclass(frozen=True)
class AlarmFolder:
    """A folder of alarm files with a size limit.

    most   maximum total size of all alarm files, in bytes
    tell   called with a message if a file cannot be written; the alarm itself is still reported
    """

    path: Path
    most: float
    tell: Callable[[str], None]

    def name(self, alarm: int) -> str:
        """Return the file stem of an alarm: the current time and its number."""
        return f"{datetime.now():%Y%m%d-%H%M%S}-{alarm}"

    def picture(self, name: str, picture: np.ndarray) -> str | None:
        """Write or replace an image, uint8 (h, w, 3) RGB. Return its path, or None on failure."""

        def write(path: Path) -> None:
            with written(path) as partial:
                Image.fromarray(picture).save(partial, "JPEG")

        return self._write(name, ".jpg", write)

    def clip(self, name: str, pictures: Iterable[np.ndarray], fps: float) -> str | None:
        """Write frames, each uint8 (h, w, 3) RGB, as a video. Return its path, or None on failure."""
        return self._write(name, ".mp4", lambda path: write_clip(path, pictures, fps))

    def note(self, name: str, found: Mapping[str, Any]) -> str | None:
        """Write or replace the JSON sidecar that `features normal` reads. Return its path, or None on failure."""
        return self._write(name, ".json", lambda path: write_text(path, json.dumps(found)))

    def _write(self, name: str, suffix: str, write: Callable[[Path], None]) -> str | None:
        path = self.path / f"{name}{suffix}"
        try:
            write(path)
        except (OSError, FeaturesError) as error:
            self.tell(str(error) if isinstance(error, FeaturesError) else f"{path}: {error_text(error)}")
            return None
        self._prune(name)
        return str(path)

    def _prune(self, newest: str) -> None:
        """Delete the oldest alarms until the folder is within its limit. The newest alarm is always kept."""
        alarms: dict[tuple[str, int], dict[Path, int]] = defaultdict(dict)
        for file in self.path.iterdir():
            if match := _ALARM_FILE.fullmatch(file.name):
                with suppress(OSError):  # another process deleted it first
                    alarms[match[1], int(match[2])][file] = file.lstat().st_size
        total = sum(sum(files.values()) for files in alarms.values())
        for files in (alarms[alarm] for alarm in sorted(alarms)):
            if total <= self.most:
                return
            for file in files:
                if file.stem != newest:
                    with suppress(OSError):
                        file.unlink()
                        total -= files[file]
