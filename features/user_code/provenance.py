"""What an artifact records about the user's code beyond its key: effective options, libraries and the Git commit."""

import json
import subprocess
import sys
from collections.abc import Collection, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from pydantic import BaseModel

from features.user_code.modules import Program
from features.user_code.signatures import read_parameters

# The field of an artifact's metadata: `FILE.py:NAME` -> options, libraries, and in a repository commit and modified.
METADATA_FIELD = "user_code"
GIT_SECONDS = 20
MAX_VALUE_LENGTH = 200  # of a default that is recorded as text

_loaded: dict[str, dict[str, Any]] = {}  # recipe digest -> record


def record_loaded(
    digest: str, target: Any, given: Mapping[str, Any], skipped: Collection[str], program: Program | None
) -> None:
    """Note the code that this process has loaded for a recipe. `skipped` are parameters that are not options."""
    record: dict[str, Any] = {"options": {**_defaults(target, skipped), **given}, "libraries": ()}
    if program:
        record["libraries"] = program.foreign  # their versions are read last, since a function may import them
        record |= _git_state([module.path.resolve() for module in program.modules.values()])
    _loaded[digest] = record


def code_metadata(recipe: object) -> dict[str, dict[str, Any]]:
    """Return the metadata that a new artifact records about the user's code; {} if none has run for it."""
    records = dict(_records(recipe)) if _loaded else {}
    return {METADATA_FIELD: records} if records else {}


def _records(recipe: object) -> Iterator[tuple[str, dict[str, Any]]]:
    if isinstance(recipe, BaseModel):
        if hasattr(recipe, "reference") and (record := _loaded.get(getattr(recipe, "digest", ""))):
            yield getattr(recipe, "backend", ""), record | {"libraries": _library_versions(record["libraries"])}
        for name in type(recipe).model_fields:
            yield from _records(getattr(recipe, name))


def _defaults(target: Any, skipped: Collection[str]) -> dict[str, Any]:
    """Return the default arguments of a function or a class. Those that JSON cannot hold become text."""
    try:
        parameters = read_parameters(target).values()
    except TypeError, ValueError:  # a built-in without a signature
        return {}
    return {
        each.name: _plain(each.default)
        for each in parameters
        if each.default is not each.empty and each.name not in skipped
    }


def _plain(value: Any) -> Any:
    try:
        return json.loads(json.dumps(value, allow_nan=False))
    except TypeError, ValueError:
        return str(getattr(value, "__qualname__", None) or repr(value))[:MAX_VALUE_LENGTH]


def _library_versions(modules: Iterable[str]) -> dict[str, str]:
    """Return the versions of those of these top-level modules that have been imported, except Python's own."""
    loaded = {name: sys.modules.get(name) for name in sorted(modules) if name not in sys.stdlib_module_names}
    return {
        name: str(module.__version__) for name, module in loaded.items() if module and hasattr(module, "__version__")
    }


def _git_state(files: list[Path]) -> dict[str, Any]:
    """Return the commit of the first file's repository, and whether any of the files differs from it; else {}."""

    def git(*words: str) -> str:
        command = ["git", "--no-optional-locks", "--literal-pathspecs", "-C", str(files[0].parent), *words]
        done = subprocess.run(command, capture_output=True, check=True, timeout=GIT_SECONDS, stdin=subprocess.DEVNULL)
        return done.stdout.decode(errors="surrogateescape")

    try:
        # If the caller ignores SIGCHLD, only the missing lines show that Git has failed.
        top, commit = git("rev-parse", "--show-toplevel", "--verify", "HEAD").rstrip("\n").rsplit("\n", 1)
        inside = [str(file) for file in files if file.is_relative_to(top)]
        return {"commit": commit, "modified": bool(git("status", "--porcelain", "-uall", "--ignored", "--", *inside))}
    except OSError, ValueError, subprocess.SubprocessError:  # no Git, no repository, or no commit yet
        return {}
