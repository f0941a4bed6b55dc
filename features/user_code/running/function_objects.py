"""Functions that are passed to `features.compute` as objects, as from a notebook.

The key covers the function's code and every value that it refers to, such as a network with its weights. Installed code
counts by its name. If a value cannot be pickled, the key is random, so the results are never reused.
"""

import dis
import hashlib
import importlib.util
import logging
import pickle
import secrets
import sys
from annotationlib import ForwardRef
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, cached_property
from itertools import count
from pathlib import Path
from types import CodeType, FunctionType, MappingProxyType, MethodType, ModuleType, SimpleNamespace
from typing import Any, NamedTuple, ParamSpec, TypeAliasType, TypeVar, TypeVarTuple

from features.errors import ConfigError
from features.user_code.modules import is_installed
from features.user_code.references import IN_MEMORY, map_backends, split_reference
from features.utils.process.signal_errors import raise_if_from_handler


class Registered(NamedTuple):
    """A function, and its digest from before its first call, which may change the values that it refers to."""

    function: Callable[..., Any]
    digest: str


_functions: dict[str, Registered] = {}
# Other special names may hold values, as `__pydantic_fields__` has a model's defaults.
_BOOKKEEPING = frozenset({
    "__annotate__", "__annotate_func__", "__annotations__", "__annotations_cache__", "__conditional_annotations__",
    "__builtins__", "__cached__", "__classdictcell__", "__dict__", "__doc__", "__file__", "__firstlineno__",
    "__loader__", "__path__", "__slotnames__", "__spec__", "__warningregistry__", "__weakref__", "_abc_impl",
})  # fmt: skip


@contextmanager
def registered_functions() -> Iterator[Callable[[str, Any], Any]]:
    """Yield a function that replaces the functions in a kind of feature's entry with references, within the block."""
    references: list[str] = []

    def reference(function: Callable[..., Any]) -> str:
        name = str(getattr(function, "__name__", type(function).__name__)).strip("<>")
        entry = Registered(function, _digest_or_random(function, name))
        # A folder tells functions of one name apart. Artifacts do not record it.
        candidates = (f"{number}/{IN_MEMORY}:{name}" for number in count())
        references.append(next(each for each in candidates if _functions.setdefault(each, entry) is entry))
        return references[-1]

    def register(kind: str, choice: Any) -> Any:
        return map_backends(kind, choice, lambda backend: reference(backend) if callable(backend) else backend)

    try:
        yield register
    finally:
        for each in references:
            del _functions[each]


def registered_function(reference: str) -> Registered:
    """Return the function behind a reference. Raises ConfigError outside the call that it was passed to."""
    if reference not in _functions:
        name = split_reference(reference)[1]
        raise ConfigError(f"only features.compute takes the function {name} itself; name its file: FILE.py:{name}")
    return _functions[reference]


def _digest_or_random(function: Callable[..., Any], name: str) -> str:
    try:
        return function_digest(function)
    except Exception as error:  # an object's `__reduce__` may raise anything
        raise_if_from_handler(error)
        _warn_once(f"{name} is computed again in each call, since no key can cover it: {error}")
        return secrets.token_hex(32)


@cache
def _warn_once(problem: str) -> None:
    advice = "to reuse its results, create such an object in a helper with functools.cache, and list its 'files'"
    logging.getLogger("features").warning("%s; %s", problem, advice)


def function_digest(function: Callable[..., Any]) -> str:
    """Hash a function with all that it refers to. Raises like `pickle.dumps`."""
    digest = hashlib.sha256()
    _Describer(SimpleNamespace(write=digest.update), protocol=5).dump(function)
    return digest.hexdigest()


class _Describer(pickle.Pickler):
    """Pickles the user's code by value, and equal values alike in every process. Nothing loads the result."""

    def persistent_id(self, value: Any) -> Any:
        if type(value) is str:  # or it would matter whether equal texts are one object
            return value.encode(errors="surrogatepass")
        if type(value) in (set, frozenset):
            return sorted(value, key=ascii)
        return None

    def reducer_override(self, value: Any) -> Any:
        parts = _describe(value)
        return NotImplemented if parts is None else (list, (), parts)  # as a state, the parts may refer to the value


def _describe(value: Any) -> Any:
    """Return the parts of a value, or None if its pickle describes it."""
    torch = sys.modules.get("torch")
    if torch and isinstance(value, torch.Tensor):  # its pickle has a memory address
        flat = value.detach().cpu().reshape(-1).clone(memory_format=torch.contiguous_format)
        return [str(value.dtype), *value.shape, hashlib.sha256(flat.view(torch.uint8).numpy()).digest()]
    if isinstance(value, ForwardRef):  # a field's type that only a type checker imports. It holds all the globals
        return [value.__forward_arg__]
    if isinstance(value, TypeVar | TypeVarTuple | ParamSpec | TypeAliasType):  # pickle finds only a module's
        return [value.__name__]
    return _describe_code(value)


def _describe_code(value: Any) -> Any:
    """Return the parts of a function, class or module; None for any other value."""
    match value:
        case CodeType():
            return [value.co_code, value.co_names, value.co_varnames, value.co_consts, value.co_exceptiontable]
        case MappingProxyType():
            return [*value.items()]
        case MethodType():
            return [value.__func__, value.__self__]
        case property():
            return [value.fget, value.fset]
        case cached_property():
            return [value.func]
        case ModuleType():
            return [value.__name__] if _is_library(value.__name__) else _attributes(value)
        case type() if not _is_library(value.__module__):
            return [type(value), value.__bases__, _attributes(value)]
        case FunctionType() if not _is_library(value.__module__) or not value.__qualname__.isidentifier():
            return [value.__code__, value.__defaults__, value.__kwdefaults__, vars(value), *_free_values(value)]
    is_wrapper = isinstance(value, staticmethod | classmethod) or hasattr(type(value), "cache_info")
    return [value.__wrapped__] if is_wrapper else None


def _attributes(owner: Any) -> list[tuple[str, Any]]:
    """List a module's or a class's own names and values, without Python's bookkeeping."""
    return [(name, each) for name, each in vars(owner).items() if name not in _BOOKKEEPING]


def _is_library(module: str | None) -> bool:
    """Return whether a module, which may not be imported yet, is installed or part of Python."""
    top = (module or "__main__").partition(".")[0]
    spec = None
    with suppress(ValueError):  # a module that was made by hand
        spec = None if top == "__main__" else importlib.util.find_spec(top)
    places = [spec.origin] if spec and spec.origin else getattr(spec, "submodule_search_locations", None) or []
    return any(place in ("built-in", "frozen") or is_installed(Path(place)) for place in places)


def _free_values(function: FunctionType) -> Iterator[Any]:
    """Yield the values of a function's closure and, unless it is a library's wrapper, of the globals that it reads."""
    for cell in function.__closure__ or ():
        with suppress(ValueError):  # not assigned yet
            yield cell.cell_contents
    if _is_library(function.__globals__.get("__name__")):
        return
    for instruction in _instructions(function.__code__):
        if instruction.opname in ("LOAD_GLOBAL", "LOAD_NAME"):
            yield function.__globals__.get(instruction.argval)
        elif instruction.opname == "IMPORT_NAME" and not _is_library(instruction.argval):
            raise pickle.PicklingError(f"{function.__name__} imports {instruction.argval} in its body")


def _instructions(code: CodeType) -> Iterator[dis.Instruction]:
    yield from dis.get_instructions(code)
    for inner in (constant for constant in code.co_consts if isinstance(constant, CodeType)):
        yield from _instructions(inner)
