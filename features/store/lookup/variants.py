"""Variants of a feature: which of them has the wanted options, and how they differ."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from features.store.lookup.omitted_defaults import Defaults, is_recipe, recorded_defaults, restore_defaults

# The most differences that are shown for each pair of variants. A preset may change dozens of options.
MAX_DIFFERENCES = 4
_OMITTED = object()


def has_options(recipe: Any, wanted: str | Mapping[str, Any], plugins: Defaults | None = None) -> bool:
    """Return whether a stored recipe, or one nested in it, has a backend name or all the given options."""
    options = {"backend": wanted} if isinstance(wanted, str) else wanted
    return _has_options(restore_defaults(recipe, plugins), recipe, options)


def _has_options(complete: Any, stored: Any, wanted: Mapping[str, Any]) -> bool:
    return all(_has_option(complete, stored, name, value) for name, value in wanted.items())


def _has_option(complete: Any, stored: Any, name: str, value: Any) -> bool:
    """Return whether a recipe has an option with this value. `complete` is `stored` with its defaults.

    The default of a nested recipe counts only if the option is set nowhere. Otherwise `precision: float32` would select
    poses with another precision, because of their detector.
    """
    found = list(_find_option(complete, stored, name))
    if isinstance(value, Mapping):
        return any(_has_options(entry, stored_entry, value) for entry, stored_entry in found)
    candidates = [entry for entry, stored_entry in found if stored_entry is not _OMITTED]
    candidates = candidates or [entry for entry, _ in found]
    own = _options(complete)
    if isinstance(own, Mapping) and name in own:
        candidates.append(own[name])
    return (list(value) if isinstance(value, tuple) else value) in candidates  # JSON has no tuples


def _find_option(complete: Any, stored: Any, name: str) -> Iterator[tuple[Any, Any]]:
    """Yield the complete and the stored value of each field of this name, at any depth."""
    if isinstance(complete, Mapping):
        for field, entry in complete.items():
            stored_entry = stored.get(field, _OMITTED) if isinstance(stored, Mapping) else _OMITTED
            if field == name:
                yield entry, stored_entry
            yield from _find_option(entry, stored_entry, name)


def _options(value: Any) -> Any:
    """Return a recipe's backend, version and parameters in one mapping, or any other value unchanged."""
    if not is_recipe(value):
        return value
    return {"backend": value["backend"], "version": value.get("version"), **value["parameters"]}


def describe_variants(metadata: Sequence[Mapping[str, Any]], plugins: Defaults | None = None) -> list[str]:
    """Describe what sets each artifact apart from the others, as a value for `recipe=` if their recipes differ."""
    recipes = [restore_defaults(meta["recipe"], plugins or recorded_defaults(*metadata)) for meta in metadata]
    descriptions = []
    for meta, recipe in zip(metadata, recipes, strict=True):
        options: dict[str, Any] = {}
        for other in recipes:
            for path, value in list(_differences(recipe, other))[:MAX_DIFFERENCES]:
                _set_nested(options, path, value)
        twins = [each["inputs"] for each, other in zip(metadata, recipes, strict=True) if other == recipe]
        roles = [role for role, entry in meta["inputs"].items() if any(twin.get(role) != entry for twin in twins)]
        parts = [repr(options) if options else "", f"its own input {', '.join(map(repr, roles))}" if roles else ""]
        descriptions.append(" and ".join(filter(None, parts)) or "none of the options that set the others apart")
    return descriptions


def _differences(this: Any, other: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield (path, value) of the options in which `this` differs. Another backend is one difference."""
    if is_recipe(this) and not (is_recipe(other) and other["backend"] == this["backend"]):
        yield (*path, "backend"), this["backend"]
    elif isinstance(this, Mapping) and isinstance(other, Mapping):
        theirs = _options(other)
        for name, value in _options(this).items():
            yield from _differences(value, theirs.get(name, _OMITTED), (*path, name))
    elif this != other:
        yield path, this


def _set_nested(options: dict[str, Any], path: tuple[str, ...], value: Any) -> None:
    for name in path[:-1]:
        options = options.setdefault(name, {})
    options.setdefault(path[-1], value)
