"""Arrays as npy files, and numbers that are remembered instead of read again."""

import hashlib
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

from features.errors import SourceError
from features.utils.atomic import written


def write_array(path: Path, array: np.ndarray) -> None:
    """Write an npy file, whatever its suffix."""
    with written(path) as partial, partial.open("wb") as file:
        np.save(file, array)


def write_blocks(path: Path, shape: tuple[int, ...], kind: np.dtype[Any], blocks: Iterable[np.ndarray]) -> None:
    """Write an npy file of this shape from blocks of rows. Only one block is in memory."""
    kind = kind.newbyteorder("<")
    with written(path) as partial, partial.open("wb") as file:
        np.lib.format.write_array_header_1_0(file, {"descr": kind.str, "fortran_order": False, "shape": shape})
        for block in blocks:
            file.write(np.ascontiguousarray(block, kind).data)


def remembered(folder: Path, sources: Sequence[Path], read: Callable[[], np.ndarray]) -> np.ndarray:
    """What `read` returns. It is kept in the folder and read only once for the same files (path, size, times).

    Reading all masks of a benchmark takes up to a minute; a plan must not. The folder may be removed at any time. Where
    it cannot be written, the files are read each time.
    """
    known = folder / f"{_signature(sources)}.npy"
    with suppress(OSError, ValueError, EOFError):
        found: np.ndarray = np.load(known, allow_pickle=False)
        return found
    made = read()
    with suppress(OSError):
        write_array(known, made)
    return made


def remembered_count(folder: Path | None, sources: Iterable[Path], count: Callable[[], int]) -> int:
    """What `count` returns, remembered in the folder, if there is one; 1 where the files cannot be read.

    So a video with a damaged file is listed, and the error names this video alone when the file is imported.
    """
    try:
        return count() if folder is None else int(remembered(folder, list(sources), lambda: np.array([count()]))[0])
    except (SourceError, OSError):
        return 1


def _signature(sources: Sequence[Path]) -> str:
    seen = hashlib.sha256()
    for path in sources:
        status = path.stat()
        line = (str(path.absolute()), status.st_size, status.st_mtime_ns, status.st_ctime_ns, status.st_ino)
        seen.update(f"{line}\n".encode("utf-8", "backslashreplace"))
    return seen.hexdigest()
