"""Applying a stored difference to a new object graph. It comes from a store, so nothing in it is trusted."""

import collections
import importlib
import random
import re
from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import Any

import numpy as np

from features.user_code.object_graph import trees
from features.user_code.object_graph.nodes import (
    CONTAINERS,
    FACTORIES,
    SCALARS,
    WORDS,
    LostValueError,
    NotCarried,
    children,
    describe_place,
    find_named,
    is_constructed,
    is_generator,
    is_tensor,
    set_generator_state,
)

# An attribute, or a part of a torch module, as it appears in the state of its object.
_ATTRIBUTE = re.compile(r"\.(?:_modules|__dict__(?:\['_(?:modules|parameters|buffers)'\])?)\['(\w+)'\]")


class Patch:
    """Applies the changes of a `Difference` to a new graph. Raises LookupError or ValueError if they do not fit."""

    def __init__(self, blobs: Sequence[np.ndarray], own: Mapping[str, ModuleType], device: str) -> None:
        self._blobs, self._own, self._device = blobs, own, device
        self._root: dict[str, Any] = {}
        self._objects: dict[int, Any] = {}
        self._place: list[Sequence[Any]] = []  # of the value that is being decoded, to name a lost one
        self._in_state = False

    def apply(self, root: dict[str, Any], changes: Sequence[Sequence[Any]]) -> None:
        """Change `root` in place. All places refer to the graph as it is before."""
        self._root = root
        parents = [self._at(place[:-1]) for _, place, _ in changes]
        values = [
            NotCarried(value) if operation == "lose" else self._decode_part(value, *place)
            for operation, place, value in changes
        ]
        for (operation, place, _), parent, value in zip(changes, parents, values, strict=True):
            kind, key = place[-1]
            if operation == "skip":  # it is decoded only because another change may share its parts
                continue
            if operation == "fill":
                _fill(self._part(parent, kind, key), value)
            elif not self._is_open(parent) or (kind == "." and key.startswith("__")):
                raise LookupError(describe_place(place))
            else:
                _assign(parent, kind, key, value, operation == "delete")
                trees.complete_estimator(parent)

    def decode(self, data: Any) -> Any:
        """Rebuild the value of `Difference.encode_partly`."""
        self._in_state = True
        return self._decode_part(data, ("[", "state"))

    def _decode_part(self, data: Any, *steps: Sequence[Any]) -> Any:
        self._place += steps
        value = self._decode(data)
        del self._place[-len(steps) :]
        return value

    def _decode_items(self, entries: Sequence[Any]) -> list[Any]:
        return [self._decode_part(entry, ("[", number)) for number, entry in enumerate(entries)]

    def _lost(self, description: str) -> NotCarried:
        place = _ATTRIBUTE.sub(r".\1", describe_place(self._place))
        if self._in_state:
            return NotCarried(description, in_state=True, place=place)
        return NotCarried(f"{place}, {description}")

    def _is_open(self, value: Any) -> bool:
        return isinstance(value, list | dict) or children(value, self._own) is not None

    def _at(self, place: Sequence[Sequence[Any]]) -> Any:
        value = self._root
        for kind, key in place:
            value = self._part(value, kind, key)
        return value

    def _part(self, value: Any, kind: str, key: Any) -> Any:
        if kind == "[" and isinstance(value, list | tuple | dict):
            return value[key]
        return (children(value, self._own) or {})[kind, key]

    def _decode(self, data: Any) -> Any:
        if not isinstance(data, dict):
            if not isinstance(data, SCALARS) and not WORDS.fullmatch(data):
                raise ValueError(f"{data!r} is not plain text")
            return data
        if "lost" in data:
            return self._lost(data["lost"])
        if "at" in data:
            return self._at(data["at"])
        if "same" in data:
            return self._objects[data["same"]]
        value = self._objects[data.get("number", 0)] = self._create(data)
        return value

    def _create(self, data: dict[str, Any]) -> Any:
        if "array" in data:
            array = self._blobs[data["array"]].copy().view(np.lib.format.descr_to_dtype(_descr(data["dtype"])))
            array = array.reshape(data["shape"])
            if data.get("only_dtype"):
                return array.dtype
            return array[()] if data["scalar"] else array
        if "tensor" in data or "torch" in data:
            return self._from_torch(data)
        if "container" in data:
            return self._container(data)
        if "generator" in data:
            return self._generator(data)
        if "device" in data:
            return self._device
        if "record" in data:
            return tuple.__new__(self._named(data["record"]), self._decode_items(data["entries"]))
        return self._named(data["named"]) if "named" in data else self._instance(data)

    def _from_torch(self, data: dict[str, Any]) -> Any:
        import torch

        if data.get("torch") == "Size":
            return torch.Size(data["value"])
        if data.get("torch") == "device":
            return torch.device("cpu" if data["value"] == "cpu" else self._device)
        dtype = getattr(torch, (data.get("dtype") or data["value"]).removeprefix("torch."))
        if not isinstance(dtype, torch.dtype):
            raise ValueError(f"{dtype!r} is no dtype")
        if "torch" in data:
            return dtype
        tensor = torch.empty(data["shape"], dtype=dtype)
        tensor.reshape(-1).view(torch.uint8).numpy()[:] = self._blobs[data["tensor"]]
        tensor = tensor.to(self._device) if data["gpu"] else tensor
        return (
            torch.nn.Parameter(tensor, data["gradient"])
            if data["parameter"]
            else tensor.requires_grad_(data["gradient"])
        )

    def _container(self, data: dict[str, Any]) -> Any:
        kind = CONTAINERS[data["container"]]
        if kind in (tuple, set, frozenset):
            return kind(self._decode_items(data["entries"]))
        extra = {collections.defaultdict: (FACTORIES[data["factory"]],), collections.deque: ((), data["maxlen"])}
        container = self._objects[data["number"]] = kind(*extra.get(kind, ()))
        for entry in data["entries"]:
            if isinstance(container, dict):
                key = entry[0] if isinstance(entry[0], str) else self._decode(entry[0])
                container[key] = self._decode_part(entry[1], ("[", key))
            else:
                container.append(self._decode_part(entry, ("[", len(container))))
        return container

    def _generator(self, data: dict[str, Any]) -> Any:
        generator: Any
        if data["generator"] == "torch":
            generator = importlib.import_module("torch").Generator()
        else:
            kinds = {"Generator": np.random.default_rng, "RandomState": np.random.RandomState, "Random": random.Random}
            generator = kinds[data["class"]]()
        set_generator_state(generator, self._decode(data["state"]))
        return generator

    def _named(self, name: Sequence[str]) -> Any:
        if (found := find_named(name[0], name[1], self._own)) is None:
            raise LookupError(".".join(name))
        return found

    def _instance(self, data: dict[str, Any]) -> Any:
        cls = self._named(data["instance"])
        constructed = is_constructed(data["instance"])
        arguments = trees.current_arguments(cls, self._decode(data["arguments"]) or ())
        instance = cls(*arguments) if constructed else cls.__new__(cls)
        self._objects[data["number"]] = instance
        if (state := self._decode_part(data["state"], (".", "__dict__"))) is None:
            return instance
        if hasattr(cls, "__setstate__"):
            try:
                instance.__setstate__(trees.current_state(cls, state))
            except LostValueError:  # it cannot do without that part, but `score` may do without it
                return self._lost(f"a {cls.__name__}")
        else:
            for part in state if isinstance(state, tuple) else (state,):  # attributes, then slots
                for name, value in (part or {}).items():
                    _assign(instance, ".", name, value, delete=False)
        trees.complete_estimator(instance)
        return instance


def _descr(descr: Any) -> Any:
    """Restore the tuples of a dtype's description, which JSON has turned into lists."""
    return descr if isinstance(descr, str) else [tuple(field) for field in descr]


def _fill(target: Any, value: Any) -> None:
    """Change an array, tensor or generator in place, because other objects may share it."""
    if is_generator(target):
        set_generator_state(target, value)
    elif is_tensor(target):
        target.data.copy_(value)
    elif isinstance(target, np.ndarray) and not isinstance(target, np.memmap):
        target[...] = value
    else:
        raise LookupError(f"a {type(target).__name__} cannot be filled")


def _assign(parent: Any, kind: str, key: Any, value: Any, delete: bool) -> None:
    if kind == "." and isinstance(parent, type):
        if delete:
            delattr(parent, key)
        else:
            setattr(parent, key, value)
    elif kind == "." and hasattr(type(parent), "__slots__") and hasattr(type(parent), key):
        if delete:
            object.__delattr__(parent, key)
        else:
            object.__setattr__(parent, key, value)
    elif delete:
        del (vars(parent) if kind == "." else parent)[key]
    elif isinstance(parent, list) and key == len(parent):
        parent.append(value)
    else:
        (vars(parent) if kind == "." else parent)[key] = value
