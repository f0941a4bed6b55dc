"""Checks a torch file before torch reads it. A bad file could crash torch's reader, or keep it busy for ever.

This runs in a process of its own. It unpickles the file with harmless classes in place of the real ones.
"""

import pickle
import zipfile
from _compat_pickle import IMPORT_MAPPING, NAME_MAPPING
from collections import OrderedDict
from pathlib import Path
from typing import IO, Any, Literal

# Longest name of a class. If a name has 100,000 characters, torch needs more than a minute for its error message.
LONGEST_NAME = 200
# Number of objects before the parameters in files from before torch 1.6: a magic number, a protocol, sizes of numbers.
BEFORE = 3

Use = Literal["object", "mapping", "list"]


def check_torch_file(path: Path) -> set[str]:
    """Unpickle the structure of a torch file, without its numbers. Returns the classes and functions that it names.

    Simple errors are left to torch, which reports them.

    Raises NameError if the name of a class is too long to be real, and MemoryError if the check cannot finish.
    """
    return set(pickled_globals(path))


def pickled_globals(path: Path) -> dict[str, Use]:
    """The same check. Returns each class or function with what the file uses it as."""
    named: dict[str, Use] = {}
    if not zipfile.is_zipfile(path):
        with path.open("rb") as file:
            _load(file, BEFORE + 1, named)
        return named
    with zipfile.ZipFile(path) as archive:
        for name in archive.namelist():
            if name.endswith("data.pkl"):
                with archive.open(name) as file:
                    _load(file, 1, named)
    return named


def _load(file: IO[bytes], times: int, named: dict[str, Use]) -> None:
    try:
        for _ in range(times):
            _Unpickler(file, named).load()
    except (NameError, MemoryError):
        raise
    except Exception:  # torch reports it
        return


class Anything:
    """Replaces any class and any function of a file. It does nothing."""

    def __init__(self, *_: Any, **__: Any) -> None: ...

    def __setstate__(self, state: Any) -> None: ...


class _AnyMapping:
    """Replaces a `defaultdict` or another subclass of dict: torch fills only plain containers."""

    def __new__(cls, *_: Any, **__: Any) -> Any:
        return OrderedDict()


class _AnyList:
    """Replaces a `deque` or a subclass of list."""

    def __new__(cls, *_: Any, **__: Any) -> Any:
        return []


STAND_INS: dict[Use, Any] = {"object": Anything, "mapping": _AnyMapping, "list": _AnyList}


def _recorder(name: str, named: dict[str, Use]) -> type:
    """A stand-in that records in `named` whether the file fills its instances."""

    class Recorder(Anything):
        def __setitem__(self, key: Any, value: Any) -> None:
            named[name] = "mapping"

        def append(self, value: Any) -> None:
            named[name] = "list"

    return Recorder


class _Unpickler(pickle.Unpickler):
    def __init__(self, file: IO[bytes], named: dict[str, Use]) -> None:
        super().__init__(file, encoding="latin1")
        self._named = named

    def find_class(self, module: str, name: str) -> Any:
        if len(module) + len(name) > LONGEST_NAME:
            raise NameError(f"a class with a name of {len(name):,} letters")
        # Names of Python 2, which torch writes, in those of Python 3.
        module, name = NAME_MAPPING.get((module, name), (IMPORT_MAPPING.get(module, module), name))
        self._named.setdefault(f"{module}.{name}", "object")
        return OrderedDict if name == "OrderedDict" else _recorder(f"{module}.{name}", self._named)

    def persistent_load(self, pid: Any) -> Any:
        return Anything()
