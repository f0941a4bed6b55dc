"""Leases: expiring locks that keep two jobs from computing the same artifact.

They are an optimisation. A failed lease only causes duplicate work.
"""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from filelock import SoftFileLease, Timeout

from features.store.commit import as_store_error
from features.store.lease_holders import holder_is_dead
from features.store.links import writable_path
from features.utils.files.atomic import EXPIRY_SECONDS, HEARTBEAT_SECONDS, make_folder, temporary_name
from features.utils.files.optional_modes import acquire_lock
from features.utils.process.interrupts import entering_safely


@contextmanager
def acquire_lease(store: Path, name: str) -> Iterator[bool]:
    """Try to hold the lock `name` during the block. Yields False if another process holds it.

    The lease is renewed every minute and expires after five minutes without renewal. If its holder is still running by
    then, both processes compute and the first commit wins. The lease of a dead process on this host is taken over
    immediately.
    """
    # A lease that a signal left behind would be renewed as long as this process lives, and everyone would wait for it.
    with entering_safely(_holding_lease(store, name)) as (is_acquired,):
        yield is_acquired


@contextmanager
def _holding_lease(store: Path, name: str) -> Iterator[bool]:
    path = writable_path(store, f"leases/{name}")
    with as_store_error(path):
        make_folder(path.parent)
        lock = _try_acquire(path)
        if lock is None and _remove_expired(path):
            lock = _try_acquire(path)
    try:
        yield lock is not None
    finally:
        if lock is not None:
            lock.release()


def _try_acquire(path: Path) -> SoftFileLease | None:
    """Acquire a lease; None if another process holds it."""
    lease = partial(SoftFileLease, path, timeout=0, lease_duration=EXPIRY_SECONDS, heartbeat_interval=HEARTBEAT_SECONDS)
    try:
        # Other users must be able to read who holds the lease.
        return acquire_lock(lease, path.parent.stat().st_mode & 0o666)
    except Timeout:
        return None


def _remove_expired(path: Path) -> bool:
    """Remove a lease that has expired or whose holder died on this host, and return whether it is gone.

    filelock only breaks leases that it has watched for the full duration, but callers here never wait. The age is
    therefore measured against a new file: both timestamps come from the file server, so clock skew does not matter. Two
    processes that find the same expired lease at once may both get the lock, which only duplicates work.
    """
    now = path.with_name(temporary_name(path.name))
    now.touch()
    try:
        expired = now.stat().st_mtime - path.stat().st_mtime > EXPIRY_SECONDS or holder_is_dead(
            path.read_text(errors="replace")
        )
        if expired:
            path.replace(now)
    except FileNotFoundError:  # already removed by its holder or another process
        return True
    finally:
        with suppress(FileNotFoundError):
            now.unlink()
    return expired
