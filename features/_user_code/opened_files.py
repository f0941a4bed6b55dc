"""The files that the user's code depends on: digests for the key, and a record of those that it reads besides."""

# ruff: noqa: PTH100, PTH112, PTH113, PTH117  (unlike Path's methods, these never raise and follow no link)

import hashlib
import importlib.util
import math
import os
import sys
import threading
import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from features._user_code.modules import is_installed

# The statistic of an artifact: path -> digest of the files that its code read, but that its key does not cover.
OPENED_FILES = "opened_files"
MAX_RECORDED = 100
_SYSTEM_FOLDERS = ("/proc", "/sys", "/dev", "/etc", "/run", "/usr/lib", "/usr/share", "/System", "/private/etc")
_BESIDE = "<code>/"
_watching: list["FileWatch"] = []


def files_in(path: Path) -> list[Path]:
    """List a file, or the files below a folder except hidden ones and bytecode."""
    if not path.is_dir():
        return [path]
    found = []
    for folder, folders, names in os.walk(path):
        folders[:] = [name for name in folders if name != "__pycache__" and not name.startswith(".")]
        found += [file for name in names if not name.startswith(".") and (file := Path(folder, name)).is_file()]
    return sorted(found)


def content_digest(path: Path) -> str:
    """Return the SHA-256 of a file, or one digest of a folder's names and contents; "" if there is neither."""
    if os.path.isdir(path):
        listed = [(file.relative_to(path).as_posix(), content_digest(file)) for file in files_in(path)]
        return hashlib.sha256(ascii(listed).encode()).hexdigest()
    with suppress(OSError, ValueError):
        if path.is_file():
            stat = path.stat()
            # A file system's clock is coarse, so a file that was just written may change again unseen.
            recent = time.time() - stat.st_mtime < 2 and time.monotonic()
            return _file_digest(
                path.absolute(), (stat.st_size, stat.st_mtime_ns, stat.st_ctime_ns, stat.st_ino, recent)
            )
    return ""


@lru_cache(maxsize=1024)
def _file_digest(path: Path, signature: object) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def locate_recorded(name: str, code_folder: Path) -> Path:
    """Return the path of a file in a record."""
    return Path(os.path.normpath(code_folder / name.removeprefix(_BESIDE)) if name.startswith(_BESIDE) else name)


def changed_files(recorded: Any, code_folder: Path) -> list[str]:
    """Return the files of a record whose content differs. One that is absent, as on another machine, is left out."""
    files = {name: locate_recorded(name, code_folder) for name in recorded} if isinstance(recorded, Mapping) else {}
    changed = (file for name, file in files.items() if os.path.isfile(file) and content_digest(file) != recorded[name])
    return list(dict.fromkeys(map(os.path.relpath, changed)))


class FileWatch:
    """Notes the files that code opens through Python. `named` are those that a library may open by itself.

    A record names a file from the working folder if the code does, and else from the code's folder.
    """

    def __init__(self, code_folder: Path, keyed: Collection[Path], named: Iterable[Path]) -> None:
        self.started = time.time()
        self._code_folder, self._keyed, self._folder = code_folder, keyed, Path.cwd()
        self._read = {(os.path.abspath(file), file.is_absolute()): None for file in named}
        self._written: set[str] = set()
        self._ignored_threads: set[int | None] = set()
        self._entries: dict[tuple[str, bool], tuple[str, str, float] | None] = {}

    @contextmanager
    def active(self) -> Iterator[None]:
        """Watch this thread, and those that start in the block."""
        _install_hook()
        self._ignored_threads = {thread.ident for thread in threading.enumerate()} - {threading.get_ident()}
        _watching.append(self)
        try:
            yield
        finally:
            _watching.remove(self)

    def note(self, file: str, flags: int) -> None:
        """Note that a file is opened."""
        if threading.get_ident() not in self._ignored_threads:
            path = os.path.abspath(file)
            if flags & (os.O_WRONLY | os.O_RDWR):
                self._written.add(path)
            else:
                self._read.setdefault((path, os.path.isabs(file)))

    def record(self, after: float = -math.inf, before: float = math.inf) -> dict[str, str]:
        """Return name -> digest of the files that the code only read, and that were last changed in this period."""
        found: dict[str, str] = {}
        for read in (read for read in self._read.copy() if read[0] not in self._written):
            if read not in self._entries:
                self._entries[read] = self._describe(Path(read[0]), read[1])
            if (entry := self._entries[read]) and after <= entry[2] < before:
                found[entry[0]] = entry[1]
            if len(found) == MAX_RECORDED:
                break
        return found

    def _describe(self, path: Path, absolute: bool) -> tuple[str, str, float] | None:
        if path.parent.name == "__pycache__":
            with suppress(ValueError):
                path = Path(importlib.util.source_from_cache(str(path)))
        if _is_in_store(path):  # first, because a model opens one file per video there
            return None
        library = is_installed(path) or any(map(path.is_relative_to, _SYSTEM_FOLDERS)) or _is_metadata(path)
        if library or not os.path.isfile(path) or path.resolve() in self._keyed:
            return None
        name = _BESIDE + os.path.relpath(path, self._code_folder) if absolute else os.path.relpath(path, self._folder)
        changed = path.stat().st_mtime
        return name, content_digest(path), 0.0 if changed > time.time() else changed  # a clock may be wrong


def _is_metadata(path: Path) -> bool:
    return (
        path.parent.suffix in (".egg-info", ".dist-info")
        or path.name == "pyvenv.cfg"
        or path.is_relative_to(sys.prefix + "/share")
    )


def _is_in_store(path: Path) -> bool:
    return any((folder / "format").is_file() and (folder / "objects").is_dir() for folder in path.parents[:4])


@cache
def _install_hook() -> None:
    sys.addaudithook(_on_event)  # Python cannot remove it, so it does nothing outside a watch


def _on_event(event: str, arguments: tuple[Any, ...]) -> None:
    if _watching and event == "open" and isinstance(arguments[0], str | bytes | os.PathLike):
        if sys._getframe().f_back and sys._getframe(1).f_globals.get("__name__") == "tokenize":
            return  # the source lines of a traceback, which torch records when it is seeded
        with suppress(OSError):
            _watching[-1].note(os.fsdecode(arguments[0]), arguments[2])
