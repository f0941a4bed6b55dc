"""Counts what a file server would be asked: Python's calls that look up, open or list a path in one folder."""

import builtins
import io
import os
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

FUNCTIONS = (
    (os, "stat"),
    (os, "lstat"),
    (os, "open"),
    (os, "scandir"),
    (os, "listdir"),
    (io, "open"),
    (builtins, "open"),
)


@contextmanager
def count_file_calls(folder: Path) -> Iterator[Counter[tuple[str, str]]]:
    """Yield (function, path) -> number of calls so far, for the paths in a folder and all relative ones."""
    calls: Counter[tuple[str, str]] = Counter()

    def counting(name: str, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*args: Any, **kwargs: Any) -> Any:
            if args and isinstance(args[0], str | Path):
                path = str(args[0])
                if path.startswith(str(folder)) or not path.startswith(os.sep):
                    calls[name, path] += 1
            return function(*args, **kwargs)

        return call

    originals = [(module, name, vars(module)[name]) for module, name in FUNCTIONS]
    try:
        for module, name, function in originals:
            setattr(module, name, counting(name, function))
        yield calls
    finally:
        for module, name, function in originals:
            setattr(module, name, function)
