"""Local paths: their short form and size, and rejection of a URL, which would name a folder after its password."""

import errno
import os
import re
import stat
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features.errors import ConfigError, FeaturesError

# `pathlib` turns the `//` of a URL into `/`. A scheme has several letters, unlike a drive.
_SCHEME = re.compile(r"((?:[A-Za-z]\w+::)*[A-Za-z][\w+.-]+):/(/?)")


def require_local(what: str, value: object, error: type[FeaturesError] = ConfigError) -> None:
    """Raise `error` if a path, or one in a list or mapping, is a URL. `what` names the setting."""
    if isinstance(value, Mapping | list | tuple):
        for entry in value.values() if isinstance(value, Mapping) else value:
            require_local(what, entry, error)
    elif isinstance(value, str | os.PathLike) and (url := _as_url(os.fspath(value))):
        advice = "copy the features you need with `features pull`" if "store" in what else "download or mount it"
        raise error(f"{what}: {url} is not a local path; {advice}, and use a local one")


def _as_url(path: str) -> str:
    """Return the URL that a path stands for, or "" for a local path."""
    match = _SCHEME.match(path)
    if not match or (not match[2] and os.path.exists(Path(path))):  # noqa: PTH110 - never raises, e.g. if too long
        return ""
    return f"{match[1]}://{path[match.end() :]}"


def relative_if_inside(folder: Path, file: Path | str) -> str:
    """Return the path relative to `folder` if it is inside it, and the absolute path otherwise."""
    path = Path(os.path.normpath(Path(file).absolute()))
    return str(path.relative_to(folder) if path.is_relative_to(folder) else path)


def strip_local_paths(value: Any) -> Any:
    """Convert a value to JSON, reducing the paths that lead out of a project to their file names, at any depth.

    >>> strip_local_paths({"/home/ann/a.pt": ("<code>/../ann/b.npy", "~/c.png", "masks/d.png", "~old/wait.../e")})
    {'a.pt': ['b.npy', 'c.png', 'masks/d.png', '~old/wait.../e']}
    """
    if isinstance(value, Mapping):
        return {strip_local_paths(str(name)): strip_local_paths(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return [strip_local_paths(entry) for entry in value]
    if not isinstance(value, str | Path):
        return value
    path = Path(value)
    is_outside = path.is_absolute() or ".." in path.parts or path.parts[:1] == ("~",)
    return path.name if is_outside else value


def file_size(path: Path) -> int | None:
    """Return the size of a regular file, or None if there is none. Unlike `is_file` and `stat`, it asks once."""
    try:
        status = path.stat()
    except OSError as error:
        if error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            return None
        raise
    return status.st_size if stat.S_ISREG(status.st_mode) else None
