"""The links that give each training a `{data}` of its own, without a copy of the shared files."""

import os
import shutil
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from features.errors import UserCodeError
from features.pipeline.state.training.exports import SharedFiles, has_digest
from features.utils.files.atomic import make_folder, remove_path
from features.utils.files.output_files import DISK_FULL

# Paths are text in this module, since a training may link half a million files while its GPU waits.
# ruff: noqa: PTH108, PTH116, PTH211


class _Link(NamedTuple):
    source: str
    inode: int
    digest: str | int


class Links:
    """One training's links to shared files. Its program may delete or replace them, which no other one notices."""

    def __init__(self) -> None:
        self._made: dict[str, _Link] = {}
        self._folders: set[str] = set()

    def add(self, shared: SharedFiles, paths: Sequence[Path | str]) -> None:
        """Make the files appear under these paths. A path that has its link already keeps it."""
        prefix = f"{shared.folder}{os.sep}"
        for (name, (*_, digest)), path in zip(shared.files.items(), map(str, paths), strict=True):
            if path not in self._made:
                self._make_folder(path.rpartition(os.sep)[0])
                _link(source := prefix + name, path)
                self._made[path] = _Link(source, os.stat(source).st_ino, digest)

    def add_tree(self, shared: SharedFiles, folder: Path) -> None:
        """Make the files and folders appear in `folder`, under their own names."""
        for name in shared.folders:
            self._make_folder(f"{folder}{os.sep}{name}")
        self.add(shared, [f"{folder}{os.sep}{name}" for name in shared.files])

    def require_unchanged(self) -> None:
        """Raise UserCodeError if a file's content has changed. Root may write to it although it is read-only."""
        changed = {path: link for path, link in self._made.items() if _has_changed(path, link)}
        if not changed:
            return

        for link in changed.values():  # its time may not show the change to the next training
            if _is_linked_file(link.source, link):
                remove_path(Path(link.source))
        raise UserCodeError(
            f"{Path(min(changed)).name} in {{data}} was overwritten by this script or another, but all trainings share "
            "it; save changed features under another name, and run again"
        )

    def list_others(self, folder: Path) -> set[str]:
        """Return the paths of the files under `folder` that are none of the links."""
        return set(_list_files(folder)).difference(self._made)

    def keep_without_space(self, folder: Path, lists: set[str]) -> None:
        """Leave only the `lists` and symbolic links under `folder`. A hard link would outlive a deleted export."""
        if folder.is_symlink():  # the program has replaced it, and what it leads to is not ours
            return
        for path in _list_files(folder):
            if path not in lists:
                with suppress(OSError):
                    os.unlink(path)
        for path, link in self._made.items():
            with suppress(OSError):  # the file system has no links, or the program has deleted their folder
                os.symlink(link.source, path)

    def _make_folder(self, folder: str) -> None:
        if folder not in self._folders:
            make_folder(Path(folder))
            self._folders.add(folder)


def _link(source: str, path: str) -> None:
    """Prefer a hard link, which works in a container too, and outlives its source. Linux refuses one across users."""
    for link in (os.link, os.symlink):
        try:
            return link(source, path)
        except OSError as error:
            if isinstance(error, FileNotFoundError | FileExistsError) or error.errno in DISK_FULL:
                raise
    shutil.copyfile(source, path)
    return None


def _has_changed(path: str, link: _Link) -> bool:
    """Read the file under either of its names. The program may have replaced one, and the user deleted the other."""
    for name in (path, link.source):
        with suppress(OSError):
            if _is_linked_file(name, link):
                return not has_digest(name, link.digest)
    return False


def _is_linked_file(path: str, link: _Link) -> bool:
    try:
        return os.stat(path).st_ino == link.inode
    except OSError:
        return False


def _list_files(folder: Path) -> Iterator[str]:
    return (f"{parent}{os.sep}{name}" for parent, _, names in os.walk(folder) for name in names)
