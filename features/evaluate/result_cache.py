"""Each system's metrics under one protocol as a JSON file, so that an edit of one model evaluates no other again.

The files are in the work folder, not in the store, where another version or another user's file could supply a result.
"""

import hashlib
import json
import os
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
from pydantic import TypeAdapter

from features import __version__
from features.errors import Unwritable
from features.utils.files.atomic import write_text

RETENTION_SECONDS = 14 * 86_400.0  # after an entry's last use


def content_key(*values: Any) -> str:
    """Return the SHA-256 of plain data, arrays and dataclasses, in their order. Raises TypeError for anything else.

    Every field of a dataclass counts, unless its metadata says that it is `versioned` by another field.
    """
    hashed = hashlib.sha256()
    for part in _serialise(values):
        hashed.update(part)
    return hashed.hexdigest()


def _serialise(value: Any) -> Iterator[bytes | memoryview]:
    if value is None or isinstance(value, str | int | float):
        yield f"{value!a}\0".encode()
    elif isinstance(value, Mapping | list | tuple):
        yield b"[%d\0" % len(value)
        for entry in value.items() if isinstance(value, Mapping) else value:
            yield from _serialise(entry)
    elif is_dataclass(value):
        names = (each.name for each in fields(value) if not each.metadata.get("versioned"))
        yield from _serialise({name: getattr(value, name) for name in names})
    elif not (array := np.ascontiguousarray(value)).dtype.hasobject:
        yield f"{array.dtype.str}{array.shape}\0".encode()
        yield array.data
    else:
        raise TypeError(f"a {type(value).__name__} cannot be part of a cache key; pass plain data or a dataclass")


class ResultCache[Result]:
    """A folder with the results of one function, by the key of all its arguments.

    A file starts with a checksum of its key and its content, so a damaged or renamed one is computed again.
    """

    def __init__(self, folder: Path, kind: type[Result]) -> None:
        self._folder, self._adapter = folder, TypeAdapter(kind)

    def call(self, compute: Callable[..., Result], *arguments: Any) -> Result:
        """Return `compute(*arguments)`, from the cache if it has that call. It must depend on nothing else."""
        key = content_key(_source_digest(), arguments)
        path = self._folder / f"{key}.json"
        with suppress(OSError, ValueError):
            return self._read(path, key)
        result = compute(*arguments)
        # Python's json module keeps every bit of a float, and names that are not valid Unicode.
        text = json.dumps(self._adapter.dump_python(result))
        with suppress(Unwritable):  # the folder may be another user's, which costs only time
            write_text(path, _with_checksum(key, text))
        return result

    def _read(self, path: Path, key: str) -> Result:
        content = path.read_text(encoding="ascii")
        text = content.partition("\n")[2].removesuffix("]")
        if content != _with_checksum(key, text):
            raise ValueError(f"{path} is damaged")
        with suppress(OSError):
            os.utime(path)
        return self._adapter.validate_python(json.loads(text))

    def prune(self) -> None:
        """Delete the entries that have not been used for two weeks."""
        for path in self._folder.glob("?" * 64 + ".json"):
            with suppress(OSError):  # another run deleted it first, or it belongs to another user
                if time.time() - path.stat().st_mtime > RETENTION_SECONDS:
                    path.unlink()


def _with_checksum(key: str, text: str) -> str:
    """Return the JSON of [checksum, result], with the result's `text` on a line of its own."""
    return f'["{content_key(key, text)}",\n{text}]'


@cache
def _source_digest() -> str:
    """Return a digest of the code that computes metrics, so that another version never reads this one's entries."""
    files = sorted(Path(__file__).parent.rglob("[!.]*.py"))
    return content_key(__version__, np.__version__, [hashlib.sha256(file.read_bytes()).hexdigest() for file in files])
