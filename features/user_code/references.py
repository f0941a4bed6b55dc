"""References to the user's own code in a config: `FILE.py:NAME`."""

import os
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from features.utils.files.paths import escape_path

# Takes the place of the file for a function that was passed to `features.compute` as an object.
IN_MEMORY = "<function>"
_REFERENCE = re.compile(rf"(.+\.py|.*{IN_MEMORY}):([^/]*)", re.DOTALL)
# Feature -> the option of its entry that may name a function.
_NESTED_BACKENDS = {"boxes": "detector", "things": "detector", "objects": "look"}


def is_reference(name: object) -> bool:
    """Return whether a backend or model name refers to the user's code.

    >>> is_reference("ideas/idea.py:embed"), is_reference("i3d")
    (True, False)
    """
    return isinstance(name, str) and bool(_REFERENCE.fullmatch(name))


def split_reference(reference: str) -> tuple[Path, str]:
    """Split a reference into its file and the name that the file defines."""
    file, _, name = reference.rpartition(":")
    return Path(file), name


def short_reference(reference: str) -> str:
    """Return a reference without folders, as artifacts record it."""
    file, name = split_reference(reference)
    return f"{file.name}:{name}"


def entry_label(entry: Mapping[str, Any]) -> str:
    """Return the label of a model's entry. A `script` is named after its folder, a `repository` after its trainer."""
    if entry.get("name") in ("repository", "script") and not entry.get("label"):
        return Path(str(entry.get("code") or "")).name or str(entry.get("trainer") or entry["name"])
    return str(entry.get("label") or default_label(str(entry.get("name"))))


def default_label(name: str) -> str:
    """Return the label of a model or a variant that sets none.

    >>> default_label("idea.py:Distance"), default_label("rtfm"), default_label("facebook/dinov2-small")
    ('distance', 'rtfm', 'dinov2-small')
    """
    return split_reference(name)[1].partition("@")[0].lower() if is_reference(name) else name.rpartition("/")[2]


def map_backends(kind: str, choice: Any, change: Callable[[Any], Any]) -> Any:
    """Apply `change` to whatever selects a backend in a feature's entry, but not to the backend's options.

    >>> map_backends("boxes", ["yolo", {"detector": {"backend": "onnx", "input": "unit"}}], str.upper)
    ['YOLO', {'detector': {'backend': 'ONNX', 'input': 'unit'}}]
    """
    if isinstance(choice, list | tuple):
        return type(choice)(map_backends(kind, each, change) for each in choice)
    if not isinstance(choice, Mapping):
        return change(choice)
    key = "backend" if "backend" in choice else _NESTED_BACKENDS.get(kind)
    if key != "backend" and isinstance(grid := choice.get("grid"), Mapping):
        varied = {
            name: map_backends("", grid[name], change) for name in ("backend", key, f"{key}.backend") if name in grid
        }
        choice = {**choice, "grid": {**grid, **varied}}
    return {**choice, key: map_backends("", choice[key], change)} if key in choice else choice


def map_references(values: Mapping[str, Any], change: Callable[[str], str]) -> dict[str, Any]:
    """Apply `change` to the references among a config's features and models, but not to their options."""

    def named(value: Any) -> Any:
        return change(value) if is_reference(value) else value

    def model(value: Any) -> Any:
        if isinstance(value, list | tuple):
            return type(value)(map(model, value))
        if isinstance(value, Mapping) and "name" in value:
            return {**value, "name": model(value["name"])}
        return named(value)

    changed = dict(values)
    for key in ("features", "default_features"):  # the latter in an entry of `only`
        if isinstance(values.get(key), Mapping):
            changed[key] = {kind: map_backends(kind, choice, named) for kind, choice in values[key].items()}
    if "models" in values:
        changed["models"] = model(values["models"])
    if isinstance(values.get("only"), Mapping):
        changed["only"] = {
            name: map_references(extra, change) if isinstance(extra, Mapping) else extra
            for name, extra in values["only"].items()
        }
    return changed


def references_in(values: Mapping[str, Any]) -> list[str]:
    """List the references among a config's features and models."""
    found: list[str] = []

    def collect(reference: str) -> str:
        found.append(reference)
        return reference

    map_references(values, collect)
    return found


def anchor(reference: str, config: Path) -> str:
    """Make a reference absolute, starting from the folder of its config. `~` and variables are expanded later."""
    if reference.startswith(("~", "$", "/", IN_MEMORY)):
        return reference
    return f"{escape_path(os.fspath(config.absolute().parent))}/{reference}"


def anchor_override(reference: str, config: Path) -> str:
    """Like `anchor`, for a value that overrides the config's. If the file is not there, the current folder applies."""
    return anchor(reference, config) if (config.parent / split_reference(reference)[0]).is_file() else reference
