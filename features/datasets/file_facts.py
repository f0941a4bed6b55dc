"""A cache of small facts about precomputed files, such as their lengths, so that listing opens no unchanged file.

Every plan and several jobs list the dataset, and on a network file system each `open` is a request to the server. So
all facts of one kind are in one file in the work folder. It may be deleted at any time. If it is damaged or cannot be
written, the precomputed files are read instead.
"""

import hashlib
import json
import os
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any, Self

from features import __version__
from features.utils.files.atomic import write_text
from features.video.scan_cache.signature import SETTLED_NS

# Timestamps with fractions of a second advance with the kernel's clock, which ticks at least every 10 ms.
_FINE_SETTLED_NS = 20_000_000


class FileFacts:
    """The facts in one cache file, or in none if `file` is None. Leaving a `with` block saves the new ones."""

    def __init__(self, file: Path | None) -> None:
        self._file = file
        self._has_changed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._file is not None and self._has_changed:
            body = json.dumps(self._facts)
            with suppress(OSError):
                write_text(self._file, f"{_checksum(body)}\n{body}")
            self._has_changed = False

    def get[T](self, paths: Sequence[Path], read: Callable[[], T], settings: str = "") -> T:
        """Return `read()`, which is called only if the size, times or inode of a file have changed.

        `read` returns plain JSON data, and `settings` is whatever it depends on besides the files. Its errors are not
        cached, since they may be temporary.
        """
        if self._file is None:
            return read()
        try:
            statuses = [path.stat() for path in paths]
        except OSError:
            return read()  # the reader explains what is wrong
        name = _short_hash([settings, *map(str, paths)])
        signature = _short_hash([(each.st_size, each.st_mtime_ns, each.st_ctime_ns, each.st_ino) for each in statuses])
        if name in self._facts and self._facts[name][0] == signature:
            cached: T = self._facts[name][1]
            return cached
        is_settled = all(map(_wait_until_settled, statuses))
        fact = read()
        if is_settled:
            self._facts[name] = [signature, fact]
            self._has_changed = True
        return fact

    @cached_property
    def _facts(self) -> dict[str, list[Any]]:
        """Hash of the paths and settings -> the files' signature and the fact."""
        assert self._file is not None
        with suppress(OSError, ValueError):
            checksum, _, body = self._file.read_text("utf-8").partition("\n")
            if checksum == _checksum(body):
                return dict(json.loads(body))
        return {}


def _wait_until_settled(status: os.stat_result) -> bool:
    """Return whether any further change to a file is certain to alter its times, waiting at most 20 ms for that."""
    has_fine_times = status.st_ctime_ns % 10**9 != 0
    remaining = status.st_ctime_ns + (_FINE_SETTLED_NS if has_fine_times else SETTLED_NS) - time.time_ns()
    if remaining > _FINE_SETTLED_NS:
        return False
    if remaining > 0:
        time.sleep(remaining / 1e9)
    return True


def _checksum(body: str) -> str:
    """Hash the cache's content, since facts enter keys, and the version, since another may read files differently."""
    return _short_hash([__version__, body])


def _short_hash(values: Sequence[object]) -> str:
    return hashlib.blake2b(ascii(values).encode(), digest_size=12).hexdigest()
