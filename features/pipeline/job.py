"""The runtime of one job: its entry point for Snakemake scripts, its receipt and cancellation."""

import logging
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from features.config.schema import Config
from features.errors import FeaturesError
from features.pipeline.out_of_memory import explain, is_out_of_memory
from features.pipeline.plan import Plan, load
from features.pipeline.receipts import Receipt, write_receipt

LOGGER = logging.getLogger("features")
# Set to make the job's threads stop.
stopped = threading.Event()
# ANSI escape that clears the line from the cursor to its end.
CLEAR_LINE = "\x1b[K"
# Subfolder of the plan folder. If it exists, jobs write their progress there.
PROGRESS = "progress"


@dataclass(frozen=True)
class Job:
    """One batch of one rule, with the number of threads that it may use."""

    plan: Plan
    rule: str
    batch: str
    threads: int

    @property
    def name(self) -> str:
        """The name of what a dataset-wide step produces, such as a model's label."""
        return self.plan.batch(self.rule, self.batch).name

    @property
    def config(self) -> Config:
        """The plan's config, with the device of this job's rule."""
        return self.plan.config.model_copy(update={"device": self.plan.device(self.rule)})

    @property
    def progress(self) -> Path | None:
        """The file to which the job writes its progress; None if progress was not requested."""
        folder = self.plan.folder / PROGRESS
        return folder / f"{self.rule}-{self.batch}" if folder.is_dir() else None

    def receipt(self, **facts: Any) -> Receipt:
        """Create a receipt for this job with the given fields."""
        planned = (batch for batch in self.plan.batches.get(self.rule, ()) if batch.id == self.batch)
        return Receipt(self.rule, self.batch, **{"frame_cost": next((b.frame_cost for b in planned), 0.0), **facts})


def look_up() -> None:
    """Raise KeyboardInterrupt if the job was cancelled. Worker threads call this periodically."""
    if stopped.is_set():
        raise KeyboardInterrupt("stopped")


def sleep(seconds: float) -> None:
    """Sleep, but wake up and raise KeyboardInterrupt as soon as the job is cancelled."""
    stopped.wait(seconds)
    look_up()


def run(snakemake: Any, work: Callable[[Job], Receipt]) -> None:
    """Run `work` as the job of a Snakemake script, and write its receipt.

    A FeaturesError exits with one line in the log and on the terminal; any other error adds a traceback. SIGTERM is
    handled like Ctrl-C: leases and temporary files are released, so another node can take over at once.
    """
    signal.signal(signal.SIGTERM, _handle_sigterm)
    output, log = Path(snakemake.output[0]), Path(snakemake.log[0])
    # Receipts are at PLAN/receipts/RULE/BATCH.json, logs at PLAN/logs/RULE/BATCH.log.
    rule = log.parent.name
    with logging_to(log, rule):
        try:
            job = Job(load(log.parents[2]), rule, output.stem, snakemake.threads)
            receipt = work(job)
        except FeaturesError as error:
            LOGGER.error("%s", error)
            sys.exit(1)
        except KeyboardInterrupt as error:
            LOGGER.error("%s; finished videos are in the store; run snakemake again to resume", error or "interrupted")
            sys.exit(130)
        except Exception as error:
            if is_out_of_memory(error):
                LOGGER.error("%s", explain(error, rule))
            else:
                LOGGER.exception("%s: internal error, not caused by your data: %r", rule, error)
            sys.exit(1)
        if receipt is not None:
            write_receipt(job.plan, receipt)


def logged_errors(log: Path) -> list[str]:
    """Return the error messages in a job's log, in order. Empty if the job never started."""
    lines = log.read_text(encoding="utf-8", errors="replace").splitlines() if log.exists() else []
    return [line.partition(" ERROR ")[2] for line in lines if " ERROR " in line]


def _handle_sigterm(number: int, frame: Any) -> None:
    raise KeyboardInterrupt("terminated: cancelled, timed out, or preempted")


class _EscapingFormatter(logging.Formatter):
    """A formatter that escapes file names with invalid Unicode, so that any file or terminal can show them."""

    def format(self, record: logging.LogRecord) -> str:
        return super().format(record).encode("utf-8", "backslashreplace").decode()


class _TerminalHandler(logging.StreamHandler[Any]):
    """A stderr handler. On a terminal, each message overwrites the preceding progress line."""

    def filter(self, record: logging.LogRecord) -> bool:
        """Send in-place progress lines only to a terminal, and periodic ones only to a pipe or file."""
        return getattr(record, "renewed", self.stream.isatty()) == self.stream.isatty() and bool(super().filter(record))

    def emit(self, record: logging.LogRecord) -> None:
        """Write one message. After a progress line, return the cursor to the start of the line."""
        self.terminator = "\r" if getattr(record, "renewed", False) else "\n"
        super().emit(record)

    def format(self, record: logging.LogRecord) -> str:
        """Format the message. On a terminal, clear the line first."""
        return (CLEAR_LINE if self.stream.isatty() else "") + super().format(record)


@contextmanager
def logging_to(log: Path, rule: str) -> Iterator[None]:
    """Send the package's log messages to a job's log file, and to stderr prefixed with the rule name."""
    log.parent.mkdir(parents=True, exist_ok=True)
    handlers: list[logging.Handler] = [logging.FileHandler(log, encoding="utf-8"), _TerminalHandler()]
    handlers[0].addFilter(lambda record: not getattr(record, "renewed", False))
    handlers[0].setFormatter(_EscapingFormatter("%(asctime)s %(levelname)s %(message)s"))
    handlers[1].setFormatter(_EscapingFormatter(f"{rule}: %(message)s"))
    LOGGER.setLevel(logging.INFO)
    for handler in handlers:
        LOGGER.addHandler(handler)
    try:
        yield
    finally:
        for handler in handlers:
            LOGGER.removeHandler(handler)
            handler.close()


class Progress:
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
            self._count(video, frames, done)

    def _count(self, video: str, frames: int, done: int) -> None:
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
        done, left = sum(self._done.values()), self._remaining_frames()
        rate = done / seconds if seconds > 0 else 0.0
        return f"{done} of {done + left} frames, {rate:.1f}/s" + (f", {left / rate:.0f} s left" if rate else "")

    def _remaining_frames(self) -> int:
        """Estimate the remaining frames, using the mean of the started videos for those of unknown length."""
        unknown = sum(not frames for frames in self._left.values())
        started = sum(self._done.values()) + sum(self._left.get(video, 0) for video in self._done)
        return sum(self._left.values()) + round(unknown * started / max(1, len(self._done)))
