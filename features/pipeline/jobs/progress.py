"""Progress reporting for a batch: frames done, rate and time left."""

import sys
import threading
import time
from collections.abc import Mapping
from pathlib import Path

from features.pipeline.jobs.job_logging import LOGGER


class BatchProgress:
    """Thread-safe progress reporting for a batch: every second in place on a terminal, and once a minute in logs.

    frames  video -> frame count, or 0 if unknown, in which case the mean of the started videos is assumed
    file    receives the finished and total frame counts every second
    """

    def __init__(self, frames: Mapping[str, int], every: float = 60.0, file: Path | None = None) -> None:
        self._left = dict(frames)
        self._done: dict[str, int] = {}
        # Whether a line overwrites the previous one -> seconds between lines.
        self._every = {False: every, True: 1.0} if sys.stderr.isatty() else {False: every}
        self._file, self._last_written = file, 0.0
        self._start = time.monotonic()
        self._lock = threading.Lock()
        self._last_logged = dict.fromkeys(self._every, self._start)

    def count(self, video: str, frames: int, done: int) -> None:
        """Record how many frames of a video are done, and report progress if it is due. A retry restarts at 0."""
        with self._lock:
            self._record_progress(video, frames, done)

    def _record_progress(self, video: str, frames: int, done: int) -> None:
        """Record that `done` of a video's `frames` are finished, and update the progress file and log when due."""
        self._done[video] = min(done, frames)
        self._left[video] = frames - self._done[video]
        if not self._left[video]:
            del self._left[video]
        now = time.monotonic()
        if self._file is not None and now - self._last_written >= 1:
            self._last_written = now
            finished = sum(self._done.values())
            self._file.write_text(f"{finished} {finished + self._remaining_frames()}", encoding="ascii")
        for renewed, every in self._every.items():
            if now - self._last_logged[renewed] >= every:
                self._last_logged[renewed] = now
                LOGGER.info("%s", self.line(now - self._start), extra={"renewed": renewed})

    def end(self, video: str) -> None:
        """Mark a video as finished: computed, reused or failed."""
        with self._lock:
            self._left.pop(video, None)

    def line(self, seconds: float) -> str:
        """Format a progress line, such as `1200 of 5000 frames, 83.1/s, 46 s left`."""
        done = sum(self._done.values())
        left = self._remaining_frames()
        rate = done / seconds if seconds > 0 else 0.0
        return f"{done} of {done + left} frames, {rate:.1f}/s" + (f", {left / rate:.0f} s left" if rate else "")

    def _remaining_frames(self) -> int:
        """Estimate the remaining frames, using the mean of the started videos for those of unknown length."""
        unknown = sum(not frames for frames in self._left.values())
        started = sum(self._done.values()) + sum(self._left.get(video, 0) for video in self._done)
        return sum(self._left.values()) + round(unknown * started / max(1, len(self._done)))
