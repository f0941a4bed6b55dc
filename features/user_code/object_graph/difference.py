"""What differs between two object graphs, as JSON and raw arrays."""

import collections
import copyreg
import enum
import pickle
import re
import sys
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import cache
from pathlib import PurePath
from types import FunctionType, MethodType, ModuleType
from typing import Any

import numpy as np

from features.user_code.object_graph.nodes import (
    CONTAINERS,
    FACTORIES,
    SCALARS,
    WORDS,
    Place,
    children,
    describe_place,
    find_named,
    generator_state,
    is_constructed,
    is_generator,
    is_network,
    is_tensor,
    loaded_torch,
    type_name,
)


class _Unsupported(Exception):
    """A value cannot be stored."""


_ENCODING_ERRORS = (_Unsupported, ValueError, TypeError, RuntimeError)


class Difference:
    """What must change in the graph `fresh` to make it equal `fitted`. Each comes from its own import of `own` modules.

    changes  [operation, place, value] for each change, as JSON. The operation `lose` marks a value that cannot be
             stored, and `{"lost": ...}` such a part of a value
    blobs    the data of the arrays, as uint8
    opaque   the places of objects that may differ inside, where no change reaches, such as a cache or a search index
    lost     describes each part that `encode_partly` has left out

    `skipped` are the (module, name) of variables that are not compared.
    """

    def __init__(
        self,
        fitted: dict[str, Any],
        fresh: dict[str, Any],
        own: Mapping[str, ModuleType],
        device: str,
        skipped: Collection[tuple[str, str]] = (),
    ) -> None:
        self.blobs: list[np.ndarray] = []
        self.opaque: list[Place] = []
        self.lost: list[str] = []
        self._skipped, self._in_state = skipped, False
        self._own, self._device = own, device
        self._places: dict[int, Place] = {}  # of the objects that both graphs have
        self._paired: set[int] = set()
        self._storages: dict[int, int] = {}  # address of a new tensor's memory -> that of the fitted one
        self._numbers: dict[int, int] = {}  # of the objects that are stored
        self._alive: list[Any] = []  # so that no ID is used twice
        pending = list(self._compare(fitted, fresh, ()))
        self.changes = [self._change(*each) for each in pending]

    def encode_partly(self, value: Any) -> Any:
        """Encode a value that shares nothing with the graphs. A part that cannot be stored is marked as lost."""
        self._places, self._numbers, self._in_state = {}, {}, True
        return self._encode_entry(value)

    def _encode_entry(self, value: Any) -> Any:
        numbers, blobs = len(self._numbers), len(self.blobs)
        try:
            return self._encode(value)
        except _ENCODING_ERRORS:
            self._undo(numbers, blobs)
            if not self._in_state:
                return {"lost": f"a {type(value).__name__}"}
            self.lost.append(f"the text {value!r:.60}" if isinstance(value, str) else f"a {type(value).__name__}")
            return {"lost": self.lost[-1]}

    def _undo(self, numbers: int, blobs: int) -> None:
        while len(self._numbers) > numbers:
            self._numbers.popitem()
        del self.blobs[blobs:]

    def _compare(self, fitted: Any, fresh: Any, place: Place) -> Iterator[tuple[str, Place, Any]]:
        if fitted is fresh or (id(fitted) in self._places and id(fresh) in self._paired):
            return
        ours, theirs = children(fitted, self._own), children(fresh, self._own)
        mutable = isinstance(fitted, np.ndarray) or is_tensor(fitted) or is_generator(fitted)
        alike = type_name(fitted) == type_name(fresh) and id(fitted) not in self._places
        if isinstance(fitted, type | FunctionType):
            alike = alike and fitted.__qualname__ == fresh.__qualname__
        if alike and self._has_left_storage(fitted, fresh):
            yield "set", place, fitted
        elif ours is None or theirs is None:
            equal = id(fitted) not in self._places and not is_generator(fitted) and _is_equal(fitted, fresh)
            in_place = alike and mutable and id(fresh) not in self._paired and _has_same_layout(fitted, fresh)
            if in_place or (equal and not isinstance(fitted, (*SCALARS, str))):
                self._pair(fitted, fresh, place)
            if equal and _may_differ_inside(fitted, fresh):
                self.opaque.append(place)
            if not equal:
                yield "fill" if in_place else "set", place, fitted
        elif not alike or id(fresh) in self._paired or not _keeps_order(fitted, ours, theirs):
            yield "set", place, fitted
        else:
            self._pair(fitted, fresh, place)
            if isinstance(fitted, FunctionType) and _may_differ_inside(fitted, fresh):
                self.opaque.append(place)
            yield from self._compare_parts(fitted, ours, theirs, place)

    def _compare_parts(
        self, fitted: Any, ours: Mapping[Any, Any], theirs: Mapping[Any, Any], place: Place
    ) -> Iterator[tuple[str, Place, Any]]:
        module = fitted.__name__ if isinstance(fitted, ModuleType) else ""
        yield from (("delete", (*place, step), None) for step in theirs if step not in ours)
        for step, value in ours.items():
            if step not in theirs:
                if not isinstance(value, ModuleType):
                    yield "set", (*place, step), value
            elif is_network(fitted) and step[1] in _hook_tables() and theirs[step]:
                if not _has_same_hooks(value, theirs[step]):
                    yield "set", (*place, step), value
            elif not module or (module, step[1]) not in self._skipped:
                yield from self._compare(value, theirs[step], (*place, step))

    def _has_left_storage(self, fitted: Any, fresh: Any) -> bool:
        """Return whether only the new tensor shares memory with another, as with `spectral_norm`. A fill hits both."""
        if not is_tensor(fitted):
            return False
        with suppress(RuntimeError, ValueError):  # sparse and uninitialised tensors have no storage
            ours, theirs = (each.untyped_storage().data_ptr() for each in (fitted, fresh))
            return bool(theirs and self._storages.setdefault(theirs, ours) != ours)
        return False

    def _pair(self, fitted: Any, fresh: Any, place: Place) -> None:
        self._places[id(fitted)] = place
        self._paired.add(id(fresh))

    def _change(self, operation: str, place: Place, value: Any) -> list[Any]:
        numbers, blobs = len(self._numbers), len(self.blobs)
        try:
            if operation != "fill":
                return [operation, place, self._encode(value)]
            return [
                operation,
                place,
                self._encode(generator_state(value)) if is_generator(value) else self._data(value),
            ]
        except _ENCODING_ERRORS:
            self._undo(numbers, blobs)
            return ["lose", place, f"{describe_place(place)}, a {type(value).__name__}"]

    def _encode(self, value: Any) -> Any:
        if type(value) in SCALARS or (type(value) is str and WORDS.fullmatch(value)):
            return value
        if id(value) in self._places:
            return {"at": self._places[id(value)]}
        if id(value) in self._numbers:
            return {"same": self._numbers[id(value)]}
        self._alive.append(value)
        number = self._numbers[id(value)] = len(self._alive)
        return {"number": number, **self._data(value)}

    def _data(self, value: Any) -> dict[str, Any]:
        if is_tensor(value):
            return self._tensor(value)
        if type(value) in (np.ndarray, np.memmap) or isinstance(value, np.generic):
            return self._array(np.asarray(value)) | {"scalar": isinstance(value, np.generic)}
        if type(value) in CONTAINERS.values():
            return self._container(value)
        if is_generator(value):
            return {"generator": type(value).__module__.partition(".")[0], "class": type(value).__name__} | {
                "state": self._encode(generator_state(value))
            }
        if loaded_torch() and isinstance(value, loaded_torch().Size | loaded_torch().dtype | loaded_torch().device):
            return {"torch": type(value).__name__, "value": list(value) if isinstance(value, tuple) else str(value)}
        if isinstance(value, str) and value == self._device:
            return {"device": True}
        if isinstance(value, np.dtype):
            return self._array(np.empty(0, value)) | {"only_dtype": True}
        if isinstance(value, type) or (callable(value) and hasattr(value, "__name__") and not is_network(value)):
            return {"named": self._name(value)}
        return self._instance(value)

    def _array(self, array: np.ndarray) -> dict[str, Any]:
        if array.dtype.hasobject or array.dtype.kind not in "biufcV":
            raise _Unsupported
        self.blobs.append(np.array(array, order="C").reshape(-1).view(np.uint8))
        dtype = np.lib.format.dtype_to_descr(array.dtype)
        return {"array": len(self.blobs) - 1, "dtype": dtype, "shape": array.shape}

    def _tensor(self, tensor: Any) -> dict[str, Any]:
        torch = loaded_torch()
        if type(tensor) not in (torch.Tensor, torch.nn.Parameter) or tensor.layout != torch.strided or tensor.is_meta:
            raise _Unsupported
        flat = torch.empty(tensor.shape, dtype=tensor.dtype).copy_(tensor.detach()).reshape(-1)
        self.blobs.append(flat.view(torch.uint8).numpy())
        facts = {"dtype": str(tensor.dtype), "shape": list(tensor.shape), "gpu": tensor.device.type != "cpu"}
        kind = {"parameter": isinstance(tensor, torch.nn.Parameter), "gradient": tensor.requires_grad}
        return {"tensor": len(self.blobs) - 1, **facts, **kind}

    def _container(self, value: Any) -> dict[str, Any]:
        factory = getattr(getattr(value, "default_factory", None), "__name__", "")
        if factory not in FACTORIES:
            raise _Unsupported
        entries = [
            [key if type(key) is str else self._encode(key), self._encode_entry(entry)]
            for key, entry in (value.items() if isinstance(value, dict) else ())
        ] or [self._encode_entry(entry) for entry in value]
        extra = {"factory": factory, "maxlen": getattr(value, "maxlen", None)}
        return {"container": type(value).__name__, "entries": entries, **extra}

    def _name(self, value: Any) -> list[str]:
        """Return the module and the name under which `find_named` finds a class or function."""
        for module in (getattr(value, "__module__", None) or "", "torch.nn.functional"):
            for name in (getattr(value, "__qualname__", ""), value.__name__):
                if module in sys.modules and find_named(module, name, self._own) is value:
                    return [module, name]
        raise _Unsupported

    def _instance(self, value: Any) -> dict[str, Any]:
        name = self._name(cls := type(value))
        if isinstance(value, enum.Enum):
            return {"named": [name[0], f"{name[1]}.{value.name}"]}
        if isinstance(value, tuple) and hasattr(value, "_fields"):
            return {"record": name, "entries": [self._encode_entry(entry) for entry in value]}
        try:
            reduced: list[Any] = [*value.__reduce_ex__(2), None]
        except Exception as error:
            raise _Unsupported from error
        create, arguments, state, *rest = reduced
        plain = create is copyreg.__newobj__ or getattr(create, "__name__", "") == "newObj"  # type: ignore[attr-defined]
        if any(rest) or not ((plain and arguments == (cls,)) or (create is cls and is_constructed(name))):
            raise _Unsupported
        return {"instance": name, "arguments": self._encode(None if plain else arguments), "state": self._encode(state)}


def has_lost_part(encoded: Any) -> bool:
    """Return whether a part of an encoded value, or of a change, is marked as lost."""
    if isinstance(encoded, dict):
        return "lost" in encoded or any(map(has_lost_part, encoded.values()))
    return isinstance(encoded, list) and any(map(has_lost_part, encoded))


@cache
def _hook_tables() -> set[str]:
    """Name the attributes with a torch module's hooks. Their keys count through the process, so they are no places."""
    return {name for name in vars(loaded_torch().nn.Module()) if "_hooks" in name}


def _has_same_hooks(first: Mapping[int, Any], second: Mapping[int, Any]) -> bool:
    return len(first) == len(second) and all(map(_is_equal, first.values(), second.values(), strict=True))


def _is_equal(first: Any, second: Any) -> bool:
    """Compare two values that have no parts. Those that cannot be compared are taken to be equal if their types are."""
    try:
        return _has_equal_value(first, second)
    except ValueError, TypeError, RuntimeError:  # sparse tensors, arrays of objects
        return True


def _has_equal_value(first: Any, second: Any) -> bool:
    if type_name(first) != type_name(second):
        return False
    if is_tensor(first):
        return first.dtype == second.dtype and first.device == second.device and bool(first.equal(second))
    if isinstance(first, np.ndarray | np.generic):
        return first.dtype == second.dtype and bool(np.array_equal(first, second))
    if isinstance(first, enum.Enum):
        return bool(first.name == second.name)
    if isinstance(first, set | frozenset):
        return sorted(map(_text, first)) == sorted(map(_text, second))
    if isinstance(first, dict | tuple | list | collections.deque | PurePath):
        return _text(first) == _text(second) and not re.search(r"array\(|tensor\(", _text(first))
    if callable(first) and hasattr(first, "__qualname__"):
        return bool(first.__qualname__ == second.__qualname__)
    return bool(first == second) if isinstance(first, (*SCALARS, str, bytes, complex)) else True


def _may_differ_inside(first: Any, second: Any) -> bool:
    """Return whether two values that are taken to be equal may not be. Their pickles are only compared."""
    if hasattr(type(first), "cache_info"):
        return bool(first.cache_info().currsize)
    plain = isinstance(first, (*SCALARS, str, np.ndarray, enum.Enum, type, ModuleType, MethodType)) or is_tensor(first)
    if plain or (hasattr(type(first), "__get__") and not isinstance(first, FunctionType)):
        return False
    try:
        return pickle.dumps(_enclosed(first)) != pickle.dumps(_enclosed(second))
    except Exception:
        return True


def _enclosed(value: Any) -> Any:
    """Replace a function with the data in its closure and its default arguments."""
    if not isinstance(value, FunctionType):
        return value
    parts = [*(cell.cell_contents for cell in value.__closure__ or ()), *(value.__defaults__ or ())]
    return [part for part in parts if not isinstance(part, type | FunctionType | MethodType | ModuleType)]


def _text(value: Any) -> str:
    return re.sub(r" at 0x\w+", "", repr(value))


def _has_same_layout(first: Any, second: Any) -> bool:
    if is_generator(first):
        return True
    usable = first.device == second.device if is_tensor(first) else second.flags.writeable
    return bool(usable and (first.shape, first.dtype) == (second.shape, second.dtype))


def _keeps_order(value: Any, ours: Mapping[Any, Any], theirs: Mapping[Any, Any]) -> bool:
    """Return whether changing the entries of a container one by one gives the same container."""
    if isinstance(value, tuple):  # it cannot be changed
        return len(ours) == len(theirs) and all(_is_unchanged(ours[step], theirs[step]) for step in ours)
    if isinstance(value, list):
        return len(ours) >= len(theirs)
    shared = [step for step in theirs if step in ours]
    return not isinstance(value, dict) or list(ours)[: len(shared)] == shared


def _is_unchanged(first: Any, second: Any) -> bool:
    return _is_equal(first, second) and _text(first) == _text(second)
