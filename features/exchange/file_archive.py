"""The folders that a command leaves, as a tar archive in one array of an artifact."""

import io
import json
import os
import shutil
import stat
import tarfile
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from decimal import Decimal
from operator import itemgetter
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import StoreError, UserCodeError
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter, LazyArray
from features.store.sharing.remote import RemoteStore
from features.store.store import Store
from features.utils.files.atomic import inherit_permissions, is_shared_with_group, make_folder
from features.utils.files.output_files import OutputFile

# The folders of a command: the copy of a script's code, and its `{out}`.
CODE, OUT = "code", "out"
ARCHIVE = "file_archive"
# Earlier releases stored the contents of all files, one after the other, and a JSON list of each one's name and span.
_CONTENTS, _INDEX = "file_contents", "file_index"
_CHUNK_BYTES = 2**20
_BLOCK_BYTES = 2**22
# Seconds to wait for a file system's clock. Linux ticks every 1 to 10 ms, and from 6.13 on at once for a second change.
_PAUSES = (0, 0.001, 0.003, 0.006)
_MAX_TICKS = 1000  # waited for in one folder, so that a training with a million files is still restored in seconds


def has_files(artifact: Artifact) -> bool:
    """Return whether an artifact holds the files of a command."""
    return ARCHIVE in artifact.names or _INDEX in artifact.names


def is_script_model(store: Store | RemoteStore, key: str) -> bool:
    """Return whether the store has this model, and it is that of a `script`, with the user's code and logs."""
    if not store.has("model", key):
        return False
    with store.open("model", key) as model:
        return bool(model.meta["recipe"]["backend"] == "script" and has_files(model))


def list_tree(folder: Path) -> dict[Path, os.stat_result]:
    """Return the status of all that is under a command's folders, parents first. Compiled modules are left out."""
    tops = [top for top in (folder / CODE, folder / OUT) if top.is_dir(follow_symlinks=False)]
    paths = [*tops]
    for top in tops:
        for parent, folders, names in top.walk():
            folders[:] = [name for name in folders if name != "__pycache__"]
            paths += (parent / name for name in (*folders, *names))
    return {path: path.lstat() for path in sorted(paths)}


def _unreadable(name: str) -> UserCodeError:
    return UserCodeError(f"{name} cannot be read; correct its permissions, and run again")


def store_files(folder: Path, paths: Iterable[Path], out: ArtifactWriter) -> list[Path]:
    """Store these paths of `list_tree`. Return those left out: links that lead elsewhere, pipes and the like."""
    out.add(ArraySpec(ARCHIVE, "uint8", (), _CHUNK_BYTES, ("byte",)))
    omitted = []
    with tarfile.TarFile(fileobj=_ArrayWriter(out), mode="w", copybufsize=_BLOCK_BYTES) as tar:
        for path in paths:
            if not is_storable(path, folder):
                omitted.append(path)
                continue
            name = str(path.relative_to(folder))
            if not (path.is_symlink() or os.access(path, os.R_OK)):
                raise _unreadable(name)
            tar.add(path, name, recursive=False, filter=lambda member: _describe(member, folder))
    return omitted


def is_storable(path: Path, folder: Path) -> bool:
    """Return whether a path is a file, a folder, or a link that stays inside the command's folders."""
    if not path.is_symlink():
        return path.is_file() or path.is_dir()
    try:
        return _is_inside(os.path.realpath(path, strict=os.path.ALLOW_MISSING), folder)
    except OSError:  # a loop
        return False


def _is_inside(path: str, folder: Path) -> bool:
    return f"{path}/".startswith((f"{folder}/{CODE}/", f"{folder}/{OUT}/"))


def _describe(member: tarfile.TarInfo, folder: Path) -> tarfile.TarInfo:
    """Record the times in nanoseconds, as GNU tar does, and no owner."""
    path = folder / member.name
    status = path.lstat()
    times = {"mtime": status.st_mtime_ns, "ctime": status.st_ctime_ns}
    member.pax_headers = {name: f"{Decimal(value).scaleb(-9):f}" for name, value in times.items()}
    if member.issym():
        member.linkname = _relative_target(path, folder)
    return member.replace(uid=0, gid=0, uname="", gname="", deep=False)


def _relative_target(link: Path, folder: Path) -> str:
    """Return a link's target from its own folder. `{out}` is absolute, but is restored in another place."""
    resolved = os.path.realpath(link)
    named = os.path.normpath(link.parent / link.readlink())
    is_same = _is_inside(named, folder) and os.path.realpath(named) == resolved
    return os.path.relpath(named if is_same else resolved, link.parent)


def extract_files(artifact: Artifact, folder: Path, prefix: str = "") -> list[tarfile.TarInfo]:
    """Write the stored files whose names start with `prefix`, and return what `restore_times` needs.

    They are written in place, so the folder must be one that is discarded after an error.
    """
    make_folder(folder)
    folder = folder.resolve()
    if ARCHIVE not in artifact.names:
        _extract_indexed(artifact, folder, prefix)
        return []

    with _open_archive(artifact) as tar:
        members = [member for member in tar if member.name.startswith(prefix)]
        if any(member.issym() or member.islnk() for member in members):  # their targets may have any name
            members = tar.getmembers()
        tar.extractall(folder, _vacating(members, folder), filter=_filter_member)  # noqa: S202  # the filter `data`

    if is_shared_with_group(folder.stat().st_mode):
        for member in members:
            if not member.issym():
                inherit_permissions(folder / member.name)
    return members


@contextmanager
def _open_archive(artifact: Artifact) -> Iterator[tarfile.TarFile]:
    try:
        with tarfile.open(fileobj=_open_array(artifact[ARCHIVE]), mode="r:") as tar:
            yield tar
    except tarfile.TarError as error:
        raise StoreError(f"{artifact.address} has invalid files ({error}); run `features verify`") from None


def _vacating(members: Iterable[tarfile.TarInfo], folder: Path) -> Iterator[tarfile.TarInfo]:
    """Remove what an earlier archive has put in each member's place. `tarfile` would write through a link."""
    is_used = any(folder.iterdir())
    for member in members:
        if is_used:
            _vacate(_require_inside(member.name, folder), member.isdir())
        yield member


def _vacate(path: Path, keeps_folder: bool) -> None:
    if not path.is_dir(follow_symlinks=False):
        path.unlink(missing_ok=True)
    elif not keeps_folder:
        shutil.rmtree(path)


def _require_inside(name: str, folder: Path) -> Path:
    """Return a member's path. The job's own programs lie beside the command's folders, and a store is untrusted."""
    parent, last = os.path.split(folder / name)
    path = os.path.normpath(os.path.join(os.path.realpath(parent), last))  # noqa: PTH118
    if not _is_inside(path, folder):
        raise tarfile.FilterError(f"{name!r} is outside {CODE} and {OUT}")
    return Path(path)


def _filter_member(member: tarfile.TarInfo, destination: str | Path) -> tarfile.TarInfo:
    """Apply the filter `data`, but keep the permissions. A folder stays writable, so that it can be deleted."""
    folder = Path(destination)
    top, _, rest = os.path.normpath(member.name).partition("/")
    if top not in (CODE, OUT) or not (rest or member.isdir()):  # its name suffices, since no link leads elsewhere
        raise tarfile.FilterError(f"{member.name!r} is outside {CODE} and {OUT}")

    checked = tarfile.data_filter(member, str(folder))
    if member.issym():
        parent = _require_inside(checked.name, folder).parent
        _require_inside(os.path.relpath(parent / checked.linkname, folder), folder)
        return checked
    if member.islnk():
        _require_inside(checked.linkname, folder)
    owner = stat.S_IRWXU if member.isdir() else stat.S_IRUSR
    return checked.replace(mode=member.mode & 0o777 | owner, deep=False)


def restore_times(members: Sequence[tarfile.TarInfo], folder: Path) -> None:
    """Set the exact modification times, also of links, on the members that still exist.

    No call sets the time of the last change, by which `getctime` finds a checkpoint. So they change in their old order.
    """
    moments = {member: _nanoseconds(member, "ctime") for member in members}
    waiting = set(sorted(set(moments.values()))[-_MAX_TICKS:])
    previous = 0
    for member, moment in sorted(moments.items(), key=itemgetter(1)):
        path = folder / member.name
        if not os.path.lexists(path):
            continue
        previous = _set_time(path, member, after=previous if moment in waiting else 0)
        waiting.discard(moment)


def _nanoseconds(member: tarfile.TarInfo, name: str) -> int:
    return int(Decimal(member.pax_headers.get(name, member.mtime)).scaleb(9))


def _set_time(path: Path, member: tarfile.TarInfo, after: int) -> int:
    """Return the time of this change, which is later than `after` unless the file system counts whole seconds."""
    modified = _nanoseconds(member, "mtime")
    for pause in (*_PAUSES, 0):
        os.utime(path, ns=(modified, modified), follow_symlinks=False)
        changed = path.lstat().st_ctime_ns
        if changed > after:
            break
        time.sleep(pause)
    return changed


def changed_paths(before: dict[Path, os.stat_result], after: dict[Path, os.stat_result]) -> Collection[Path]:
    """Compare two results of `list_tree`, and return the paths that are new or have changed."""

    def version(status: os.stat_result) -> tuple[int, ...]:
        return status.st_ino, status.st_mode, status.st_size, status.st_mtime_ns, status.st_ctime_ns

    return [path for path, status in after.items() if path not in before or version(before[path]) != version(status)]


def _extract_indexed(artifact: Artifact, folder: Path, prefix: str) -> None:
    """Write the files of an earlier release, which has stored only their names and bytes."""
    contents = _open_array(artifact[_CONTENTS])
    for name, start, stop in json.loads(artifact[_INDEX][:].tobytes()):
        if not name.startswith(prefix):
            continue
        if not _is_inside(os.path.normpath(folder / name), folder):
            raise StoreError(f"{artifact.address} has the invalid file name {name!r}; run `features verify`")
        if stop > len(artifact[_CONTENTS]):
            raise StoreError(f"{artifact.address} lacks the end of its files; run `features verify`")

        path = Path(os.path.normpath(folder / name))
        make_folder(path.parent)
        contents.seek(start)
        with OutputFile(path) as file:
            for position in range(start, stop, _BLOCK_BYTES):
                file.write(contents.read(min(_BLOCK_BYTES, stop - position)))
        inherit_permissions(path)


def _open_array(array: LazyArray) -> io.BufferedReader:
    """Read in blocks, since thousands of small files may share a compressed chunk."""
    return io.BufferedReader(_ArrayReader(array), _BLOCK_BYTES)


class _ArrayReader(io.RawIOBase):
    """An array of bytes as a file."""

    def __init__(self, array: LazyArray) -> None:
        self._array = array
        self._position = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = os.SEEK_SET, /) -> int:
        origins = {os.SEEK_SET: 0, os.SEEK_CUR: self._position, os.SEEK_END: len(self._array)}
        self._position = origins[whence] + offset
        return self._position

    def readinto(self, buffer: Any, /) -> int:
        block = self._array[self._position : self._position + len(buffer)].tobytes()
        buffer[: len(block)] = block
        self._position += len(block)
        return len(block)


class _ArrayWriter(io.RawIOBase):
    """A file that appends to an artifact's archive."""

    def __init__(self, out: ArtifactWriter) -> None:
        self._out = out
        self._position = 0

    def tell(self) -> int:
        return self._position

    def write(self, data: Any, /) -> int:
        self._out.append(ARCHIVE, np.frombuffer(data, np.uint8))
        self._position += len(data)
        return len(data)
