"""Unpacking of untrusted zip and tar archives. Only plain files are written, without their owners or modes."""

import gzip
import logging
import lzma
import shutil
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path, PurePosixPath
from typing import IO, NamedTuple

from features.errors import DatasetError, NoSpace
from features.utils.files.atomic import inherit_permissions, make_folder
from features.utils.text.formatting import format_count, format_size

LOGGER = logging.getLogger(__name__)

# zipfile raises RuntimeError for an encrypted member or an unknown compression.
UNREADABLE = (
    *(tarfile.TarError, zipfile.BadZipFile, gzip.BadGzipFile, zlib.error, lzma.LZMAError),
    *(EOFError, ValueError, RuntimeError, FileExistsError, NotADirectoryError),
)


class Member(NamedTuple):
    """An entry other than a folder. Neither library reads more than its declared `size`."""

    name: str
    size: int
    is_file: bool
    open: Callable[[], IO[bytes] | None]


def unpack(archive: Path, folder: Path, name: str) -> None:
    """Unpack an archive, called `name` in messages, into an empty folder. Raises DatasetError if it is invalid."""
    try:
        with _open_members(archive) as members:
            files = [(member, folder / _relative_path(member.name)) for member in members if member.is_file]
            if not files:
                raise ValueError("it has no files")
            require_space(name, sum(member.size for member, _ in files), folder.parent)
            for member, path in files:
                _write(member, path)
    except UNREADABLE as error:
        raise DatasetError(f"cannot unpack {archive} ({error}); download it again, or unpack it yourself") from None
    if skipped := [member.name for member in members if not member.is_file]:
        count = format_count(len(skipped), "link or special file", "links or special files")
        LOGGER.warning("%s: skipped %s, such as %r", name, count, skipped[0])


def require_space(name: str, size: int, folder: Path) -> None:
    """Raise NoSpace unless `size` bytes fit into a folder."""
    if size > (free := shutil.disk_usage(folder).free):
        raise NoSpace(
            f"{name} needs {format_size(size)} in {folder}, but {format_size(free)} are free; free up disk space, or "
            "set another 'root'"
        )


@contextmanager
def _open_members(archive: Path) -> Iterator[list[Member]]:
    if tarfile.is_tarfile(archive):
        with tarfile.open(archive) as tar:
            entries = [each for each in tar if not each.isdir()]
            _require_complete(tar)
            yield [Member(each.name, each.size, each.isfile(), partial(tar.extractfile, each)) for each in entries]
        return
    with zipfile.ZipFile(archive) as file:
        yield [
            Member(each.filename, each.file_size, not stat.S_ISLNK(each.external_attr >> 16), partial(file.open, each))
            for each in file.infolist()
            if not each.filename.endswith("/")
        ]


def _require_complete(tar: tarfile.TarFile) -> None:
    """Check a listed archive's end marker and checksum. tarfile takes a cut or damaged header for the end."""
    assert tar.fileobj is not None
    tar.fileobj.seek(tar.offset)
    if tar.fileobj.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
        raise ValueError("it is truncated or damaged")
    while tar.fileobj.read(1 << 20):
        pass


def _relative_path(name: str) -> PurePosixPath:
    path = PurePosixPath(name.replace("\\", "/"))
    if path.is_absolute() or ".." in path.parts or not path.parts:
        raise ValueError(f"its member {name!r} is outside its folder")
    return path


def _write(member: Member, path: Path) -> None:
    make_folder(path.parent)
    stream = member.open()
    assert stream is not None
    with stream, path.open("wb") as file:
        shutil.copyfileobj(stream, file)
    inherit_permissions(path)
