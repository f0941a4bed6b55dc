"""The lease by which a run keeps garbage collection away, also between its jobs and while they are queued."""

import re
import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

from features.errors import StoreError
from features.store.commit import DAY
from features.store.layout import files
from features.store.lease_holders import is_held

_RUN_LEASE = re.compile(r"run\.(.+)\.([0-9]+)")


class ActiveRun(NamedTuple):
    """The name of a run's manifest, and a Unix time just before the one that its survey gives that."""

    manifest: str
    started: float


@contextmanager
def announce_run(store: Path, manifest: str, started: float) -> Iterator[None]:
    """Hold a lease for the run with this manifest name."""
    from features.store.leases import acquire_lease  # filelock is not needed for reading

    with ExitStack() as stack:
        with suppress(StoreError, OSError):  # the jobs report a store that is not writable, if they need to write
            # A microsecond earlier, so that rounding cannot make it later than the manifest's time.
            stack.enter_context(acquire_lease(store, f"run.{manifest}.{int(started * 1e6) - 1}"))
            _delete_abandoned(store)
        yield


def _delete_abandoned(store: Path) -> None:
    """Delete the leases of killed runs. Their names are unique, so nobody takes them over."""
    for lease in (store / "leases").glob("run.*"):
        if time.time() - lease.stat().st_mtime > DAY:
            lease.unlink()


def held_leases(store: Path) -> set[str]:
    """Return the names of the leases that runs and jobs hold. Raises OSError if they are unknown."""
    return {name for name in files(store / "leases") if not name.startswith(".") and is_held(store / "leases" / name)}


def active_runs(leases: Iterable[str]) -> list[ActiveRun]:
    """Return the runs that hold any of these leases."""
    return [ActiveRun(match[1], int(match[2]) / 1e6) for match in map(_RUN_LEASE.fullmatch, leases) if match]
