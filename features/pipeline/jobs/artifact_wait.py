"""Waiting for artifacts that other jobs are computing, or that a network file system is slow to show."""

import logging
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import count
from pathlib import Path

from features.errors import StoreError
from features.pipeline.jobs.job import sleep
from features.pipeline.jobs.job_logging import LOGGER
from features.pipeline.state.dataset.selection import VideoSelection
from features.pipeline.state.run import Run
from features.pipeline.state.training.checkpoints import lease_checkpoints
from features.store.layout import kind_of
from features.store.store import Store
from features.utils.text.formatting import format_count

# Polling interval for an artifact that another job is computing.
POLL_SECONDS = 5.0
# The longest that a network file system may take to show a file written on another machine.
MAX_LATENCY_SECONDS = 90.0
# `features run` shows the warnings of this logger at once, and equal ones only once.
_NOTICES = logging.getLogger(__name__)


@contextmanager
def artifact_lock(store: Store, kind: str, key: str) -> Iterator[bool]:
    """Acquire an artifact's lock. Yields True if this job must compute it, False if it is stored or has failed."""
    logged = False
    while not store.has(kind, key) and store.failure(kind, key) is None:
        with store.lease(kind, key) as acquired:
            if acquired:
                yield not store.has(kind, key)
                return
        if not logged:
            _announce_wait(kind, key)
            logged = True
        sleep(POLL_SECONDS)
    yield False


@contextmanager
def checkpoints_lock(work: Path, key: str, must_wait: Callable[[], bool]) -> Iterator[bool]:
    """Acquire the lock of a model's checkpoints. Yields False if another job has it, and `must_wait` returns False."""
    for attempt in count():
        with lease_checkpoints(work, key) as acquired:
            if acquired or not must_wait():
                yield acquired
                return
        if not attempt:
            _announce_wait("model", key)
        sleep(POLL_SECONDS)


def _announce_wait(kind: str, key: str) -> None:
    LOGGER.info("%s %s is being computed by another job; waiting for it", kind, key[:12])
    _NOTICES.warning("waiting for another run or job, which is computing the same results")


def wait_for_artifacts(run: Run, lacking: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """Wait for a slow network file system, and return the (row, feature) pairs that are still missing."""

    def missing(row: int, name: str) -> bool:
        return not run.store.has(kind_of(name), run.keys[name][row])

    while lacking := [each for each in lacking if missing(*each)]:
        if time.monotonic() > run.asked + MAX_LATENCY_SECONDS:
            break
        sleep(POLL_SECONDS)
    return list(lacking)


def require_artifacts(run: Run, selection: VideoSelection, features: Iterable[str]) -> dict[str, str]:
    """Check that each video has its features or a recorded failure. Returns video ID -> reason for the failures.

    Raises StoreError if all videos failed, or if one has neither an artifact nor a failure, which means that its job
    did not finish.
    """
    if selection.failed and not selection.used:
        row, reason = next(iter(selection.failed.items()))
        raise StoreError(f"no usable video is left; {run.videos[row].id}: {reason}")
    lacking = [(row, name) for name in features for row in selection.used if not run.present[name][row]]
    if lacking := wait_for_artifacts(run, lacking):
        row, name = lacking[0]
        others = f" (and {len(lacking) - 1} more)" if len(lacking) > 1 else ""
        raise StoreError(f"{run.videos[row].id} has no {name}{others}, for an unknown reason; run snakemake again")
    LOGGER.info("using %d of %s", len(selection.used), format_count(selection.total, "video"))
    failed = {run.videos[row].id: reason for row, reason in selection.failed.items()}
    for video, reason in failed.items():
        LOGGER.warning("skipping %s: %s", video, reason)
    return failed
