"""The progress, remaining time and latest values of a training job, for its log and for `features run`."""

import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.models.history import format_values
from features.pipeline.jobs.job_logging import LOGGER
from features.utils.text.formatting import format_rough_duration

# Earlier estimates are dominated by warm-up, and shorter trainings need none.
FIRST_ESTIMATE_SECONDS = 5.0
LOG_SECONDS = 60.0
STEPS = 10_000  # resolution of the progress file
MAX_VALUES = 4  # beside the progress bar
WRITES_PER_SECOND = 10  # of values. Several calls may follow each other at the end of a long epoch


class TrainingProgress:
    """A listener for `report_fraction`. The speed is measured from the first report, so resuming does not inflate it.

    file  the job's progress file, or None if progress was not requested
    """

    def __init__(self, label: str, file: Path | None) -> None:
        self._label, self._file = label, file and file.absolute()  # the user's code may change the folder
        self._first: tuple[float, float] | None = None
        self._next_write = self._next_log = 0.0
        self._estimate, self._values = "", dict[str, Any]()
        self._second, self._writes = 0, 0

    def show(self, values: Mapping[str, Any]) -> None:
        """Show the latest values. Those of other names stay, so that a validation result is not gone at once."""
        self._values |= values
        second = int(time.monotonic())
        self._second, self._writes = second, self._writes + 1 if second == self._second else 1
        if self._writes <= WRITES_PER_SECOND:
            self._write_text()

    def _write_text(self) -> None:
        if self._file is not None:
            values = format_values(dict(list(self._values.items())[:MAX_VALUES]))
            text = f"{self._estimate or self._label}: {values}" if values else self._estimate
            _estimate_file(self._file).write_text(text, encoding="utf-8", errors="replace")

    def __call__(self, fraction: float) -> None:
        """Record the finished fraction, and report it if that is due."""
        now = time.monotonic()
        start, resumed_at = self._first = self._first or (now, fraction)
        if now < self._next_write:
            return
        self._next_write, estimate = now + 1, ""
        if now - start >= FIRST_ESTIMATE_SECONDS and resumed_at < fraction < 1:
            left = (1 - fraction) * (now - start) / (fraction - resumed_at)
            estimate = f"{self._label} {int(100 * fraction)} %, about {format_rough_duration(left)} left"
        if self._file is not None:
            self._file.write_text(f"{int(fraction * STEPS)} {STEPS}", encoding="ascii")
        self._estimate = estimate
        self._write_text()
        if estimate and now >= self._next_log:
            self._next_log = now + LOG_SECONDS
            LOGGER.info("%s", estimate)


def read_estimate(progress_file: Path) -> str:
    """Return a training job's latest line, such as `rtfm 12 %, about 14 hours left: step 1800, loss 0.4`, or ""."""
    try:
        return _estimate_file(progress_file).read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return ""


def _estimate_file(progress_file: Path) -> Path:
    return progress_file.with_name(f"{progress_file.name}.left")
