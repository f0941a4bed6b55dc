"""Whether the process that holds a lease still exists."""

import socket

from features.utils.atomic import is_alive


def holder_is_dead(lease: str) -> bool:
    """Return whether a lease is held by a dead process on this host. On FUSE, filelock does not remove these."""
    owner = dict(line.split("=", 1) for line in lease.splitlines() if "=" in line)
    return owner.get("host") == socket.gethostname() and "pid" in owner and not is_alive(owner["pid"])
