"""Error handling for untrusted input files: any failure becomes a one-line error that names the file.

Every file reader runs inside `reading`. Parsers that a malformed file can crash or hang also run in a subprocess:
`features.utils.readers.subprocess_reader`.
"""

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import fields
from errno import EINVAL
from pathlib import Path
from typing import Any
from zipfile import BadZipFile

from features.errors import FeaturesError, PackageMissing, SourceError, StoreError, Transient, Unreachable
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.text.urls import redact

LOGGER = logging.getLogger("features")

# Shells put the pipe of `<(command)` here. The user passed it on purpose, so it is allowed.
PROCESS_SUBSTITUTION_FOLDER = Path("/dev/fd")
MAX_ERROR_LENGTH = 120
# The prefix and the maximum size of a Git LFS pointer file (git-lfs/docs/spec.md).
LFS_POINTER_PREFIX = b"version https://git-lfs.github.com/spec/"
MAX_LFS_POINTER_BYTES = 1024


@contextmanager
def reading(
    path: Path, expected: str, raises: type[FeaturesError] = SourceError, advice: str = "download or copy it again"
) -> Iterator[None]:
    """Convert any error raised while reading a file into a one-line error that names the file and a remedy.

    The exception of a signal handler, such as a caller's time limit, passes unchanged.

    Args:
        path: The file that the block reads.
        expected: What the file should be, without an article, such as "list of videos".
        raises: The error class to raise.
        advice: The remedy to suggest if the file is invalid.

    Raises:
        FeaturesError: An instance of `raises`, if the block fails or `path` is a pipe, a device or a Git LFS pointer.
        Transient: If `raises` is SourceError and the cause is the system (memory, permissions, disk), not the file.
    """
    reject_special_file(path, raises)
    try:
        reject_lfs_pointer(path, raises)
        yield
    except PackageMissing, ImportError:
        raise
    except FeaturesError as error:
        raise_if_from_handler(error)
        raise error if isinstance(error, raises) else raises(str(error)) from error
    except Exception as error:
        raise_if_from_handler(error)
        # zipfile reports a failed read as "not a zip file".
        cause = error.__context__ if isinstance(error, BadZipFile) else error
        if isinstance(cause, Exception) and is_transient(cause):
            kind = Transient if raises is SourceError else raises
            raise kind(f"{path}: {error_text(cause)}; check the file, its permissions and its disk") from error
        raise raises(f"{path} is not a valid {expected}, or is damaged ({error_text(error)}); {advice}") from error


def read_each[Location, Record](places: Iterable[Location], read: Callable[[Location], Record]) -> Iterator[Record]:
    """Yield `read(place)` for each location, and skip unreadable ones with a warning.

    Raises Unreachable if a server fails, because that does not mean that its files are damaged.
    """
    for place in places:
        try:
            yield read(place)
        except Unreachable:
            raise
        except StoreError as error:
            raise_if_from_handler(error)
            LOGGER.warning("%s", error)
        except OSError as error:
            raise_if_from_handler(error)
            name, reason = error.filename or place, error.strerror or error
            LOGGER.warning("%s cannot be read (%s); check its permissions", redact(str(name)), redact(str(reason)))


def from_record[Record](kind: type[Record], found: Mapping[str, Any]) -> Record:
    """Build a dataclass from a stored record, ignoring unknown fields so that later versions can add some."""
    field_names = {each.name for each in fields(kind)}  # type: ignore[arg-type]
    return kind(**{name: value for name, value in found.items() if name in field_names})


def is_transient(error: Exception) -> bool:
    """Return whether an error was caused by the system (memory, permissions, disk) and not by the file's content."""
    # Libraries raise OSError without an errno for damaged files, and EINVAL for offsets outside the file.
    is_system_error = isinstance(error, OSError) and error.errno not in (None, EINVAL)
    return is_system_error or isinstance(error, MemoryError)


def reject_special_file(path: Path, raises: type[FeaturesError] = SourceError) -> None:
    """Raise `raises` if the path is a pipe or a device, for example a link to /dev/zero."""
    # A failed system call makes each test false, so "neither file nor folder" proves nothing.
    special_types = (path.is_fifo, path.is_char_device, path.is_block_device, path.is_socket)
    is_special = not path.is_file() and any(has_type() for has_type in special_types)
    if is_special and path.parent != PROCESS_SUBSTITUTION_FOLDER:
        raise raises(f"{path} is a pipe or a device, not a regular file; remove it")


def reject_lfs_pointer(path: Path, raises: type[FeaturesError] = SourceError) -> None:
    """Raise `raises` if the file is a Git LFS pointer, which a clone without Git LFS has instead of the real file."""
    if (
        path.is_file()
        and path.stat().st_size < MAX_LFS_POINTER_BYTES
        and path.read_bytes().startswith(LFS_POINTER_PREFIX)
    ):
        raise raises(f"{path} is a Git LFS pointer, not the file itself; run `git lfs pull` in its folder")


def error_text(error: Exception) -> str:
    """Return an error's message on one short line, with the class name if the message alone is unclear."""
    text = " ".join(redact(str(error)).split())
    if "allow_pickle" in text:  # NumPy's own message advises the user to enable pickles
        text = "it contains pickled Python objects, which are not loaded"
    elif isinstance(error, MemoryError):
        text = "it needs more memory than is available"
    elif isinstance(error, OSError) and error.strerror:
        text = error.strerror
    elif not text or not isinstance(error, ValueError | OSError):
        text = f"{type(error).__name__}: {text}".removesuffix(": ")
    return text if len(text) <= MAX_ERROR_LENGTH else f"{text[: MAX_ERROR_LENGTH - 3]}..."
