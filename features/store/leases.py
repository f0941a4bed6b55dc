"""Leases: locks that expire. They prevent that two jobs compute the same artifact. If one fails, only work is lost."""

import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from filelock import SoftFileLease, Timeout

from features.store.commit import as_store_error
from features.utils.atomic import EXPIRY, HEARTBEAT, is_alive, make_folder, temporary_name


@contextmanager
def lease(store: Path, name: str) -> Iterator[bool]:
    """Try to lock `name` for the length of the block. True if it worked, False if another process has the lock.

    The lock is renewed every minute. If it was not renewed for five minutes, another process may take it. The first
    owner may still run: then both compute, and the first commit is kept. If the owner ran on this host and is dead, its
    lock is taken over at once.
    """
    path = store / "leases" / name
    with as_store_error(path):
        make_folder(path.parent)
        # Other users read in a lease whose it is.
        rights = path.parent.stat().st_mode & 0o666
        lock = SoftFileLease(path, timeout=0, mode=rights, lease_duration=EXPIRY, heartbeat_interval=HEARTBEAT)
        ours = _acquired(lock) or (_remove_expired(path) and _acquired(lock))
    try:
        yield ours
    finally:
        if ours:
            lock.release()


def _acquired(lock: SoftFileLease) -> bool:
    try:
        lock.acquire()
    except Timeout:
        return False
    return True


def _is_dead(lease: str) -> bool:
    """True if the owner of a lease ran on this host and is dead. On FUSE, filelock leaves such a lease."""
    owner = dict(line.split("=", 1) for line in lease.splitlines() if "=" in line)
    return owner.get("host") == socket.gethostname() and "pid" in owner and not is_alive(owner["pid"])


def _remove_expired(path: Path) -> bool:
    """Remove a lease if it has expired, or if its owner ran on this host and is dead. True if it is gone.

    filelock removes only leases that it has watched for this long, but nobody here waits. So the age is measured
    against a new file: both times come from the file server, and the clocks of the hosts do not matter. If two
    processes find the same expired lease at the same moment, both may get the lock. That costs only work.
    """
    now = path.with_name(temporary_name(path.name))
    now.touch()
    try:
        expired = now.stat().st_mtime - path.stat().st_mtime > EXPIRY or _is_dead(path.read_text(errors="replace"))
        if expired:
            path.replace(now)
    except FileNotFoundError:  # its owner, or another process, was faster
        return True
    finally:
        with suppress(FileNotFoundError):
            now.unlink()
    return expired
