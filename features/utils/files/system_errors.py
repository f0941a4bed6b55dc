"""File operations that never take an error of the operating system for absence, damage or the end of a file.

`Path.glob` ignores every error, such as a denied listing, as do `exists` and `is_file`.
"""

import errno
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

_NO_SUCH_FILE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def is_failed_read(error: Exception) -> bool:
    """Return whether an error, or its cause, is a system's failure that a second read of the file need not repeat."""
    cause = error if isinstance(error, OSError) else error.__cause__
    lasting = (None, errno.EINVAL, errno.EACCES, errno.EISDIR, *_NO_SUCH_FILE)
    return isinstance(cause, OSError) and cause.errno not in lasting


def exists(path: os.PathLike[str]) -> bool:
    """Return whether a file or folder exists, following links. Raises OSError if that is unknown."""
    try:
        os.stat(path)  # noqa: PTH116
    except OSError as error:
        if error.errno not in _NO_SUCH_FILE:
            raise
        return False
    return True


def visible_names(folder: Path) -> list[str]:
    """List a folder, sorted and without hidden entries; empty if there is no such folder. Raises any other OSError."""
    try:
        names = os.listdir(folder)  # noqa: PTH208
    except OSError as error:
        if error.errno not in _NO_SUCH_FILE:
            raise
        return []
    return sorted(name for name in names if not name.startswith("."))


def visible_paths(folder: Path) -> list[Path]:
    """Like `visible_names`, but return paths."""
    return [folder / name for name in visible_names(folder)]


@contextmanager
def naming_file(path: Path | str) -> Iterator[None]:
    """Add the file's name to a system error that has none. An `open` gives it, but a `read` does not."""
    try:
        yield
    except OSError as error:
        if error.errno and not error.filename:
            error.filename = str(path)
        raise
