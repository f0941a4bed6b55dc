"""Dotted keys of --config, such as `features.clips.stride=8`, which change one value and keep those around it."""

import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from features.config.expansion.only import list_models, merge_features, model_labels, only_entry, replacement_notes
from features.errors import ConfigError
from features.registry import did_you_mean, find, names
from features.user_code.references import anchor_override, map_references


def full_key(key: str) -> str:
    """Add the `features.` that a key may leave out.

    >>> full_key("clips.stride"), full_key("root")
    ('features.clips.stride', 'root')
    """
    head = key.partition(".")[0]
    if head not in names("feature"):
        return key
    from features.config.schema import Config

    return key if head in Config.model_fields else f"features.{key}"  # a plug-in's feature may have any name


def map_overrides(changes: Mapping[str, Any], change: Callable[[Mapping[str, Any]], Any]) -> dict[str, Any]:
    """Apply a function of a whole config to each override, as if the value were at its position in one."""
    mapped = {}
    for key, value in changes.items():
        for name in reversed(key.split(".")):
            value = {name: value}
        value = change(value)
        for name in key.split("."):
            value = value[name]
        mapped[key] = value
    return mapped


def locate_code(changes: Mapping[str, Any], config_file: Path) -> dict[str, Any]:
    """Look for each `FILE.py:NAME` of the overrides beside the config file, then in this folder."""
    locate = partial(anchor_override, config=Path(config_file))
    return map_overrides(changes, partial(map_references, change=locate))


def apply_overrides(config: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return a config with its overrides. Outer keys apply first, so their order does not matter.

    >>> apply_overrides({"features": {"flow": "dis"}}, {"features.clips.stride": 8, "features.clips": "i3d"})
    {'features': {'flow': 'dis', 'clips': {'preset': 'i3d', 'stride': 8}}}
    """
    from features.config.schema import Config
    from features.validation import require_known

    values = dict(config)
    for key in sorted(changes, key=lambda key: (key.count("."), not key.startswith("dataset."))):
        if "." in key and not all(key.split(".")):
            raise ConfigError(f"--config {key}: a name is missing beside a dot; write e.g. clips.stride=8")
        head = key.partition(".")[0]
        if did_you_mean(head, names("feature")) and not (
            head in Config.model_fields or did_you_mean(head, Config.model_fields)
        ):
            require_known("--config", [head], names("feature"), "feature")  # the schema reports other typos
        if key.startswith(("features.", "models.")):
            values = _with_extras(values, head, changes)
        values = _with_value(values, key.split("."), 0, changes[key])
    return values


def _with_extras(values: dict[str, Any], key: str, changes: Mapping[str, Any]) -> dict[str, Any]:
    """Move the `features` or `models` that `only` adds for this dataset to the top, where an override reaches them."""
    name, rest = only_entry(values)
    if not rest:
        return values
    if key == "models":
        merged: Any = [*list_models(values.get(key)), *list_models(rest.pop(key, None))]
    else:
        for note in replacement_notes(values, overridden=[each.removeprefix("features.") for each in changes]):
            print(f"warning: {note}", file=sys.stderr)  # the merged config no longer shows it
        parts = values.get(key), rest.pop("default_features", None), rest.pop(key, None)
        merged = merge_features(*(_as_mapping(part, [key], 1) for part in parts))
    return {**values, key: merged, "only": {**values["only"], name: rest}}


def _with_value(current: Any, path: Sequence[str], depth: int, value: Any) -> Any:
    """Return a copy of `current`, the entry at `path[:depth]`, with a value at the rest of the path."""
    if depth == len(path):
        return value
    if path[:depth] == ["models"]:
        models = list_models(current)
        position = _model_position(models, path)
        models[position] = _with_value(models[position], path, depth + 1, value)
        return [model for model in models if model is not None]
    options = _as_mapping(current, path, depth)
    name = path[depth]
    options[name] = _with_value(options.get(name), path, depth + 1, value)
    if path[:depth] == ["features"] and options[name] is None:
        from features.validation import require_known  # `pull --config format=hdf5` works without pydantic

        require_known("--config", [name], names("feature"), "feature")
        del options[name]
    return options


def _model_position(models: Sequence[Any], path: Sequence[str]) -> int:
    """Find the model that a key selects by its label."""
    labels = model_labels(models)
    if path[1] not in labels:
        advice = f"write models.LABEL.OPTION with one of: {', '.join(labels)}" if labels else "add models=NAME"
        raise ConfigError(f"--config {'.'.join(path)}: the config has no model {path[1]!r}; {advice}")
    return labels.index(path[1])


def _as_mapping(entry: Any, path: Sequence[str], depth: int) -> dict[str, Any]:
    """Return the entry at `path[:depth]` as a mapping that means the same. Raises ConfigError if there is none."""
    if entry is None or isinstance(entry, Mapping):
        return dict(entry or {})
    match entry, path[:depth]:
        case str(), ["dataset"] | ["models", _]:
            return {"name": entry}
        case str(), ["features", kind] if (options := find("feature", kind)._expand_name(entry)) is not None:
            return dict(options)
    outer = ".".join(path[:depth])
    raise ConfigError(f"--config {'.'.join(path)}: {outer} is {entry!r}, not a mapping of options; set all of {outer}")
