"""Waits for artifacts that other jobs compute, or that a network file system shows late."""

import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

from features.errors import StoreError
from features.pipeline.job import LOGGER, sleep
from features.pipeline.run import Run, Selection
from features.store.layout import kind_of
from features.store.store import Store
from features.utils.formatting import count

# Seconds between two looks at an artifact that another job computes.
WAIT_SECONDS = 5.0
# A network file system may show a file of another machine as late as this.
LATE_SECONDS = 90.0


@contextmanager
def artifact_lock(store: Store, kind: str, key: str) -> Iterator[bool]:
    """Wait for the artifact's lock. True if this job must compute it, False if it is in the store or has failed."""
    logged = False
    while not store.has(kind, key) and store.failure(kind, key) is None:
        with store.lease(kind, key) as ours:
            if ours:
                yield not store.has(kind, key)
                return
        if not logged:
            LOGGER.info("%s %s is being computed by another job; waiting for it", kind, key[:12])
            logged = True
        sleep(WAIT_SECONDS)
    yield False


def await_late(run: Run, lacking: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """Those of the (row, feature) that are still missing after a network file system had time to show them."""

    def missing(row: int, name: str) -> bool:
        return not run.store.has(kind_of(name), run.keys[name][row])

    while lacking := [each for each in lacking if missing(*each)]:
        if time.monotonic() > run.asked + LATE_SECONDS:
            break
        sleep(WAIT_SECONDS)
    return list(lacking)


def require(run: Run, selection: Selection, features: Iterable[str]) -> dict[str, str]:
    """Check that each video can be used or has failed. Returns video id -> reason of those that failed.

    Raises StoreError if all have failed, or if a video has neither an artifact nor a failure: then the job that was to
    compute it did not finish.
    """
    if selection.failed and not selection.used:
        row, reason = next(iter(selection.failed.items()))
        raise StoreError(f"no video is left to work with; {run.videos[row].id}: {reason}")
    lacking = [(row, name) for name in features for row in selection.used if not run.present[name][row]]
    if lacking := await_late(run, lacking):
        row, name = lacking[0]
        others = f", nor have {len(lacking) - 1} more" if len(lacking) > 1 else ""
        raise StoreError(f"{run.videos[row].id} has no {name}{others}, for an unknown reason; start snakemake again")
    LOGGER.info("works with %d of %s", len(selection.used), count(selection.total, "video"))
    failed = {run.videos[row].id: reason for row, reason in selection.failed.items()}
    for video, reason in failed.items():
        LOGGER.warning("without %s: %s", video, reason)
    return failed
