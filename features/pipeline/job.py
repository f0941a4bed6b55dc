"""One job: what a script of the workflow runs, with its plan, its log and its receipt."""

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
# Set if the threads of this job must end.
stopped = threading.Event()
# Tells a terminal to clear the line from the cursor to its end.
CLEAR_LINE = "\x1b[K"
# A folder in the plan's folder. If somebody made it, jobs write there how far they are.
PROGRESS = "progress"


@dataclass(frozen=True)
class Job:
    """One batch of one rule, on some threads."""

    plan: Plan
    rule: str
    batch: str
    threads: int

    @property
    def name(self) -> str:
        """What a step over all videos makes, e.g. a model's label."""
        return self.plan.batch(self.rule, self.batch).name

    @property
    def config(self) -> Config:
        """The plan's config, with the device of this job's rule."""
        return self.plan.config.model_copy(update={"device": self.plan.device(self.rule)})

    @property
    def progress(self) -> Path | None:
        """Where the job says how far it is; None if nobody wants to know."""
        folder = self.plan.folder / PROGRESS
        return folder / f"{self.rule}-{self.batch}" if folder.is_dir() else None

    def receipt(self, **facts: Any) -> Receipt:
        """An empty receipt of this job."""
        planned = (batch for batch in self.plan.batches.get(self.rule, ()) if batch.id == self.batch)
        return Receipt(self.rule, self.batch, **{"frame_cost": next((b.frame_cost for b in planned), 0.0), **facts})


def look_up() -> None:
    """Threads call this now and then. Raises KeyboardInterrupt if the job was stopped."""
    if stopped.is_set():
        raise KeyboardInterrupt("stopped")


def sleep(seconds: float) -> None:
    """Wait; no longer than until the job is stopped. Then it raises KeyboardInterrupt."""
    stopped.wait(seconds)
    look_up()


def run(snakemake: Any, work: Callable[[Job], Receipt]) -> None:
    """Run `work` for the job of a Snakemake script, and write its receipt.

    A FeaturesError ends the script with one line, in the log and on the terminal. Any other error adds a trace. SIGTERM
    ends it like Ctrl-C: leases and temporary files go, so another node can begin at once.
    """
    signal.signal(signal.SIGTERM, _stop)
    output, log = Path(snakemake.output[0]), Path(snakemake.log[0])
    # Receipts lie at PLAN/receipts/RULE/BATCH.json, logs at PLAN/logs/RULE/BATCH.log.
    rule = log.parent.name
    with logging_to(log, rule):
        try:
            job = Job(load(log.parents[2]), rule, output.stem, snakemake.threads)
            receipt = work(job)
        except FeaturesError as error:
            LOGGER.error("%s", error)
            sys.exit(1)
        except KeyboardInterrupt as error:
            LOGGER.error(
                "%s; finished videos are in the store; start snakemake again for the rest", error or "interrupted"
            )
            sys.exit(130)
        except Exception as error:
            if is_out_of_memory(error):
                LOGGER.error("%s", explain(error, rule))
            else:
                LOGGER.exception("%s: a defect of the program, not of your data: %r", rule, error)
            sys.exit(1)
        if receipt is not None:
            write_receipt(job.plan, receipt)


def logged_errors(log: Path) -> list[str]:
    """The error messages in a job's log, in order; none if the job never started."""
    lines = log.read_text(encoding="utf-8", errors="replace").splitlines() if log.exists() else []
    return [line.partition(" ERROR ")[2] for line in lines if " ERROR " in line]


def _stop(number: int, frame: Any) -> None:
    raise KeyboardInterrupt("stopped from outside: cancelled, out of time, or preempted")


class _Writable(logging.Formatter):
    """Messages that any file and terminal can show. File names that are not valid Unicode are escaped."""

    def format(self, record: logging.LogRecord) -> str:
        return super().format(record).encode("utf-8", "backslashreplace").decode()


class _Terminal(logging.StreamHandler[Any]):
    """Writes to standard error. On a terminal, the next message replaces a line of progress."""

    def filter(self, record: logging.LogRecord) -> bool:
        """Choose the lines of progress: a terminal gets those that replace each other, a pipe or a file the others."""
        return getattr(record, "renewed", self.stream.isatty()) == self.stream.isatty() and bool(super().filter(record))

    def emit(self, record: logging.LogRecord) -> None:
        """Write one message. After a line of progress the cursor goes back to the beginning of the line."""
        self.terminator = "\r" if getattr(record, "renewed", False) else "\n"
        super().emit(record)

    def format(self, record: logging.LogRecord) -> str:
        """The message. On a terminal it first clears the line."""
        return (CLEAR_LINE if self.stream.isatty() else "") + super().format(record)


@contextmanager
def logging_to(log: Path, rule: str) -> Iterator[None]:
    """Send the package's messages to a job's log file, and to standard error with the rule's name in front."""
    log.parent.mkdir(parents=True, exist_ok=True)
    handlers: list[logging.Handler] = [logging.FileHandler(log, encoding="utf-8"), _Terminal()]
    handlers[0].addFilter(lambda record: not getattr(record, "renewed", False))
    handlers[0].setFormatter(_Writable("%(asctime)s %(levelname)s %(message)s"))
    handlers[1].setFormatter(_Writable(f"{rule}: %(message)s"))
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
    """Shows the rate and the time left of a batch: on a terminal every second in one line, in logs once a minute.

    frames  video -> number of its frames, 0 if not known. Such a video counts as long as the mean of those begun
    file    gets the number of frames that are done, and of all, every second

    Several threads may use it.
    """

    def __init__(self, frames: Mapping[str, int], every: float = 60.0, file: Path | None = None) -> None:
        self._left = dict(frames)
        self._done: dict[str, int] = {}
        # Does a line replace the last one? -> seconds between two lines, and when the last one was written.
        self._every = {False: every, True: 1.0} if sys.stderr.isatty() else {False: every}
        self._file, self._filed = file, 0.0
        self._start = time.monotonic()
        self._lock = threading.Lock()
        self._said = dict.fromkeys(self._every, self._start)

    def count(self, video: str, frames: int, done: int) -> None:
        """Note how many frames of a video are done, and show the progress now and then. A new attempt starts at 0."""
        with self._lock:
            self._count(video, frames, done)

    def _count(self, video: str, frames: int, done: int) -> None:
        self._done[video] = min(done, frames)
        self._left[video] = frames - self._done[video]
        if not self._left[video]:
            del self._left[video]
        now = time.monotonic()
        if self._file is not None and now - self._filed >= 1:
            self._filed = now
            finished = sum(self._done.values())
            self._file.write_text(f"{finished} {finished + self._expected()}", encoding="ascii")
        for renewed, every in self._every.items():
            if now - self._said[renewed] >= every:
                self._said[renewed] = now
                LOGGER.info("%s", self.line(now - self._start), extra={"renewed": renewed})

    def end(self, video: str) -> None:
        """Expect nothing more of a video: it is done, was in the store, or failed."""
        with self._lock:
            self._left.pop(video, None)

    def line(self, seconds: float) -> str:
        """`1200 of 5000 frames, 83.1/s, 46 s left`."""
        done, left = sum(self._done.values()), self._expected()
        rate = done / seconds if seconds > 0 else 0.0
        return f"{done} of {done + left} frames, {rate:.1f}/s" + (f", {left / rate:.0f} s left" if rate else "")

    def _expected(self) -> int:
        """Number of frames that are left. A video of unknown length counts as long as the mean of those begun."""
        unknown = sum(not frames for frames in self._left.values())
        begun = sum(self._done.values()) + sum(self._left.get(video, 0) for video in self._done)
        return sum(self._left.values()) + round(unknown * begun / max(1, len(self._done)))
