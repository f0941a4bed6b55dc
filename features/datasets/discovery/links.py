"""Traversal of folders that follows symbolic links and ends on cycles.

A folder is visited under each of its names, since a name can carry meaning: `train/a -> ../all/a`. Folders are told
apart by their real paths, because union and FUSE mounts give one inode number to several of them.
"""

import os
import stat
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple


@dataclass(frozen=True)
class Visit:
    """A folder under one of its names.

    real    its path without links
    status  its device, inode and modification time
    top     the top-level folder that it was reached through; "" for the root
    linked  whether it was reached through a link below the root
    """

    path: Path
    real: str
    status: tuple[int, int, int]
    parent: Visit | None = None
    top: str = ""
    linked: bool = False


def visit_root(root: Path) -> Visit:
    """Begin a traversal. Raises OSError if the folder cannot be read."""
    return Visit(root, os.path.realpath(root), _identity(root.stat()))


@dataclass
class LinkGuard:
    """The links that a traversal has followed, and the folders that it has `skipped` as repetitions."""

    skipped: list[Path] = field(default_factory=list)
    _followed: set[tuple[str, str]] = field(default_factory=set)

    def enter(self, parent: Visit, path: Path) -> Visit | None:
        """Visit a subfolder; None if that would repeat the traversal. Raises OSError if it cannot be read."""
        status = path.lstat()
        is_link = stat.S_ISLNK(status.st_mode)
        real = f"{parent.real.rstrip('/')}/{path.name}"
        real = os.path.realpath(real) if is_link else real
        identity = _identity(path.stat() if is_link else status)
        visit = Visit(path, real, identity, parent, parent.top or path.name, parent.linked or is_link)
        # Folders that link to each other have factorially many names, so links behind links lead to a folder only once.
        link = (visit.top, real)
        if _is_own_ancestor(visit) or (is_link and parent.linked and link in self._followed):
            self.skipped.append(path)
            return None
        if is_link:
            self._followed.add(link)
        return visit


def _identity(status: os.stat_result) -> tuple[int, int, int]:
    return status.st_dev, status.st_ino, status.st_mtime_ns


def _is_own_ancestor(visit: Visit) -> bool:
    """Return whether a folder closes a cycle. A file server may resolve the link, so that only the content shows it."""
    above = visit.parent
    while above is not None:
        if above.real == visit.real or (above.status == visit.status and _names(above.path) == _names(visit.path)):
            return True
        above = above.parent
    return False


def _names(folder: Path) -> set[str]:
    return {entry.name for entry in folder.iterdir()}


class Entry(NamedTuple):
    """A file or folder. `linked` is whether it was reached through a link to a folder."""

    path: Path
    is_folder: bool
    linked: bool


def entries_below(root: Path, descend: Callable[[Path], bool] = lambda _: True) -> Iterator[Entry]:
    """Yield every entry under a folder. Only subfolders for which `descend` is true are entered."""
    guard = LinkGuard()
    pending = [visit_root(root)]
    while pending:
        visit = pending.pop()
        with os.scandir(visit.path) as listing:
            found = sorted((entry.name, is_folder_entry(entry)) for entry in listing)
        for name, is_folder in found:
            path = visit.path / name
            yield Entry(path, is_folder, visit.linked)
            if is_folder and descend(path) and (inner := guard.enter(visit, path)):
                pending.append(inner)


def is_folder_entry(entry: os.DirEntry[str]) -> bool:
    """Return whether an entry is a folder or a link to one. Only a link needs a `stat` call."""
    # `entry.is_dir` raises for a link to itself, or into a folder that cannot be read.
    return os.path.isdir(entry) if entry.is_symlink() else entry.is_dir()  # noqa: PTH112


def files_once(root: Path, wanted: Callable[[Path], bool] | None = None) -> list[Path]:
    """List the readable entries under a folder in order, like `rglob`, but including those in linked folders.

    An entry in a linked folder is listed if it is `wanted`; by default, if it has no other name under `root`.
    """
    entries = list(entries_below(root, lambda path: os.access(path, os.R_OK | os.X_OK))) if root.is_dir() else []
    paths = [entry.path for entry in entries if not entry.linked]
    linked = sorted(entry.path for entry in entries if entry.linked)
    if wanted is not None:
        return sorted([*paths, *filter(wanted, linked)])
    real_root = root.resolve()
    outside = {path.parent.resolve() / path.name: path for path in reversed(linked)}
    return sorted([*paths, *(path for real, path in outside.items() if not real.is_relative_to(real_root))])
