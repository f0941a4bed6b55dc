"""Passes the warnings of jobs, whose output goes to log files, to the terminal of `features run`.

All jobs of a run append to one file in its progress folder, so the command polls one file instead of thousands of logs.
"""

import json
import logging
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from features.extract.clips.networks.warnings import CROP_ADVICE, RANDOM_WEIGHTS_WARNING
from features.pipeline.jobs.job_logging import LOGGER
from features.utils.text.formatting import printable

FILE_NAME = "warnings.jsonl"
PRINTED_PLAN = "plan.txt"  # beside the progress folder


class _WarningHandler(logging.Handler):
    """Appends each distinct warning as a JSON line: [whether it may be in the run's summary, message]."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self._file, self._seen = file, set[str]()

    def emit(self, record: logging.LogRecord) -> None:
        """Append a new warning. A single small write in append mode does not interleave with those of other jobs."""
        if record.levelno == logging.WARNING and (message := record.getMessage()) not in self._seen:
            self._seen.add(message)
            # The steps use the package's logger for what happened to a video. A full disk must not hide that outcome.
            with suppress(OSError), self._file.open("ab", buffering=0) as file:
                file.write(json.dumps([record.name == LOGGER.name, message]).encode() + b"\n")


@contextmanager
def forwarding_warnings(folder: Path) -> Iterator[None]:
    """Send a job's warnings to the progress folder, which exists only if a command follows the run."""
    handler = _WarningHandler(folder / FILE_NAME) if folder.is_dir() else logging.NullHandler()
    LOGGER.addHandler(handler)
    try:
        yield
    finally:
        LOGGER.removeHandler(handler)


def record_plan(plan_folder: Path, text: str) -> None:
    """Keep the plan that a command has printed, so that no warning repeats its advice."""
    (plan_folder / PRINTED_PLAN).write_text(text, encoding="utf-8", errors="replace")


class WarningPrinter:
    """Prints each distinct warning of a run's jobs once."""

    def __init__(self, folder: Path) -> None:
        self._file, self._offset = folder / FILE_NAME, 0
        self._seen: set[str] = set()
        self._deferred: list[str] = []
        self._expected: tuple[str, ...] = ()
        plan = folder.parent / PRINTED_PLAN
        self._advised_crop = plan.exists() and CROP_ADVICE in plan.read_text(encoding="utf-8")

    def expect_random_weights(self) -> None:
        """Leave out the warning on random weights. The demo has them on purpose, and its last screen says so."""
        self._expected = (RANDOM_WEIGHTS_WARNING,)

    def print_new(self) -> None:
        """Print the warnings that have arrived, except those that the summary may repeat."""
        for deferred, message in self._read_new():
            if self._advised_crop and message.endswith(CROP_ADVICE):
                continue
            if message not in self._seen and message not in self._expected:
                self._seen.add(message)
                (self._deferred.append if deferred else _print)(message)

    def print_rest(self, summary: str, failures: Collection[str]) -> None:
        """Print the remaining warnings, unless the run's summary has them or they are the reasons of failed videos."""
        self.print_new()
        for message in self._deferred:
            text = message.partition(": ")[2] or message  # the summary names a video in its own way
            if text not in summary and text not in failures:
                _print(message)

    def _read_new(self) -> Iterator[tuple[bool, str]]:
        with suppress(FileNotFoundError), self._file.open("rb") as file:
            file.seek(self._offset)
            for line in file:
                if not line.endswith(b"\n"):  # still being written
                    break
                self._offset += len(line)
                with suppress(ValueError):  # cut short by a full disk
                    yield tuple(json.loads(line))


def _print(message: str) -> None:
    print(f"warning: {printable(message)}", file=sys.stderr, flush=True)
