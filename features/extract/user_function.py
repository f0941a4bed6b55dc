"""The user's own function as a backend: what clip features, detectors, flow networks and crop embeddings share."""

import ast
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from typing import Any, ClassVar, Self

import numpy as np

from features.errors import ConfigError, UserCodeError
from features.extract.feature import BackendRecipe, FeatureRecipe
from features.extract.parameters import validate_options
from features.extract.user_code import (
    UserCode,
    UserCodeRecipe,
    as_numbers,
    check_options,
    describe_value,
    option_fields,
    read_source,
)
from features.recipe import Context
from features.store.artifact import ArtifactWriter
from features.user_code.hashing.declarations import parameters_of
from features.user_code.mapping_order import MAPPING_ORDER, find_reordered
from features.user_code.references import IN_MEMORY, split_reference
from features.user_code.running.function_objects import registered_function
from features.user_code.running.process import ScriptEnvironment
from features.user_code.signatures import read_parameters

_called: ContextVar[set[UserCode] | None] = ContextVar("called", default=None)


class UserFunctionRecipe(UserCodeRecipe, BackendRecipe):
    """Base recipe of a function. A subclass declares what the function takes, and which options are its own fields.

    takes     the function's inputs, for messages
    arrays    their number
    settings  the options that are fields of the recipe. The function gets them too if it has such a parameter
    revision  the option `version`, for changes that the key cannot see
    """

    takes: ClassVar[str]
    arrays: ClassVar[int] = 1
    settings: ClassVar[tuple[str, ...]] = ()

    revision: int | str | None = None

    @property
    def _incremental(self) -> bool:
        """True: the function gets the frames of a stream in order, like those of a video."""
        return True

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from a config entry. The function's file is parsed, but not run."""
        what = f"{cls.kind} backend {cls.backend!r}"
        revision = parameters.get("version")
        settings = cls._settings_in(parameters)
        own = {name: value for name, value in parameters.items() if name in settings}
        options = {name: value for name, value in parameters.items() if name not in (*settings, "version")}
        source = None if cls.backend.startswith(IN_MEMORY) else read_source(cls.reference, options)
        declared = parameters_of(source.declared, cls.arrays) if source else None
        if source and source.declared and isinstance(source.declared.node, ast.ClassDef):
            raise ConfigError(f"{what} is a class ({source.declared.where}); name a function that takes {cls.takes}")
        check_options(what, options, declared, ("device", "seed", "version", *cls.settings))
        fields = source.fields() if source else cls._object_fields()
        fields |= {**cls._setting_fields(what, own), "revision": revision}
        return validate_options(cls, what, fields | option_fields(what, options, context, source, declared))

    @classmethod
    def parameter_names(cls, options: Mapping[str, Any]) -> set[str]:
        """Return the names in the function's signature, as far as they can be read without running its file."""
        if cls.backend.startswith(IN_MEMORY):
            with suppress(ValueError):  # a built-in without a signature
                return set(read_parameters(registered_function(cls.reference).function))
        elif (declared := read_source(cls.reference, options).declared) and isinstance(declared.node, ast.FunctionDef):
            return {each.arg for each in (*declared.node.args.args, *declared.node.args.kwonlyargs)}
        return set()

    @classmethod
    def _reads_option(cls, name: str, options: Mapping[str, Any]) -> bool:
        """Return whether the function has this parameter, or takes `**options` and has the name in its code."""
        if name in cls.parameter_names(options):
            return True
        if cls.backend.startswith(IN_MEMORY):
            return False
        source = read_source(cls.reference, options)
        nodes = (node for each in source.dependencies.statements for node in ast.walk(each.node))
        mentioned = any(name in (getattr(node, "arg", None), getattr(node, "value", None)) for node in nodes)
        return mentioned and parameters_of(source.declared, cls.arrays) is None

    @classmethod
    def _settings_in(cls, parameters: Mapping[str, Any]) -> tuple[str, ...]:
        """Return the options that are fields of the recipe for this config entry."""
        return cls.settings

    @classmethod
    def _setting_fields(cls, what: str, settings: Mapping[str, Any]) -> dict[str, Any]:
        """Convert the `settings` of a config entry to fields."""
        return dict(settings)

    @classmethod
    def _object_fields(cls) -> dict[str, Any]:
        return {"code": {split_reference(cls.reference)[1]: registered_function(cls.reference).digest}, "gpu": True}

    @property
    def is_network(self) -> bool:
        """Whether the function probably runs a network. Time estimates assume so until a run has measured it."""
        return self.gpu or self.weights is not None


class UserFunction:
    """Calls the function of a recipe in a job, and words the errors about its results.

    `unsupplied` are the recipe's `settings` that the function does not get.
    """

    def __init__(self, recipe: UserFunctionRecipe, device: str, unsupplied: tuple[str, ...] = ()) -> None:
        supplied = {name: getattr(recipe, name) for name in recipe.settings if name not in unsupplied}
        supplied["version"] = recipe.revision
        self._code = UserCode(recipe, device, {name: value for name, value in supplied.items() if value is not None})

    def __call__(self, *arrays: np.ndarray) -> Any:
        """Return a copy of the function's result, as an array if it is one or a tensor."""
        if (called := _called.get()) is not None:
            called.add(self._code)
        with self._code.running() as function:
            return _copy_result(self._code.call(function, *arrays, options=True))

    def embed(self, inputs: np.ndarray, noun: str, channels: int) -> np.ndarray:
        """Return float32 (n, channels) for n inputs. `channels` is 0 for a video's first call."""
        values = as_numbers(result := self(inputs))
        if _is_text(result):
            raise self.error("text", noun, inputs, "numbers; encode it as `caption` in examples/zero_shot/ask.py does")
        if values is None or values.ndim != 2 or values.shape != (len(inputs), channels or values.shape[1] or 1):
            raise self.error(describe_value(result), noun, inputs, f"({len(inputs)}, {channels or 'channels'})")
        return as_float32(values)

    def require_finite(self, values: np.ndarray, noun: str, inputs: np.ndarray) -> np.ndarray:
        """Return the values. Raises UserCodeError if one is NaN or infinite."""
        if not (finite := np.isfinite(values)).all():
            raise self.error(f"{values[~finite][0]}", noun, inputs, "finite values")
        return values

    def error(self, returned: str, noun: str, inputs: np.ndarray, expected: str) -> UserCodeError:
        """Build the error for a wrong result. `noun` names the inputs."""
        return UserCodeError(
            f"the function returned {returned} for {noun} of shape {inputs.shape}; expected {expected} "
            f"({self._code.where})"
        )


def _copy_result(result: Any) -> Any:
    """Copy the arrays in a result to host memory of their own, since the function's next call may overwrite them."""
    if (values := as_numbers(result)) is not None:
        return values.copy(order="K")
    if isinstance(result, np.ndarray) and result.dtype == object and result.ndim == 1:
        result = list(result)
    if isinstance(result, list | tuple):  # such as each frame's boxes, which differ in number
        copies = [_copy_result(each) for each in result]
        return tuple(copies) if isinstance(result, tuple) else copies
    return result


def _is_text(result: Any) -> bool:
    if isinstance(result, np.ndarray):
        return result.dtype.kind in "SU"
    return any(map(_is_text, result)) if isinstance(result, list | tuple) else isinstance(result, str | bytes)


def own_functions(recipe: FeatureRecipe) -> list[UserFunctionRecipe]:
    """Return the user's functions that a feature's jobs call."""
    return [each for each in (recipe, *recipe.backends) if isinstance(each, UserFunctionRecipe)]


def has_other_order(recipe: FeatureRecipe, statistics: Mapping[str, Any]) -> bool:
    """Return whether a feature's function got a mapping in another order for the artifact with these statistics."""
    return any(find_reordered(statistics.get(MAPPING_ORDER, {}), each.options) for each in own_functions(recipe))


def own_environment(recipe: FeatureRecipe) -> Callable[[], AbstractContextManager[None]]:
    """Return a context that keeps the variables that a feature's functions set from others in the same process."""
    return ScriptEnvironment().active if own_functions(recipe) else nullcontext


def as_float32(values: np.ndarray) -> np.ndarray:
    """Convert to float32. Values that are too large become infinite."""
    with np.errstate(over="ignore"):
        return values.astype(np.float32, copy=False)


@contextmanager
def noting_opened_files(out: ArtifactWriter) -> Iterator[None]:
    """Record in an artifact what its key lacks of the functions that this thread calls: files read, and orders."""
    called: set[UserCode] = set()
    token = _called.set(called)
    try:
        yield
    finally:
        _called.reset(token)
    for code in called:
        out.note(**code.opened_files(), **code.order_statistics())
