"""A restricted unpickler for plain containers, numbers, strings, and NumPy arrays and scalars.

Object arrays may contain only plain arrays, which is how `np.save` writes ragged lists.

A pickle is a program. Here it may refer only to the names that NumPy and plain containers need, and each name resolves
to a safe substitute below. A file therefore cannot run arbitrary code, and an array's shape is checked against its
bytes before the array is allocated.
"""

import io
import math
import pickle
import pickletools
import re
import zipfile
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

import numpy as np

from features.errors import SourceError
from features.utils.readers.safe_read import reading
from features.utils.readers.subprocess_reader import read_in_subprocess

# Numbers and fixed-length strings. Object, record and datetime dtypes are rejected.
_DTYPE = re.compile("[biufUS][0-9]{1,6}")
_ARRAY = "numpy.ndarray"
# Default factories of defaultdicts. They may be named but are never called.
_FACTORIES = ("dict", "list", "int", "float", "str", "tuple")
# Opcodes whose argument is a memo index. The unpickler grows its memo table to that size.
_MEMO_OPCODES = {"PUT", "BINPUT", "LONG_BINPUT"}


def read_plain_pickle(path: Path, start: int = 0) -> Any:
    """Safely load a pickle of plain data: dicts, lists, tuples, sets, numbers, strings and arrays.

    Supports protocols 0 to 5, including pickles from Python 2. Ordered and default dicts become dicts, and NumPy
    scalars become Python values. The pickle starts at byte `start`; in an npy file it follows the header.

    Raises SourceError if the pickle is truncated or refers to anything else.
    """
    with reading(path, "pickle of plain data"):
        return read_in_subprocess(_unpickle_file, path, start)


def _unpickle_file(path: Path, start: int) -> Any:
    """Load the pickle at byte offset `start` with the restricted unpickler, which allows only plain data."""
    return _unpickle(path, path.read_bytes()[start:])


def read_torch_pickle(path: Path) -> Any:
    """Like `read_plain_pickle`, for plain data that `torch.save` wrote. It needs no torch, and rejects tensors."""
    with reading(path, "torch file of plain data"):
        return read_in_subprocess(_unpickle_torch_file, path)


def _unpickle_torch_file(path: Path) -> Any:
    with path.open("rb") as file:
        is_archive = file.read(4) == b"PK\x03\x04"  # as torch checks; `is_zipfile` would hide a failed read
    if is_archive:
        with zipfile.ZipFile(path) as archive:
            return _unpickle(path, archive.read(f"{archive.namelist()[0].partition('/')[0]}/data.pkl"))
    with path.open("rb") as file:
        for _ in range(3):  # before torch 1.6, a magic number, the protocol and type sizes come first
            list(pickletools.genops(file))
        return _unpickle(path, file.read())


def _unpickle(path: Path, data: bytes) -> Any:
    if not data:
        raise SourceError(f"{path} is empty; download it again")
    try:
        _check_memo_size(data)
        # Python 2 strings are bytes, and latin-1 preserves every byte.
        return _resolve(_RestrictedUnpickler(io.BytesIO(data), encoding="latin1").load(), {})
    except _ForbiddenError as error:
        raise SourceError(f"{path} was rejected: {error}, and only plain data is read from pickles") from None
    except RecursionError:
        raise SourceError(f"{path} was rejected: it is nested too deeply") from None
    except (pickle.UnpicklingError, EOFError, MemoryError, OverflowError, *_MALFORMED_ERRORS) as error:
        reason = " ".join(str(error).split())[:120] or type(error).__name__
        advice = "download it again" if path.suffix not in (".json", ".txt", ".csv") else "is it another format?"
        raise SourceError(f"{path} is not a complete pickle ({reason}); {advice}") from None


# Errors that Python's unpickler raises for malformed input.
_MALFORMED_ERRORS = (ValueError, TypeError, AttributeError, KeyError, IndexError)


class _ForbiddenError(Exception):
    """A pickle refers to something other than plain data, which the message names."""


def _check_memo_size(data: bytes) -> None:
    """Reject a pickle whose memo table would be larger than the pickle itself. Executes nothing."""
    for opcode, argument, _ in pickletools.genops(data):
        if opcode.name in _MEMO_OPCODES and isinstance(argument, int) and argument > len(data):
            raise ValueError(f"memo index {argument} exceeds its size of {len(data)} bytes")


@dataclass
class _Dtype:
    """A placeholder for a dtype: first its code, then its state with the byte order."""

    code: str
    order: str = "|"

    def __setstate__(self, state: Any) -> None:
        if not isinstance(state, tuple) or any(part is not None for part in state[2:5]):
            raise _ForbiddenError("it contains an array of records")
        self.order = state[1]

    def real(self) -> np.dtype[Any]:
        """Return the NumPy dtype that this stub describes, if it is an allowed one."""
        if not _DTYPE.fullmatch(self.code) or self.order not in ("<", ">", "|", "="):
            raise _ForbiddenError(f"it contains an array of {self.code!r}")
        return np.dtype(self.order + self.code)


class _Array:
    """A placeholder for an array, empty until its state is set."""

    value: np.ndarray | None = None

    def __setstate__(self, state: Any) -> None:
        _, shape, dtype, fortran, data = state
        order = "F" if fortran else "C"
        self.value = (
            _array_of_arrays(data, shape) if _holds_objects(dtype) else _array_from_bytes(data, dtype, shape, order)
        )


def _holds_objects(dtype: Any) -> bool:
    return isinstance(dtype, _Dtype) and dtype.code in ("O", "O4", "O8")


def _array_of_arrays(data: Any, shape: Any) -> np.ndarray:
    """Build an object array (n,) of plain arrays. They must be complete already, which rules out cycles."""
    if not isinstance(data, list) or shape != (len(data),):
        raise _ForbiddenError("it contains an array of objects")
    array = np.empty(len(data), object)
    for index, entry in enumerate(data):
        value = entry.value if isinstance(entry, _Array) else entry
        if not isinstance(value, np.ndarray) or value.dtype == object:
            raise _ForbiddenError("it contains an array of objects")
        array[index] = value
    return array


def _array_from_bytes(data: Any, dtype: Any, shape: Any, order: str) -> np.ndarray:
    kind = _numpy_dtype(dtype)
    raw = data.encode("latin-1") if isinstance(data, str) else data
    if not isinstance(raw, bytes | bytearray):
        raise _ForbiddenError("it contains an array of objects")
    if len(raw) != math.prod(shape) * kind.itemsize or min(shape, default=0) < 0:
        raise ValueError(f"it contains an array of shape {shape} with {len(raw)} bytes")
    return np.frombuffer(bytearray(raw), kind).reshape(shape, order="F" if order == "F" else "C")


def _numpy_dtype(dtype: Any) -> np.dtype[Any]:
    if not isinstance(dtype, _Dtype):
        raise _ForbiddenError("it contains an array of an unknown type")
    return dtype.real()


def _canonical_module(module: str) -> str:
    """Normalise a module name: NumPy 1 uses `numpy.core.`, NumPy 2 `numpy._core.`, Python 2 `__builtin__`."""
    for private in ("numpy._core.", "numpy.core."):
        module = module.replace(private, "numpy.") if module.startswith(private) else module
    return "builtins" if module == "__builtin__" else module


class _RestrictedUnpickler(pickle.Unpickler):
    """An unpickler with an allowlist. Names resolve to bound methods, so a pickle cannot alter shared state."""

    def find_class(self, module: str, name: str) -> Any:
        """Resolve a name from the allowlist. Raises _ForbiddenError for any other name."""
        key = _canonical_module(module), name
        allowed: dict[tuple[str, str], Any] = {
            ("numpy", "ndarray"): _ARRAY,
            ("numpy", "dtype"): self._build_dtype,
            ("numpy.multiarray", "_reconstruct"): self._reconstruct,
            ("numpy.multiarray", "scalar"): self._build_scalar,
            ("numpy.numeric", "_frombuffer"): self._frombuffer,
            ("collections", "OrderedDict"): self._build_dict,
            ("collections", "defaultdict"): self._build_dict,
            ("_codecs", "encode"): self._encode_latin1,
            ("builtins", "set"): set,
            ("builtins", "frozenset"): frozenset,
            ("builtins", "bytes"): self._no_bytes,
            **{("builtins", factory): factory for factory in _FACTORIES},
        }
        if key not in allowed:
            raise _ForbiddenError(f"it refers to {module}.{name}")
        return allowed[key]

    def persistent_load(self, pid: Any) -> NoReturn:
        """Reject references to objects outside the file."""
        raise _ForbiddenError("it refers to something outside the file")

    def _build_dict(self, *arguments: Any) -> dict[Any, Any]:
        pairs = [argument for argument in arguments if not isinstance(argument, str)]
        return dict(*pairs)

    def _build_dtype(self, code: Any, *_: Any) -> _Dtype:
        return _Dtype(str(code))

    def _reconstruct(self, kind: Any, *_: Any) -> _Array:
        """Replace NumPy's `_reconstruct`: return an empty array stub for the pickle to fill."""
        if kind != _ARRAY:
            raise _ForbiddenError("it contains an array of another class")
        return _Array()

    def _frombuffer(self, data: Any, dtype: Any, shape: Any, order: Any) -> np.ndarray:
        """Replace NumPy's `_frombuffer` with a version that validates dtype and size."""
        return _array_from_bytes(data, dtype, shape, order)

    def _build_scalar(self, dtype: Any, data: Any) -> Any:
        return _array_from_bytes(data, dtype, (), "C").item()

    def _no_bytes(self) -> bytes:
        """Return `b""`, which protocols before 3 encode as a call."""
        return b""

    def _encode_latin1(self, text: str, coding: str = "latin1") -> bytes:
        if coding not in ("latin1", "latin-1"):
            raise _ForbiddenError(f"it encodes text as {coding!r}")
        return text.encode("latin-1")


def _resolve(value: Any, done: dict[int, Any]) -> Any:
    """Replace array placeholders by arrays, visiting each container once however often it is referenced."""
    if id(value) in done:
        return done[id(value)]
    resolver = _RESOLVERS.get(type(value))
    if resolver is None:
        if not isinstance(value, bool | int | float | complex | str | bytes | np.ndarray | None):
            raise _ForbiddenError(f"it contains {type(value).__name__}")
        return value
    done[id(value)] = result = resolver(value, done)
    return result


def _resolve_array(value: _Array, done: dict[int, Any]) -> np.ndarray:
    if value.value is None:
        raise ValueError("it contains an array without content")
    return value.value


_RESOLVERS: dict[type, Callable[[Any, dict[int, Any]], Any]] = {
    dict: lambda value, done: {key: _resolve(entry, done) for key, entry in value.items()},
    list: lambda value, done: [_resolve(entry, done) for entry in value],
    tuple: lambda value, done: tuple(_resolve(entry, done) for entry in value),
    set: lambda value, done: {_resolve(entry, done) for entry in value},
    frozenset: lambda value, done: frozenset(_resolve(entry, done) for entry in value),
    _Array: _resolve_array,
}
