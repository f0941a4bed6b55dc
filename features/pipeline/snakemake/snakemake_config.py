"""Corrections to the config as Snakemake's YAML parser reads it."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import date
from pathlib import Path
from typing import Any

import yaml

from features.config.files.yaml_loader import PATH_KEYS, parse_yaml, read_yaml, restore_nulls
from features.errors import ConfigError
from features.installation import default_config
from features.user_code.references import anchor, anchor_override, is_reference, map_references, references_in


def reparse_config(config: Mapping[str, Any], files: Sequence[str | Path], words: Any) -> dict[str, Any]:
    """Correct the config that Snakemake read from `files` and the `words` of --config.

    Snakemake parses a folder named `01_0014` as a number and the end of `vids #1` as a comment. It silently drops the
    first of two duplicate keys, and treats `null` in --config as a string. So everything is parsed again with this
    package's YAML loader, which raises ConfigError for invalid input.

    `root=DIR` alone replaces the demo dataset of the default config with the videos in DIR.
    """
    words = words if isinstance(words, list) else []  # it is a string if there was no command line
    typed, origins = _parse_sources(files, words)

    values = {}
    for key, value in restore_nulls(dict(config), typed).items():
        restore = _restore_spelling if key in (*PATH_KEYS, "dataset") else _restore_types
        values[key] = restore(value, typed.get(key))

    changed = {word.partition("=")[0] for word in words}
    values |= {key: typed[key] for key in changed if _is_braced_path(typed.get(key))}
    if _replaces_demo(values, files, changed):
        values["dataset"] = "folder"

    def located(reference: str) -> str:
        if reference in origins:
            return anchor(reference, origins[reference])
        return anchor_override(reference, Path(files[-1])) if files else reference

    return map_references(values, located)


def _parse_sources(files: Sequence[str | Path], words: Sequence[str]) -> tuple[dict[str, Any], dict[str, Path]]:
    """Return the merged config as it was typed, and for each FILE.py:NAME that is not from --config, its file."""
    from snakemake.utils import update_config

    typed: dict[str, Any] = {}
    origins: dict[str, Path] = {}
    for file in files:
        update_config(typed, keys := read_yaml(Path(file)) or {})
        origins |= dict.fromkeys(references_in(keys), Path(file))
    for word in words:
        with suppress(yaml.YAMLError, ValueError):  # Snakemake treats invalid YAML as a string
            key, _, value = word.partition("=")
            update_config(typed, keys := {key: parse_yaml(value, key)})
            origins = {name: file for name, file in origins.items() if name not in references_in(keys)}
    return typed, origins


def _replaces_demo(values: Mapping[str, Any], files: Sequence[str | Path], changed: set[str]) -> bool:
    """Return whether --config gives the default config a `root`, and leaves it the demo dataset."""
    is_demo = values.get("dataset") == "plaza" and "dataset" not in changed
    has_new_root = bool(values.get("root")) and "root" in changed
    return is_demo and has_new_root and [Path(file).resolve() for file in files] == [default_config().resolve()]


def _is_braced_path(typed: Any) -> bool:
    """Return whether Snakemake may have read this value of --config as a mapping, as in `work={dataset}`."""
    return isinstance(typed, str) and typed.startswith("{")


def _restore_types(read: Any, typed: Any, own: bool = False) -> Any:
    """Restore the types of the options of the user's `own` code. Snakemake reads every value in --config as text."""
    if isinstance(read, Mapping) and isinstance(typed, Mapping):
        own = own or is_reference(read.get("name")) or is_reference(read.get("backend"))
        return {name: _restore_types(value, typed.get(name), own) for name, value in read.items()}
    if isinstance(read, list) and isinstance(typed, list) and len(read) == len(typed):
        return [_restore_types(*pair, own) for pair in zip(read, typed, strict=True)]
    if own and isinstance(read, str) and isinstance(typed, bool | int | float):
        with suppress(yaml.YAMLError, ConfigError):
            return typed if parse_yaml(read) == typed else read
    return read


def _restore_spelling(read: Any, typed: Any) -> Any:
    """Restore the `typed` spelling of names in a value that Snakemake `read`, unless another Snakefile changed it."""
    if isinstance(read, Mapping) and isinstance(typed, Mapping):
        return {name: _restore_spelling(value, typed.get(name)) for name, value in read.items()}
    if isinstance(read, list) and isinstance(typed, list) and len(read) == len(typed):
        return [*map(_restore_spelling, read, typed, strict=True)]
    cut = isinstance(read, str) and str(typed).removeprefix(read).lstrip().startswith("#")
    return typed if isinstance(typed, str) and (cut or isinstance(read, int | float | date)) else read
