"""What the recipes of the user's own functions and classes share: their part of the key, their options, and calls."""

import ast
import copy
import hashlib
import importlib
import inspect
import json
import logging
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any, ClassVar, Self

import numpy as np
from pydantic import Field

from features.errors import ConfigError, FeaturesError, UserCodeError
from features.extract.pretrained.own_weights import find_own_weights, verified_path
from features.extract.runtime.own_code import fresh_precision, own_code_on
from features.recipe import Context, Recipe, Weights, omitted_at_default
from features.registry import did_you_mean
from features.store.digest import canonical_json
from features.user_code.failures import call_users_function, user_code_error
from features.user_code.hashing.declarations import Declaration, lineage, look_up, may_define
from features.user_code.hashing.digest import Dependencies, find_dependencies
from features.user_code.hashing.effects import Definition
from features.user_code.hashing.import_order import read_program
from features.user_code.hashing.option_files import (
    covered_files,
    find_listed,
    keyed_options,
    listed_files,
    watched_options,
)
from features.user_code.hashing.training_code import training_dependencies
from features.user_code.mapping_order import MAPPING_ORDER, TOP_LEVEL, read_orders
from features.user_code.modules import Program
from features.user_code.provenance import record_loaded
from features.user_code.references import IN_MEMORY, short_reference, split_reference
from features.user_code.running.function_objects import registered_function
from features.user_code.running.loader import USER_CODE_LOCK, ProgramLoader
from features.user_code.running.modes import Modes
from features.user_code.running.opened_files import (
    OPENED_FILES,
    FileWatch,
    content_digest,
    files_in,
    locate_recorded,
)
from features.user_code.running.output import job_streams
from features.user_code.running.process import ScriptState, seeded
from features.user_code.signatures import read_parameters
from features.utils.process.interrupts import entering_safely, unless_interrupted
from features.utils.process.system import reports_out_of_memory
from features.utils.text.layout import and_more
from features.validation import require_known

LOGGER = logging.getLogger(__name__)
# Options that any code may have, because they change its key. It gets them only if it takes them.
KEY_OPTIONS = ("files", "version")
# YAML reads `1e-3` as text. Built-in recipes convert it because they know the type.
_EXPONENT_NOTATION = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)[eE][-+]?\d+")


class UserCodeRecipe(Recipe):
    """Base recipe of the user's own code. Each reference gets a subclass, whose `backend` is `FILE.py:NAME`.

    code     file -> digest of the code in it that NAME depends on
    options  keyword arguments
    floats   the options that contain floats such as 2.0, which canonical JSON does not tell from integers
    contents  entry of the option `files`, or file that another option names -> digest
    parses_arguments  whether it reads `sys.argv`. Results that may have seen the caller's arguments lack this
    weights  a file or folder that is passed as a path
    seed     seed of the global random generators; 0 if None
    file     the file on this machine. Only a config or a call may supply it, never a store
    gpu      whether the code takes a `device` or uses CUDA
    moves    unused; the manifests of earlier releases have it if the code changes the working folder
    """

    reference: ClassVar[str]

    code: dict[str, str]
    options: dict[str, Any] = Field(default_factory=dict)
    floats: dict[str, str] = omitted_at_default({})
    contents: dict[str, str] = omitted_at_default({})
    parses_arguments: bool = omitted_at_default(False)
    weights: Weights | None = None
    seed: int | None = Field(None, ge=0, lt=2**32)
    file: Path | None = Field(None, exclude=True)
    gpu: bool = Field(False, exclude=True)
    moves: bool = omitted_at_default(False, exclude=True)

    @classmethod
    def for_reference(cls, reference: str) -> type[Self]:
        """Return the subclass for one `FILE.py:NAME`. The file is not read."""
        subclass: type[Self] = _subclass(cls, reference)
        return subclass

    @property
    def uses_gpu(self) -> bool:
        """Whether the jobs request a GPU."""
        return self.gpu

    @property
    def recorded_digests(self) -> set[str]:
        """The digests under which artifacts record this recipe."""
        return {self.digest}

    @property
    def folder(self) -> Path:
        """The folder of the code; the working folder for a function that was passed as an object."""
        return self.file.parent if self.file else Path.cwd()


@cache
def _subclass(base: Any, reference: str) -> Any:
    names = {"__module__": base.__module__, "reference": reference, "backend": short_reference(reference)}
    return type(base.__name__, (base,), names)


@dataclass(frozen=True)
class Source:
    """The parsed code behind a reference. `declared` is None unless the name has a plain definition."""

    program: Program
    declared: Declaration | None
    dependencies: Dependencies

    def fields(self) -> dict[str, Any]:
        """Return the fields of a `UserCodeRecipe` that describe this code."""
        mentions = self.dependencies.mentions
        gpu = "cuda" in mentions or ("device=" in mentions and self._may_take_device())
        return {
            "code": self.dependencies.digests,
            "file": self.program.entry.path,
            "gpu": gpu,
            "parses_arguments": self.uses("argv", "parse_args", "parse_known_args"),
        }

    def uses(self, *names: str) -> bool:
        """Return whether the code in the key has one of these names or attributes."""
        nodes = (node for each in self.dependencies.statements for node in ast.walk(each.node))
        return any(getattr(node, "attr", None) in names or getattr(node, "id", None) in names for node in nodes)

    def for_training(self, name: str) -> Dependencies:
        """Return the part of the code of the model class `name` that its training depends on."""
        return (self.declared and training_dependencies(self.program, self.declared, name)) or self.dependencies

    def named_files(self, code: Dependencies) -> set[tuple[str, int, Path]]:
        """Return the module, the line and the path wherever this part of the code passes a file to a function."""
        statements = code.statements if self.program.named_files else ()
        lines = {(each.module.name, getattr(node, "lineno", 0)) for each in statements for node in ast.walk(each.node)}
        return {each for each in self.program.named_files if each[:2] in lines}

    def _may_take_device(self) -> bool:
        if self.declared is None or not isinstance(self.declared.node, Definition):
            return True
        nodes = (node for each in lineage(self.program, self.declared) for node in ast.walk(each.node))
        return any(getattr(node, "arg", getattr(node, "id", "")) == "device" for node in nodes)


def read_source(reference: str, options: Mapping[str, Any]) -> Source:
    """Parse the code behind a reference. Raises ConfigError if its file is invalid or lacks the name."""
    file, name = split_reference(reference)
    program = read_program(file, as_json(options))
    if not may_define(program.entry, name):
        known = [node.name for node in program.entry.tree.body if isinstance(node, Definition)]
        listed = ", ".join(known) or "none"
        raise ConfigError(f"{file} has no function or class {name!r}{did_you_mean(name, known)}; available: {listed}")
    return Source(program, look_up(program, program.entry, name), find_dependencies(program, [name]))


def option_fields(
    what: str, parameters: Mapping[str, Any], context: Context, source: Source | None, declared: Collection[str] | None
) -> dict[str, Any]:
    """Convert a config entry's remaining parameters to the fields `weights`, `seed`, `options`, `floats`, `contents`.

    `source` is None for a function that was passed as an object. `declared` are the code's parameters, if known.
    """
    options = {name: as_json(value) for name, value in parameters.items() if name not in ("weights", "seed")}
    floats: dict[str, str] = {}
    for name, value in options.items():
        try:
            text = json.dumps(value, sort_keys=True, allow_nan=False)
            canonical = json.loads(canonical_json({name: value}))[name]
        except TypeError, ValueError:
            raise ConfigError(
                f"{what}: option {name!r} is {value!r}, which cannot be part of a key; use finite numbers, text, "
                "lists and mappings"
            ) from None
        if json.dumps(canonical, sort_keys=True) != text:
            floats[name] = text
    named = parameters.get("weights")
    weights = None if named is None else find_own_weights(as_json(named), context.weights)
    contents = _contents(what, options, source, declared)
    return {
        "options": options,
        "floats": floats,
        "contents": contents,
        "weights": weights,
        "seed": parameters.get("seed"),
    }


def _contents(
    what: str, options: Mapping[str, Any], source: Source | None, declared: Collection[str] | None
) -> dict[str, str]:
    """Return the digests of the option `files`, and of the input files that other options name."""
    folder = source.program.entry.path.parent if source else Path.cwd()
    listed = listed_files(options.get("files"))
    entries = [*listed, *keyed_options(options, source.dependencies if source else None)]
    contents = {entry: _entry_digest(entry, folder) for entry in entries}
    missing = [entry for entry in listed if not contents[entry]]
    if options.get("files") and (missing or not listed) and "files" not in (declared or ()):
        problem = f"{what}: option 'files' names {(missing or [options['files']])[0]!r}, which does not exist"
        if declared is not None:
            raise ConfigError(f"{problem}; list files or folders, from the working folder or that of the code")
        LOGGER.warning("%s", problem)  # the code may take it in `**options`, with a meaning of its own
    return {entry: found for entry, found in contents.items() if found}


def _entry_digest(entry: str, folder: Path) -> str:
    digests = [content_digest(path) for path in find_listed(entry, folder)]
    return hashlib.sha256(" ".join(digests).encode()).hexdigest() if len(digests) > 1 else "".join(digests)


def as_json(value: Any) -> Any:
    """Convert an option's value, recursively, to plain values. Text such as `1e-3`, which YAML leaves, is a float."""
    if isinstance(value, Mapping):
        return {name: as_json(entry) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return [as_json(entry) for entry in value]
    if isinstance(value, str) and _EXPONENT_NOTATION.fullmatch(value):
        return float(value)
    if isinstance(value, Path):
        return str(value)
    if isinstance(value, np.generic):
        return value.item()
    return value


def check_options(
    what: str, given: Mapping[str, Any], declared: Mapping[str, bool] | None, supplied: Collection[str]
) -> None:
    """Raise ConfigError unless the `given` options fit the `declared` parameters (name -> is required), if known.

    `supplied` are the values that any code may be given, but gets only if it has a parameter of that name.
    """
    if declared is None:
        return
    passed = [name for name, value in given.items() if value is not None or name != "weights"]
    own = [name for name in passed if name not in (*supplied, *KEY_OPTIONS) or name == "device"]
    require_known(what, own, declared, "option")
    if missing := [name for name, required in declared.items() if required and name not in (*passed, *supplied)]:
        raise ConfigError(f"{what} needs the option {missing[0]!r}; set it in the config")


class UserCode:
    """The function or class of a recipe, in a job. It is imported on first use, and runs as in a script of its own.

    Raises UserCodeError if one of its files has changed since its key was computed.
    """

    def __init__(
        self, recipe: UserCodeRecipe, device: str, supplied: Mapping[str, Any], source: Source | None = None
    ) -> None:
        self._recipe, self._name, self.device = recipe, split_reference(recipe.backend)[1], device
        self.folder, self.options = recipe.folder, recipe.options
        self._supplied = {"device": device, **supplied}
        self._options = dict(recipe.options) | ({"weights": verified_path(recipe.weights)} if recipe.weights else {})
        self._target: Any = None
        self._recorded = False
        self._training: Dependencies | None = None
        self._source = None if recipe.backend.startswith(IN_MEMORY) else source or self._read()
        keyed, self._warned = self._keyed_files(), set[str]()
        self._loader = ProgramLoader(self._source.program, keyed) if self._source else None
        if self._source:
            modules = self._source.program.modules.values()
            self._files = {str(module.path): module.title for module in modules}
            self.where = self._source.declared.where if self._source.declared else self._source.program.entry.title
            digests = self._source.dependencies.digests
        else:
            self._target = registered_function(recipe.reference).function
            code = getattr(self._target, "__code__", None)
            self._files, self.where = {code.co_filename: self._name} if code else {}, self._name
            digests = recipe.code
        if source is None:
            self._require_unchanged(digests)
        named = self.named_files(self._source.dependencies if self._source else None)
        self.watch = FileWatch(recipe.folder, keyed | {Path(file).resolve() for file in self._files}, named)
        self._script = ScriptState(str(recipe.file or self._name))
        self._modes = Modes(device, inherit=self._source is None)

    def _read(self) -> Source:
        if self._recipe.file is None:
            raise UserCodeError(f"{self._recipe.backend} is not named by the config, so it is not run")
        source = read_source(f"{self._recipe.file}:{self._name}", self._recipe.options)
        if any(name.startswith(("torch", "timm")) for name in source.program.foreign):
            with suppress(ImportError):  # the user's own import reports it, with its line
                importlib.import_module("torch")  # now, so that it is seeded before the file initialises a network
        return source

    def _keyed_files(self) -> set[Path]:
        weights = files_in(self._options["weights"]) if self._recipe.weights else []
        return covered_files(list(self._recipe.contents), self._recipe.folder) | {file.resolve() for file in weights}

    def _require_unchanged(self, digests: Mapping[str, str]) -> None:
        code = self._recipe.code
        _reject_changed(file for file in {**code, **digests} if code.get(file) != digests.get(file))
        self.require_unchanged_files()

    def require_unchanged_files(self) -> None:
        """Raise UserCodeError if a file in the key has changed. One that only training needs may be absent."""
        contents = self._recipe.contents.items()
        _reject_changed(name for name, was in contents if _entry_digest(name, self.folder) not in (was, ""))

    def training_code(self) -> Dependencies:
        """Return the part of a model's code that its `fit` can reach."""
        assert self._source  # a class is never passed as an object
        self._training = self._training or self._source.for_training(self._name)
        return self._training

    def named_files(self, code: Dependencies | None) -> list[Path]:
        """Return the files that the options or this part of the code name, which a library may open unseen."""
        calls = sorted(self._source.named_files(code)) if self._source and code else []
        return [*watched_options(self.options, code), *(file for _, _, file in calls)]

    def reloaded(self) -> UserCode:
        """Return the same code as another process would get it: not imported yet. It shares this one's modes."""
        code = UserCode(self._recipe, self.device, self._supplied, self._source)
        code._modes = self._modes  # a mode that `fit` has set must not fail the check of what it stored
        return code

    @contextmanager
    def running(self) -> Iterator[Any]:
        """Yield the function or class, with seeded generators. An exception in the block becomes a UserCodeError.

        This package's own errors pass, as does a lack of memory, which the job may be able to handle.
        """
        try:
            with unless_interrupted(), USER_CODE_LOCK, self._as_own_script():
                if self._loader and self._target is None:
                    with self._fresh_start():
                        self._target = getattr(self._loader.import_entry(), self._name)
                if not self._recorded:
                    self._record()
                with self._fresh_start():
                    yield self._target
        except (Exception, SystemExit) as error:
            if isinstance(error, FeaturesError | MemoryError) or reports_out_of_memory(str(error)):
                raise
            raise user_code_error(error, self._files, self.where) from error

    def _as_own_script(self) -> AbstractContextManager[object]:
        """Swap the caller's modes, streams, folder and modules for the code's. No signal leaves that half done."""
        managers = [
            self._modes.active(),
            job_streams(),
            own_code_on(self.device),
            self._script.active(),
            self.watch.active(),
        ]
        if self._loader:
            managers.append(self._loader.active())
        return entering_safely(*managers)

    def _fresh_start(self) -> AbstractContextManager[object]:
        return entering_safely(fresh_precision(self.device), seeded(self._recipe.seed or 0))

    def _record(self) -> None:
        """Note the effective options, the libraries and the commit, for the artifacts that this code writes."""
        recipe, self._recorded = self._recipe, True
        given = dict(recipe.options)
        if recipe.weights:
            given["weights"] = recipe.weights.name
        if recipe.seed is not None:
            given["seed"] = recipe.seed
        for digest in recipe.recorded_digests:
            record_loaded(digest, self._target, given, self._supplied, self._source.program if self._source else None)

    def call(self, function: Callable[..., Any], *arguments: Any, options: bool = False) -> Any:
        """Call a function with the supplied values that it has parameters for and, if asked, the recipe's options."""
        named = _parameters(function)
        keywords = {name: value for name, value in self._supplied.items() if name in named}
        if "seed" in named and (self._recipe.seed is not None or named["seed"].default is inspect.Parameter.empty):
            keywords["seed"] = self._recipe.seed or 0
        takes_any = any(each.kind is each.VAR_KEYWORD for each in named.values())
        if options:
            for name, value in self._options.items():
                if takes_any or name in named or name not in KEY_OPTIONS:
                    keywords[name] = copy.deepcopy(value)  # the code must not change the recipe
        with unless_interrupted():
            return call_users_function(function, arguments, keywords)

    def modules(self) -> dict[str, ModuleType]:
        """Return the user's modules that have been imported."""
        return self._loader.modules() if self._loader else {}

    def import_modules(self, names: Iterable[str]) -> None:
        """Import those of these modules that belong to the program and can be found. Call this while `running`."""
        for name in names:
            if self._source and name in self._source.program.modules:
                with suppress(ImportError):
                    importlib.import_module(name)

    def opened_files(self, besides: Collection[str] = (), also: Mapping[str, str] | None = None) -> dict[str, Any]:
        """Return the statistics of what the code has read but its key does not cover, and warn of anything new.

        `also` is a record of files with the digests that they had when they were read.
        """
        read = self.watch.record(before=self.watch.started) | dict(also or {})
        shown = {name: os.path.relpath(locate_recorded(name, self._recipe.folder)) for name in (*read, *besides)}
        record = {name: found for name, found in read.items() if shown[name] not in map(shown.get, besides)}
        paths = (shown[name] for name in record)
        new = [path for path in dict.fromkeys(paths) if path not in self._warned and not is_in_cache(path)]
        self._warned.update(new)
        if new:
            listed = ", ".join(new[:3]) + and_more(new, 3)
            message = "%s reads %s, which its key does not cover; list it in the option 'files', so that edits count"
            LOGGER.warning(message, self._recipe.backend, listed)
        return {OPENED_FILES: record} if record else {}

    def option_orders(self) -> dict[str, list[str]]:
        """Return the orders that the code can see: those of its mappings and its `**options`. It must be imported."""
        orders = read_orders(self.options)
        named = {*_parameters(self._target), *KEY_OPTIONS}
        unnamed = [name for name in self.options if name not in named]
        if len(unnamed) > 1:
            orders[TOP_LEVEL] = unnamed
        return orders

    def order_statistics(self) -> dict[str, Any]:
        """Return the statistic of `option_orders`; {} if there are none."""
        orders = self.option_orders()
        return {MAPPING_ORDER: orders} if orders else {}

    def files_written_since(self, earlier: UserCode) -> dict[str, str]:
        """Return the record of the files that this code has read, and that changed after `earlier` was loaded."""
        return self.watch.record(after=earlier.watch.started)

    def files_named_by_score(self) -> list[Path]:
        """Return the files that a model passes to a function, in the part of its code that only `score` reaches."""
        if not (source := self._source):
            return []
        calls = source.named_files(source.dependencies) - source.named_files(self.training_code())
        return [file for _, _, file in calls]

    def files_read_by_score(self, record: Mapping[str, str]) -> dict[str, str]:
        """Return the part of a record that a model has opened, or that its `score` or an option names."""
        if not record or not (source := self._source):
            return {}
        named = [*watched_options(self.options, source.dependencies), *self.files_named_by_score()]
        read = {os.path.relpath(locate_recorded(name, self.folder)) for name in self.watch.record()}
        paths = {os.path.relpath(each) for each in self.watch.opened_paths()} | (read & {*map(os.path.relpath, named)})
        return {
            name: was for name, was in record.items() if os.path.relpath(locate_recorded(name, self.folder)) in paths
        }


def _parameters(target: Callable[..., Any]) -> Mapping[str, inspect.Parameter]:
    try:
        return read_parameters(target)
    except ValueError:  # a built-in without a signature
        return {}


def is_in_cache(path: str) -> bool:
    """Return whether a file is where libraries keep their caches. Only a change there is worth a warning."""
    caches = [Path(os.environ[name]).resolve() for name in ("XDG_CACHE_HOME", "MPLCONFIGDIR") if os.environ.get(name)]
    # A scratch folder may hold both the caches and the project.
    apart = (folder for folder in caches if not Path.cwd().is_relative_to(folder))
    return bool(re.search(r"(^|/)\.\w", path)) or any(map(Path(path).resolve().is_relative_to, apart))


def _reject_changed(files: Iterable[str]) -> None:
    if file := next(iter(files), None):
        raise UserCodeError(f"{file} has changed since the run was planned or the model trained; run again")


def as_numbers(value: Any) -> np.ndarray | None:
    """Convert an array, a tensor on any device, a list or a number to an array; None unless it holds real numbers."""
    if isinstance(value, list | tuple) and not all(isinstance(each, int | float) for each in value):
        value = [as_numbers(each) for each in value]  # NumPy cannot read a tensor with a gradient or on a GPU
    if hasattr(value, "detach"):
        value = value.detach().cpu()
        value = (value.float() if str(value.dtype) == "torch.bfloat16" else value).numpy()
    try:
        array = np.asarray(value)
    except TypeError, ValueError:
        return None
    return array if array.dtype.kind in "biuf" else None


def describe_value(value: Any) -> str:
    """Describe an unexpected return value."""
    array = as_numbers(value)
    if array is not None:
        return f"shape {array.shape}"
    return "None" if value is None else f"a {type(value).__name__}"
