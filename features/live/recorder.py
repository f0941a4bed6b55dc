"""A buffer of recent frames, from which the clip of an alarm is cut."""

from collections.abc import Iterator

import cv2
import numpy as np

from features.extract.frames.stored import decode_jpeg, encode_jpeg
from features.models.events import AnomalyEvent

PADDING_SECONDS = 2.0  # padding before and after an alarm
MAX_CLIP_SECONDS = 30.0  # a longer alarm is cut to the time around its peak
MAX_SIDE, JPEG_QUALITY = 640, 85  # longer side in pixels; JPEG quality


class ClipRecorder:
    """A buffer of recent frames, downscaled and JPEG-encoded.

    An alarm of hours needs no more memory than one of 30 s.
    """

    def __init__(self, fps: float) -> None:
        self._around, self._longest = round(PADDING_SECONDS * fps), round(MAX_CLIP_SECONDS * fps)
        self._files: dict[int, np.ndarray] = {}  # frame number -> JPEG

    def add(self, first: int, pictures: np.ndarray) -> None:
        """Append frames, uint8 (n, h, w, 3) RGB. `first` is the number of the first one."""
        for number, picture in enumerate(pictures, first):
            self._files[number] = encode_jpeg(_downscale(picture), JPEG_QUALITY)

    def forget(self, alarm: AnomalyEvent | None) -> None:
        """Drop the frames that neither the current alarm's clip nor a future one can include."""
        shown = self._clip_range(alarm) if alarm else range(0)
        # The peak may be still to come, and the clip starts half its length before the peak.
        recent = max(self._files, default=0) - self._longest // 2 - self._around
        self._files = {number: file for number, file in self._files.items() if number in shown or number >= recent}

    def clear(self) -> None:
        """Drop all frames, because the next ones do not continue them."""
        self._files.clear()

    def clip(self, alarm: AnomalyEvent) -> Iterator[np.ndarray]:
        """Return the buffered frames of an alarm's clip, each uint8 (h, w, 3) RGB."""
        shown = self._clip_range(alarm)
        end = alarm.last + self._around
        return (decode_jpeg(file) for number, file in self._files.items() if number in shown and number <= end)

    def _clip_range(self, alarm: AnomalyEvent) -> range:
        """Return the frame range of the longest clip allowed for an alarm; it always includes the peak."""
        first = max(alarm.first - self._around, alarm.peak - self._longest // 2)
        return range(first, first + self._longest)


def _downscale(picture: np.ndarray) -> np.ndarray:
    height, width = picture.shape[:2]
    scale = MAX_SIDE / max(height, width)
    if scale >= 1:
        return picture
    size = max(1, round(width * scale)), max(1, round(height * scale))
    return np.asarray(cv2.resize(picture, size, interpolation=cv2.INTER_AREA))
