"""The order of the mappings among the options of a user's code or a plug-in.

A key ignores this order, but the code can depend on it. So an artifact records it, and a run stops if it has changed.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from pydantic import BaseModel

from features.user_code.plugin_source import nested_recipes, plugin_name, plugin_recipes

# A statistic of the artifacts of a user's code. For plug-ins, it is a field of the metadata, by "KIND BACKEND".
MAPPING_ORDER = "mapping_order"
# The place of the options themselves, whose order only `**options` can see.
TOP_LEVEL = ""

# The place of a mapping, such as `layers.0.sizes` -> its names in order.
Orders = Mapping[str, list[str]]


def read_orders(options: Mapping[str, Any]) -> dict[str, list[str]]:
    """Return the order of each mapping with several entries in the values of these options, at any depth."""
    return {place: names for name, value in options.items() for place, names in _walk(value, name) if len(names) > 1}


def _walk(value: Any, place: str) -> Iterator[tuple[str, list[str]]]:
    entries: Iterable[tuple[Any, Any]] = ()
    if isinstance(value, Mapping):
        yield place, [*map(str, value)]
        entries = value.items()
    elif isinstance(value, list | tuple):
        entries = enumerate(value)
    elif isinstance(value, BaseModel):  # a plug-in's group of options, whose class fixes their order
        entries = value
    for name, entry in entries:
        yield from _walk(entry, f"{place}.{name}")


def find_reordered(recorded: Orders, options: Mapping[str, Any]) -> dict[str, list[str]]:
    """Return the part of a record whose names are in another order among these options."""
    current = read_orders(options) | {TOP_LEVEL: [*options]}
    reordered = {}
    for place, names in recorded.items():
        now = current.get(place, [])
        if [name for name in now if name in names] != [name for name in names if name in now]:
            reordered[place] = names
    return reordered


def plugin_options(recipe: BaseModel) -> dict[str, Any]:
    """Return the options in a plug-in's key, without the recipes nested in it."""
    options = {name: getattr(recipe, name) for name, field in type(recipe).model_fields.items() if not field.exclude}
    return {name: value for name, value in options.items() if not hasattr(value, "backend")}


def order_metadata(recipe: object) -> dict[str, dict[str, Orders]]:
    """Return the metadata that a new artifact records about the mappings of its plug-ins; {} if they have none."""
    orders = {plugin_name(type(each)): read_orders(plugin_options(each)) for each in plugin_recipes(recipe)}
    recorded: dict[str, Orders] = {name: order for name, order in orders.items() if order}
    return {MAPPING_ORDER: recorded} if recorded else {}


def recipe_orders(recipe: object) -> list[Orders]:
    """Return the orders of all plug-ins and users' code in a recipe. They tell recipes with one digest apart."""
    # A plug-in may have an option `reference`, but not a class variable.
    own = [dict(each)["options"] for each in nested_recipes(recipe) if hasattr(type(each), "reference")]
    return [*map(read_orders, [*own, *map(plugin_options, plugin_recipes(recipe))])]


def describe_order(place: str) -> str:
    """Name the order of the mapping at a place, for a message."""
    return "the order of the options" if place == TOP_LEVEL else f"the order of {place!r}"
