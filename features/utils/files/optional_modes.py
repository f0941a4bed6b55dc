"""Work on file systems that reject `chmod`, such as SMB shares and external disks. Permissions are optional there."""

import errno
import tempfile
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from filelock import BaseFileLock

# filelock itself tolerates only EPERM and EACCES.
_NO_CHMOD = {errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL}


def acquire_lock[Lock: "BaseFileLock"](create: Callable[..., Lock], mode: int) -> Lock:
    """Create and acquire a lock whose file has the permissions `mode`, if the file system can set them."""
    lock = create(mode=mode | 0o600)  # filelock rejects any other mode, such as that of a read-only folder
    try:
        lock.acquire()
    except OSError as error:
        if error.errno not in _NO_CHMOD:
            raise
        lock = create()
        lock.acquire()
    return lock


def rejects_chmod(folder: Path) -> bool:
    """Return whether files can be created in a folder, but their permissions cannot be changed."""
    with suppress(OSError), tempfile.NamedTemporaryFile(prefix=".chmod-", dir=folder) as file:
        try:
            Path(file.name).chmod(0o660)
        except OSError:
            return True
    return False
