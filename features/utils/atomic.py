"""Files that are written whole or not at all, while other processes and other users work in the same folder.

A file is written beside its final place, under a name that only this writer uses, and then gets its own name. So
readers see the old file or the new one, and of two writers at the same moment the last one to finish stays. If a writer
is killed, its temporary file is left. The next process that writes into this folder removes it after a day.

Everything that writes a file for others does it here. Artifacts have more rules: `features.store.commit`.
"""

import errno
import os
import re
import secrets
import shutil
import socket
import stat
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from itertools import takewhile
from pathlib import Path

from features.errors import ConfigError, Unwritable

LEFT_SECONDS = 86_400.0  # without a change; then a temporary file counts as left behind
_HOST = re.sub(r"[^A-Za-z0-9-]", "-", socket.gethostname())[:40] or "host"
_TEMPORARY = re.compile(r"\..*\.([A-Za-z0-9-]+)\.([0-9]+)\.[0-9a-f]+\.tmp", re.DOTALL)
# Errors of locks on disks that have none: many network disks are mounted so.
_NO_LOCKS = {errno.ENOLCK, errno.ENOSYS, errno.ENOTSUP, errno.EOPNOTSUPP}
# Seconds between signs of life of who holds a lease, and seconds without one until it is lost. The latter is ten times
# the usual delay of a network file system's caches.
HEARTBEAT, EXPIRY = 60.0, 300.0
# Bytes of a file's name that its temporary name repeats. A name has 255 bytes at most.
_REPEATED = 170


@contextmanager
def written(path: Path) -> Iterator[Path]:
    """A path to write a file to. It gets the name `path` when the block ends. After an error it is deleted.

    Raises Unwritable if the disk is full, or if the folder belongs to somebody else.
    """
    with _beside(path) as temporary:
        yield temporary
        sync(temporary)
        share(temporary)
        temporary.replace(path)


def write_text(path: Path, text: str) -> None:
    """Write UTF-8 text, whole or not at all."""
    with written(path) as temporary:
        temporary.write_text(text, encoding="utf-8", newline="\n")


@contextmanager
def written_folder(path: Path) -> Iterator[Path]:
    """A folder to write into. It gets the name `path` when the block ends. After an error it is deleted.

    Raises ConfigError if there is such a folder already: somebody may have worked for days on what is in it.
    """
    taken = ConfigError(f"{path} is there already; delete it, or choose another folder")
    if path.exists():
        raise taken
    with _beside(path) as temporary:
        temporary.mkdir()
        share(temporary)
        yield temporary
        try:
            temporary.replace(path)
        except OSError:
            if path.exists():  # another process was faster
                raise taken from None
            raise


@contextmanager
def _beside(path: Path) -> Iterator[Path]:
    """A temporary name for `path`, in the same folder, which is made. What is left under it is deleted."""
    temporary = path.with_name(temporary_name(path.name))
    try:
        make_folder(path.parent)
        _tidy(path.parent.absolute())
        yield temporary
    except OSError as error:
        # An error that names no file comes from writing. One that names another file is not about this one.
        if error.errno is None or str(error.filename or temporary) not in (str(temporary), *map(str, path.parents)):
            raise
        raise Unwritable(f"cannot write {path} ({error.strerror}); check its disk and your rights on it") from error
    finally:
        remove(temporary)


@contextmanager
def locked(path: Path) -> Iterator[None]:
    """Wait until no other process has locked this file, and lock it for the length of the block.

    Whoever may write in its folder may lock it. On a disk without locks, a file that is there for so long is the lock.
    """
    from filelock import FileLock, SoftFileLease  # not needed for reading

    rights = path.parent.stat().st_mode & 0o666
    lock = FileLock(path.with_name(f".{path.name}.lock"), mode=rights, fallback_to_soft=False)
    try:
        lock.acquire()
    except OSError as error:
        if error.errno not in _NO_LOCKS:
            raise
        name = path.with_name(f".{path.name}.lease")
        lock = SoftFileLease(name, mode=rights, lease_duration=EXPIRY, heartbeat_interval=HEARTBEAT)
        lock.acquire()
    try:
        yield
    finally:
        lock.release()


def sync(path: Path) -> None:
    """Wait until a file is on the disk. Without this, a power failure may leave an empty file under the final name."""
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


def make_folder(path: Path) -> None:
    """Make a folder and its parents, unless they exist."""
    missing = takewhile(lambda folder: not folder.exists(), (path, *path.parents))
    for folder in reversed([*missing]):
        folder.mkdir(exist_ok=True)
        share(folder)


def share(path: Path) -> None:
    """Let a group use a new file or folder as it may use the folder around it, whatever the user's umask is.

    A new folder gets the rights of the folder around it. A new file can be read by those who can read that folder.
    Nothing changes where only the owner may write, or everybody, as in `/tmp`.
    """
    around = path.parent.stat().st_mode
    if around & (stat.S_IWGRP | stat.S_IWOTH) != stat.S_IWGRP:
        return
    now = path.stat().st_mode
    given = around & ~stat.S_ISVTX if stat.S_ISDIR(now) else around & 0o444
    # Another user may have made the folder at the same moment, and some file systems have no rights.
    with suppress(PermissionError):
        path.chmod(stat.S_IMODE(now | given))


def remove(path: Path) -> None:
    """Delete a file, or a folder with all that is in it, as far as that is possible."""
    with suppress(OSError):
        if path.is_dir() and not path.is_symlink():
            shutil.rmtree(path, ignore_errors=True)
        else:
            path.unlink()


def temporary_name(name: str) -> str:
    """A name for a temporary file that says who writes it: `.<name>.<host>.<pid>.<random>.tmp`."""
    begin = os.fsencode(name)[:_REPEATED].decode(errors="ignore")
    return f".{begin}.{_HOST}.{os.getpid()}.{secrets.token_hex(6)}.tmp"


def abandoned(folder: Path, older: float = LEFT_SECONDS) -> list[Path]:
    """Temporary files and folders that nobody writes any more.

    They were not changed for `older` seconds, and their writer is dead. For writers on other hosts only the age counts.
    """
    found = []
    for path in folder.glob(".*.tmp"):
        writer = _TEMPORARY.fullmatch(path.name)
        with suppress(OSError):  # its writer was faster
            if writer and time.time() - path.lstat().st_mtime > older:
                found += [] if writer[1] == _HOST and is_alive(writer[2]) else [path]
    return found


@cache
def _tidy(folder: Path) -> None:
    """Remove what killed writers have left in a folder. A process does this once: a folder may have many files."""
    for path in abandoned(folder):
        remove(path)


def is_alive(pid: str) -> bool:
    """True if a process of this host has this number. The text may come from a stray file, and be no such number."""
    try:
        number = int(pid)
        if number > 0:  # 0 and less mean groups of processes
            os.kill(number, 0)
        return number > 0
    except (ValueError, OverflowError, ProcessLookupError):
        return False
    except PermissionError:  # it belongs to another user
        return True
