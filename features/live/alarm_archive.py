"""The folder with the pictures and clips of alarms. It never grows beyond its size: the oldest alarms go first."""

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

# The last pictures of a running source, from which the clip of an alarm is made.

AROUND_SECONDS = 2.0  # before and after an alarm
LONGEST_SECONDS = 30.0  # of a clip; of a longer alarm it shows the time around the peak
SIDE, QUALITY = 640, 85  # pixels of the longer side, and of JPEG


class Recorder:
    """Keeps pictures small and encoded. So an alarm of hours takes as much memory as one of half a minute."""

    def __init__(self, fps: float) -> None:
        self._around, self._longest = round(AROUND_SECONDS * fps), round(LONGEST_SECONDS * fps)
        self._files: dict[int, np.ndarray] = {}  # number of a frame -> JPEG

    def add(self, first: int, pictures: np.ndarray) -> None:
        """Take the next pictures, uint8 (n, h, w, 3) RGB. `first` is the number of the first of them."""
        for number, picture in enumerate(pictures, first):
            self._files[number] = encode_jpeg(_small(picture), QUALITY)

    def forget(self, alarm: Moment | None) -> None:
        """Drop what no clip will show, neither that of the alarm in progress nor that of one to come."""
        shown = self._shown(alarm) if alarm else range(0)
        # The peak may still come. Then the clip begins half its length before.
        recent = max(self._files, default=0) - self._longest // 2 - self._around
        self._files = {number: file for number, file in self._files.items() if number in shown or number >= recent}

    def clear(self) -> None:
        """Forget all: what comes next does not follow what was."""
        self._files.clear()

    def clip(self, alarm: Moment) -> Iterator[np.ndarray]:
        """The pictures uint8 (h, w, 3) RGB of an alarm, as far as there are any."""
        shown = self._shown(alarm)
        end = alarm.last + self._around
        return (decode_jpeg(file) for number, file in self._files.items() if number in shown and number <= end)

    def _shown(self, alarm: Moment) -> range:
        first = max(alarm.first - self._around, alarm.peak - self._longest // 2)
        return range(first, first + self._longest)


def _small(picture: np.ndarray) -> np.ndarray:
    height, width = picture.shape[:2]
    scale = SIDE / max(height, width)
    if scale >= 1:
        return picture
    size = max(1, round(width * scale)), max(1, round(height * scale))
    return np.asarray(cv2.resize(picture, size, interpolation=cv2.INTER_AREA))


# Only such files are ever deleted: the time, the number of the alarm, and the type.
_OWN = re.compile(r"(\d{8}-\d{6})-(\d+)\.(?:jpg|mp4|json)", re.ASCII)


@dataclass(frozen=True)
class AlarmFolder:
    """Writes files into a folder.

    most   bytes that the files of all alarms may take
    tell   is called with one line if a file cannot be written. The alarm matters more than its picture
    """

    path: Path
    most: float
    tell: Callable[[str], None]

    def name(self, alarm: int) -> str:
        """The beginning of the names of an alarm's files: the time, and its number."""
        return f"{datetime.now():%Y%m%d-%H%M%S}-{alarm}"

    def picture(self, name: str, picture: np.ndarray) -> str | None:
        """Write a picture uint8 (h, w, 3) RGB, or replace it. Returns its path; None if that fails."""

        def write(path: Path) -> None:
            with written(path) as partial:
                Image.fromarray(picture).save(partial, "JPEG")

        return self._write(name, ".jpg", write)

    def clip(self, name: str, pictures: Iterable[np.ndarray], fps: float) -> str | None:
        """Write pictures uint8 (h, w, 3) RGB as a film. Returns its path; None if that fails."""
        return self._write(name, ".mp4", lambda path: write_clip(path, pictures, fps))

    def note(self, name: str, found: Mapping[str, Any]) -> str | None:
        """Write what `features normal` must know of an alarm, or replace it. Returns its path; None if that fails."""
        return self._write(name, ".json", lambda path: write_text(path, json.dumps(found)))

    def _write(self, name: str, suffix: str, write: Callable[[Path], None]) -> str | None:
        path = self.path / f"{name}{suffix}"
        try:
            write(path)
        except (OSError, FeaturesError) as error:
            self.tell(str(error) if isinstance(error, FeaturesError) else f"{path}: {error_text(error)}")
            return None
        self._tidy(name)
        return str(path)

    def _tidy(self, newest: str) -> None:
        """Delete the files of the oldest alarms until the rest is small enough. Those of the newest one stay."""
        alarms: dict[tuple[str, int], dict[Path, int]] = defaultdict(dict)
        for file in self.path.iterdir():
            if found := _OWN.fullmatch(file.name):
                with suppress(OSError):  # another watcher was faster
                    alarms[found[1], int(found[2])][file] = file.lstat().st_size
        left = sum(sum(files.values()) for files in alarms.values())
        for files in (alarms[alarm] for alarm in sorted(alarms)):
            if left <= self.most:
                return
            for file in files:
                if file.stem != newest:
                    with suppress(OSError):
                        file.unlink()
                        left -= files[file]
