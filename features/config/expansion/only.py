"""How the `only` entry of a dataset combines with the rest of a config. The keys need not be validated yet."""

from collections.abc import Collection, Iterator, Mapping
from typing import Any

from features.config.files.inline import inline_yaml
from features.user_code.references import entry_label


def only_entry(values: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
    """Return the name of a config's dataset, and a copy of its entry under `only`."""
    dataset = values.get("dataset")
    name = dataset.get("name") if isinstance(dataset, Mapping) else dataset
    name = str(name or ("folder" if values.get("root") else "plaza"))
    return name, _section(_section(values, "only"), name)


def merge_features(own: Mapping[str, Any], defaults: Mapping[str, Any], forced: Mapping[str, Any]) -> dict[str, Any]:
    """Merge a config's features with an entry's. Its own come first, since their order names the variants."""
    added = {kind: choice for kind, choice in defaults.items() if kind not in own}
    return {**own, **added, **forced}


def list_models(models: Any) -> list[Any]:
    """Return the value of `models`, which may be a single model, as a list."""
    if isinstance(models, list | tuple):
        return list(models)
    return [models] if models else []


def model_labels(models: Any) -> list[str]:
    """Return the label of each entry of `models`."""
    entries = [model if isinstance(model, Mapping) else {"name": model} for model in list_models(models)]
    return [entry_label(entry) for entry in entries]


def conflict_notes(values: Mapping[str, Any]) -> Iterator[str]:
    """Yield a line for each feature and model that both a config and its dataset's entry set."""
    yield from replacement_notes(values)
    name, entry = only_entry(values)
    for label in sorted({*model_labels(values.get("models"))} & {*model_labels(entry.get("models"))}):
        yield f"only.{name}.models adds a second model {label!r}; to change that model, edit it there"


def replacement_notes(values: Mapping[str, Any], overridden: Collection[str] = ()) -> Iterator[str]:
    """Yield a line for each feature that the dataset's entry replaces, unless both values are `overridden`."""
    name, entry = only_entry(values)
    own = _section(values, "features")
    for kind, forced in _section(entry, "features").items():
        if own.get(kind, forced) != forced and kind not in overridden:
            change = f"only.{name}.features replaces {kind}: {inline_yaml(own[kind])} with {inline_yaml(forced)}"
            yield f"{change}; to prevent that, move it to only.{name}.default_features"


def _section(values: Mapping[str, Any], key: str) -> dict[str, Any]:
    """Return a copy of the mapping under a key, or {}. The schema reports other types."""
    return dict(values[key]) if isinstance(values.get(key), Mapping) else {}
