"""The Python objects that can be stored as JSON and raw arrays. `difference` writes them, and `patch` reads them.

Unlike a pickle, the result names no function to call. Applying it sets values, and creates instances of the user's own
classes, of torch modules and of scikit-learn estimators, without their constructors. Text is limited to plain words,
so a store cannot choose a path.
"""

import collections
import enum
import importlib
import random
import re
import sys
from collections.abc import Mapping, Sequence
from types import FunctionType, ModuleType
from typing import Any, NoReturn

import numpy as np

# The steps from the root to a value. Each is "." and an attribute, or "[" and a key.
Place = tuple[tuple[str, Any], ...]

_LIBRARIES = re.compile(
    r"(torch\.(nn|distributions)|(torchvision|timm)\.(models|layers|ops)|sklearn)(\.(?!__main__|tests|conftest)\w+)*"
)
_NAMESPACES = {("types", "SimpleNamespace"), ("argparse", "Namespace")}
CONTAINERS: dict[str, Any] = {
    each.__name__: each
    for each in (
        list,
        tuple,
        set,
        frozenset,
        dict,
        collections.OrderedDict,
        collections.defaultdict,
        collections.Counter,
    )
} | {"deque": collections.deque}
FACTORIES: dict[str, Any] = {each.__name__: each for each in (list, dict, set, int, float)} | {"": None}
WORDS = re.compile(r"[\w +-]*|\d+(\.\d+)+\.?\w*")  # or a version
SCALARS = (type(None), bool, int, float)


class LostValueError(LookupError):
    """The user's code used a `NotCarried`. `in_state` says whether `fit` returned the value, or left it elsewhere."""

    in_state = False


class NotCarried:
    """Takes the place of a value that cannot be stored. Any use raises, so that it is never silently replaced."""

    def __init__(self, name: str, in_state: bool = False, place: str = "") -> None:
        self._name = f"{name} in its state" if in_state else name
        self._in_state, self._place = in_state, f" ({place})" if place else ""

    def _fail(self, *arguments: Any, **keywords: Any) -> NoReturn:
        error = LostValueError(
            f"fit left {self._name}, which cannot be stored{self._place}; return its arrays from fit, and rebuild it "
            "in score. For a network or a part of one, create the network in __init__, or return its state_dict"
        )
        error.in_state = self._in_state
        raise error

    __getattr__ = __call__ = __getitem__ = __iter__ = __len__ = __bool__ = __fspath__ = __str__ = _fail
    __eq__ = __contains__ = __float__ = __index__ = __format__ = __enter__ = __exit__ = _fail
    __sub__ = __rsub__ = __rtruediv__ = __rmatmul__ = __array__ = _fail
    __add__ = __radd__ = __mul__ = __rmul__ = __truediv__ = __matmul__ = __setitem__ = _fail
    __lt__ = __le__ = __gt__ = __ge__ = __neg__ = __pow__ = _fail
    __hash__ = object.__hash__


def find_lost_value(error: BaseException) -> LostValueError | None:
    """Return the use of a `NotCarried` that led to an error, even if a library has wrapped it; None if none did."""
    seen: list[BaseException] = []
    cause: BaseException | None = error
    while cause is not None and cause not in seen:
        if isinstance(cause, LostValueError):
            return cause
        seen.append(cause)
        cause = cause.__cause__ or cause.__context__
    return None


def describe_place(place: Sequence[Sequence[Any]]) -> str:
    """Write a place as Python does.

    >>> describe_place([("[", "self"), (".", "bank"), ("[", 0)])
    'self.bank[0]'
    """
    return str(place[0][1]) + "".join(f".{key}" if kind == "." else f"[{key!r}]" for kind, key in place[1:])


def loaded_torch() -> Any:
    """Return torch if it is imported. If not, no value can be one of its objects."""
    return sys.modules.get("torch")


def is_tensor(value: Any) -> bool:
    """Return whether a value is a torch tensor."""
    return bool(loaded_torch()) and isinstance(value, loaded_torch().Tensor)


def is_generator(value: Any) -> bool:
    """Return whether a value is a random generator."""
    kinds = (
        np.random.Generator,
        np.random.RandomState,
        random.Random,
        *([loaded_torch().Generator] if loaded_torch() else []),
    )
    return type(value) in kinds


def generator_state(generator: Any) -> Any:
    """Return the state of a random generator."""
    if isinstance(generator, np.random.Generator):
        return generator.bit_generator.state
    return generator.getstate() if isinstance(generator, random.Random) else generator.get_state()


def set_generator_state(generator: Any, state: Any) -> None:
    """Set the state of a random generator."""
    if isinstance(generator, np.random.Generator):
        generator.bit_generator.state = state
    elif isinstance(generator, random.Random):
        generator.setstate(state)
    else:
        generator.set_state(state)


def children(value: Any, own: Mapping[str, ModuleType]) -> dict[tuple[str, Any], Any] | None:
    """Return step -> part of a value that can be changed in place or holds such values; None for any other."""
    if isinstance(value, ModuleType | type | FunctionType):
        name = value.__name__ if isinstance(value, ModuleType) else value.__module__
        return _attributes(value) if name in own else None
    if isinstance(value, np.ndarray | enum.Enum | NotCarried) or is_tensor(value) or is_generator(value):
        return None
    items: Any = None
    if isinstance(value, dict):
        items = value.items()
    elif type(value) in (list, tuple):
        items = enumerate(value)
    if items is None:
        if not (type(value).__module__ in own or is_network(value) or _is_library(*type_name(value))):
            return None  # the insides of a file, a thread or a connection mean nothing in another process
        slots = [name for each in type(value).__mro__ for name in vars(each).get("__slots__", ())]
        slotted = {(".", name): getattr(value, name) for name in slots if name[0] != "_" and hasattr(value, name)}
        return _attributes(value) | slotted if hasattr(value, "__dict__") or slotted else None
    steps = {("[", key): entry for key, entry in items}
    return steps if all(type(key) in (*SCALARS, str) for _, key in steps) else None


def _attributes(value: Any) -> dict[tuple[str, Any], Any]:
    names = getattr(value, "__dict__", {})
    return {(".", name): each for name, each in names.items() if not name.startswith(("__", "_abc_"))}


def _is_library(module: str, name: str) -> bool:
    return bool(_LIBRARIES.fullmatch(module)) or (module, name) in _NAMESPACES


def type_name(value: Any) -> tuple[str, str]:
    """Name a value's type. Each import of the user's code has its own classes, with equal names."""
    return type(value).__module__, type(value).__qualname__


def is_network(value: Any) -> bool:
    """Return whether a value is a torch module."""
    return bool(loaded_torch()) and isinstance(value, loaded_torch().nn.Module)


def is_constructed(name: Sequence[str]) -> bool:
    """Return whether a class is one of the few whose constructor must run. They only allocate memory."""
    return tuple(name) in {("types", "SimpleNamespace"), ("sklearn.tree._tree", "Tree")}


def find_named(module: str, name: str, own: Mapping[str, ModuleType]) -> Any:
    """Return a class or function that a stored graph may name; None for any other."""
    if module not in own and not _is_library(module, name):
        return None
    first, *rest = name.split(".")
    found = getattr(own.get(module) or importlib.import_module(module), first, None)
    for part in rest:
        found = getattr(found, part, None) if isinstance(found, type) and not part.startswith("__") else None
    origin = getattr(found, "__module__", None) or ""
    if module == "torch.nn.functional":
        return found if origin in (module, "torch._C._nn") else None
    return found if origin == module and (module in own or isinstance(found, type)) else None
