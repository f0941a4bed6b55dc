"""Whether a lease is still held. Unlike `leases`, this needs no filelock, which is slow to import."""

import socket
import time
from pathlib import Path

from features.utils.files.atomic import EXPIRY_SECONDS, is_alive
from features.utils.files.system_errors import naming_file


def holder_is_dead(lease: str) -> bool:
    """Return whether a lease is held by a dead process on this host. On FUSE, filelock does not remove these."""
    owner = dict(line.split("=", 1) for line in lease.splitlines() if "=" in line)
    return owner.get("host") == socket.gethostname() and "pid" in owner and not is_alive(owner["pid"])


def is_held(lease: Path) -> bool:
    """Return whether a lease has neither expired nor lost its holder."""
    try:
        is_fresh = time.time() - lease.stat().st_mtime <= EXPIRY_SECONDS
        with naming_file(lease):
            return is_fresh and not holder_is_dead(lease.read_text(errors="replace"))
    except FileNotFoundError:  # it has just been released
        return False
    except PermissionError:  # another user's
        return True
