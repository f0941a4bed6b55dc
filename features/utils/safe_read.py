"""Reading files that others made. Whatever goes wrong becomes one line that names the file.

Every reader works inside `reading`. Parsers that a file can crash, or keep busy forever, also run in a subprocess:
`features.utils.subprocess_reader`.
"""

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import fields
from errno import EINVAL
from pathlib import Path
from typing import Any, TypeVar

from features.errors import FeaturesError, PackageMissing, SourceError, StoreError, Transient, Unreachable
from features.utils.urls import redact

LOGGER = logging.getLogger("features")
Place = TypeVar("Place")
Record = TypeVar("Record")

# Where a shell puts the pipe of `<(command)`. The user named it on purpose.
GIVEN = Path("/dev/fd")
LONGEST_TEXT = 120
# How each pointer of Git LFS begins, and its largest size (git-lfs/docs/spec.md).
POINTER = b"version https://git-lfs.github.com/spec/"
LARGEST_POINTER = 1024


@contextmanager
def reading(
    path: Path, expected: str, raises: type[FeaturesError] = SourceError, advice: str = "get it again"
) -> Iterator[None]:
    """Turn any error of the block into one line: what the file should be, what is wrong, what to do.

    Raises `raises`, also if the path is a pipe or a device, which may never end. If `raises` is SourceError, errors
    of the machine (memory, rights, a disk) are raised as Transient.
    """
    refuse_endless(path, raises)
    try:
        refuse_pointer(path, raises)
        yield
    except (PackageMissing, ImportError):
        raise
    except FeaturesError as error:
        raise error if isinstance(error, raises) else raises(str(error)) from error
    except Exception as error:
        if is_transient(error):
            kind = Transient if raises is SourceError else raises
            raise kind(f"{path}: {error_text(error)}; check the file, its rights and its disk") from error
        raise raises(f"{path} is no {expected}, or damaged ({error_text(error)}); {advice}") from error


def readable(places: Iterable[Place], read: Callable[[Place], Record]) -> Iterator[Record]:
    """Call `read` for each place. If one cannot be read, log a warning and go on with the next.

    Raises Unreachable if a server fails: what it holds is not damaged.
    """
    for place in places:
        try:
            yield read(place)
        except Unreachable:
            raise
        except StoreError as error:
            LOGGER.warning("%s", error)
        except OSError as error:
            name, reason = error.filename or place, error.strerror or error
            LOGGER.warning("%s cannot be read (%s); check the rights on it", redact(str(name)), redact(str(reason)))


def from_record(kind: type[Record], found: Mapping[str, Any]) -> Record:
    """A dataclass from its fields in a file that another version of this program may have written.

    Fields that this version does not know are left out. So a later version can add some.
    """
    known = {each.name for each in fields(kind)}  # type: ignore[arg-type]
    return kind(**{name: value for name, value in found.items() if name in known})


def is_transient(error: Exception) -> bool:
    """True if the machine (memory, rights, a disk) caused an error, not the bytes of the file."""
    # Libraries raise OSError without a number for damaged files, and EINVAL for offsets that are not in the file.
    of_system = isinstance(error, OSError) and error.errno not in (None, EINVAL)
    return of_system or isinstance(error, MemoryError)


def refuse_endless(path: Path, raises: type[FeaturesError] = SourceError) -> None:
    """Raise `raises` if the path is a pipe or a device, for example a link to /dev/zero."""
    if path.exists() and not path.is_file() and not path.is_dir() and path.parent != GIVEN:
        raise raises(f"{path} is no file but a pipe or a device, which may never end; remove it")


def refuse_pointer(path: Path, raises: type[FeaturesError] = SourceError) -> None:
    """Raise `raises` if the file is a Git LFS pointer: a clone without Git LFS has it in place of the real file."""
    if path.is_file() and path.stat().st_size < LARGEST_POINTER and path.read_bytes().startswith(POINTER):
        raise raises(f"{path} is a Git LFS pointer, not the file itself; run `git lfs pull` in its folder")


def error_text(error: Exception) -> str:
    """The message of an error, shortened. With the name of its class if the message alone does not explain it."""
    text = " ".join(redact(str(error)).split())
    if "allow_pickle" in text:  # NumPy's message tells the user to allow them
        text = "it holds Python objects, which are not opened"
    elif isinstance(error, MemoryError):
        text = "it asks for more memory than there is"
    elif isinstance(error, OSError) and error.strerror:
        text = error.strerror
    elif not text or not isinstance(error, ValueError | OSError):
        text = f"{type(error).__name__}: {text}".removesuffix(": ")
    return text if len(text) <= LONGEST_TEXT else f"{text[: LONGEST_TEXT - 3]}..."
