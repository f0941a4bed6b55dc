"""The defaults that stored recipes omit, and their restoration without the pipeline's packages.

`omitted_at_default`, or a plug-in's own `exclude_if`, leaves an option out of a recipe, so that older keys stay valid.
`make docs` lists the built-in recipes' defaults in `omitted_defaults.json`. An artifact records those of its plug-ins.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, get_args

from features.errors import ConfigError
from features.registry import BUILTIN, find, names
from features.store.lookup.stored_precision import configured_parameters
from features.user_code.references import is_reference

if TYPE_CHECKING:
    from pydantic import BaseModel

    from features.recipe import Recipe

TABLE_FILE = Path(__file__).with_suffix(".json")
METADATA_FIELD = "omitted_defaults"
# In the table, these replace the backend's name for a user's function or class, and for any plug-in of a kind.
USER_CODE, ANY_PLUGIN = "FILE.py:NAME", "*"

# "kind/backend" -> option -> default. An option within a group of options has a dotted name, such as `view.shown`.
Defaults = Mapping[str, Mapping[str, Any]]


def restore_defaults(recipe: Any, plugins: Defaults | None = None) -> Any:
    """Return a copy of a recipe's content, or of any JSON that holds recipes, with the defaults that keys omit.

    `plugins` adds the defaults of plug-ins; see `recorded_defaults`. The result must not be hashed into a key.

    >>> restore_defaults({"kind": "flow", "backend": "dis", "version": 1, "parameters": {}})["parameters"]["stabilise"]
    False
    """
    if isinstance(recipe, list):
        return [restore_defaults(entry, plugins) for entry in recipe]
    if not isinstance(recipe, Mapping):
        return recipe
    restored = {name: restore_defaults(entry, plugins) for name, entry in recipe.items()}
    if is_recipe(recipe):
        restored["parameters"] = configured_parameters(restored)
        for option, default in _defaults_of(recipe["kind"], recipe["backend"], plugins or {}).items():
            _set_default(restored["parameters"], option, default)
    return restored


def is_recipe(value: Any) -> bool:
    """Return whether a JSON value is the content of a recipe."""
    return isinstance(value, Mapping) and value.keys() >= {"kind", "backend", "parameters"}


@cache
def _builtin_defaults() -> Defaults:
    table: Defaults = json.loads(TABLE_FILE.read_bytes())
    return table


def _defaults_of(kind: str, backend: str, plugins: Defaults) -> Mapping[str, Any]:
    table = _builtin_defaults()
    name = f"{kind}/{USER_CODE if is_reference(backend) else backend}"
    return {**table.get(name, table.get(f"{kind}/{ANY_PLUGIN}", {})), **plugins.get(f"{kind}/{backend}", {})}


def _set_default(options: Any, option: str, default: Any) -> None:
    """Add an option unless it is set. A group of options may be absent, or a list of groups."""
    group, dot, rest = option.partition(".")
    if isinstance(options, list):
        for entry in options:
            _set_default(entry, option, default)
    elif isinstance(options, dict) and dot:
        _set_default(options.get(group), rest, default)
    elif isinstance(options, dict):
        options.setdefault(option, deepcopy(default))


def recorded_defaults(*metadata: Mapping[str, Any]) -> Defaults:
    """Merge the defaults of plug-ins that artifacts record. A newer artifact knows options that an older one lacks."""
    merged: dict[str, dict[str, Any]] = {}
    for meta in metadata:
        for name, options in meta.get(METADATA_FIELD, {}).items():
            merged.setdefault(name, {}).update(options)
    return merged


def installed_defaults(recipe: Any) -> Defaults:
    """Import the installed plug-ins that a recipe's content names, and return their defaults.

    Releases before 0.6 did not record them. A plug-in that cannot be imported here is left out.
    """
    defaults = {}
    for kind, backend in _backends(recipe):
        group, name = (kind, backend) if backend in names(kind) else ("feature", kind)
        if name in names(group) and name not in BUILTIN.get(group, {}):
            with suppress(ImportError, ConfigError):
                defaults[f"{kind}/{backend}"] = declared_defaults(find(group, name))
    return defaults


def _backends(value: Any) -> Iterator[tuple[str, str]]:
    """Yield (kind, backend) of every recipe in a JSON value."""
    if is_recipe(value):
        yield value["kind"], value["backend"]
    if isinstance(value, Mapping | list):
        for entry in value.values() if isinstance(value, Mapping) else value:
            yield from _backends(entry)


def defaults_metadata(recipe: object) -> dict[str, Defaults]:
    """Return the metadata in which a new artifact records the defaults that the table lacks; {} if there are none."""
    defaults = {}
    for each in _recipe_classes(recipe):
        declared = declared_defaults(each)
        if not declared.items() <= _defaults_of(each.kind, each.backend, {}).items():
            defaults[f"{each.kind}/{each.backend}"] = declared
    return {METADATA_FIELD: defaults} if defaults else {}


def _recipe_classes(value: object) -> "Iterator[type[Recipe]]":
    """Yield the classes of a recipe and of those nested in it."""
    from features.recipe import Recipe

    if isinstance(value, Recipe):
        yield type(value)
        value = [getattr(value, name) for name in type(value).model_fields]
    if isinstance(value, dict | list | tuple):
        for entry in value.values() if isinstance(value, dict) else value:
            yield from _recipe_classes(entry)


def declared_defaults(model: "type[BaseModel]", parents: tuple[type, ...] = ()) -> dict[str, Any]:
    """Return option -> default for the options that a recipe class omits, including those in its groups of options."""
    from features.recipe import recipe_json

    defaults = {}
    for name, field in model.model_fields.items():
        if field.exclude:
            continue
        if field.exclude_if and not field.is_required() and not field.default_factory_takes_validated_data:
            default = field.get_default(call_default_factory=True)
            if field.exclude_if(default):
                with suppress(TypeError, ValueError):  # no key has ever held this value, so it need not be JSON
                    defaults[name] = json.loads(json.dumps(recipe_json(default, places=False), allow_nan=False))
        for group in _option_groups(field.annotation):
            nested = {} if group in parents else declared_defaults(group, (*parents, group))
            defaults |= {f"{name}.{option}": default for option, default in nested.items()}
    return defaults


def _option_groups(annotation: Any) -> "Iterator[type[BaseModel]]":
    """Yield the pydantic models in a type annotation, except recipes, which name their own backend."""
    from pydantic import BaseModel

    from features.recipe import Recipe

    for argument in get_args(annotation):
        yield from _option_groups(argument)
    if isinstance(annotation, type) and issubclass(annotation, BaseModel) and not issubclass(annotation, Recipe):
        yield annotation
