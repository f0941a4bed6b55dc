"""The key `grid` of a model's config entry, which expands to one entry per combination of option values."""

import ast
import json
import re
from collections.abc import Callable, Mapping, Sequence
from itertools import product
from math import prod
from typing import Any

from features._user_code.references import is_reference
from features.errors import ConfigError
from features.extract._user_code import _as_json, read_source
from features.models.base import ModelRecipe, entry_parameters
from features.registry import find

Entry = Mapping[str, Any]
Resolver = Callable[[Entry], ModelRecipe]

GRID = "grid"
EXAMPLE = "grid: {lr: [0.001, 0.01]}"
MAX_COMBINATIONS = 1000
MAX_VALUE_LENGTH = 40  # characters of a value in a label
_NOT_OPTIONS = ("name", "label", "seed", "seeds", GRID)


def has_grid(entry: Entry, resolve: Resolver) -> bool:
    """Return whether an entry's `grid` lists values to try. It does not if the model has an option of that name."""
    if GRID not in entry:
        return False
    grid, name = entry[GRID], entry["name"]
    lists_values = isinstance(grid, Mapping) and bool(grid) and all(map(_is_list, grid.values()))
    declared = _code_takes_grid(entry) if is_reference(name) else GRID in find("model", name).model_fields
    if not lists_values:
        return not declared and not _digest(entry, resolve)
    if is_reference(name) and not declared:  # `**options` accepts anything
        return True
    as_option = _digest(entry, resolve)
    return not as_option or (not declared and as_option == _digest(_without_grid(entry), resolve))


def expand_grid(entry: Entry) -> list[Entry]:
    """Return one entry per combination, as a user would write it out. Raises ConfigError for an invalid grid.

    >>> expand_grid({"name": "gru", "label": "gru", "grid": {"lr": ["1e-4", 0.1]}})
    [{'name': 'gru', 'label': 'gru,lr=0.0001', 'lr': '1e-4'}, {'name': 'gru', 'label': 'gru,lr=0.1', 'lr': 0.1}]
    """
    grid, rest = entry[GRID], _without_grid(entry)
    _check_grid(f"model {entry['label']}", grid, rest)
    axes = [zip(_value_labels(option, values), values, strict=True) for option, values in grid.items()]
    return [
        {**rest, "label": ",".join([entry["label"], *labels]), **dict(zip(grid, values, strict=True))}
        for point in product(*axes)
        for labels, values in [zip(*point, strict=True)]
    ]


def _without_grid(entry: Entry) -> Entry:
    return {name: value for name, value in entry.items() if name != GRID}


def _is_list(value: Any) -> bool:
    return isinstance(value, list | tuple)


def _digest(entry: Entry, resolve: Resolver) -> str:
    """Return the digest of an entry's recipe, or "" if the model rejects the entry."""
    try:
        return resolve(entry).digest
    except ConfigError:
        return ""


def _code_takes_grid(entry: Entry) -> bool:
    """Return whether a user's class may read an option `grid`: as a parameter, a field, or a key of `**options`."""
    statements = read_source(entry["name"], entry_parameters(entry)).dependencies.statements
    return any(_names_grid(node) for statement in statements for node in ast.walk(statement.node))


def _names_grid(node: ast.AST) -> bool:
    match node:
        case ast.FunctionDef(name="__init__", args=parameters):
            return any(parameter.arg == GRID for parameter in (*parameters.args, *parameters.kwonlyargs))
        case ast.Constant(value="grid") | ast.AnnAssign(target=ast.Name(id="grid")) | ast.Attribute(attr="grid"):
            return True
    return False


def _check_grid(what: str, grid: Any, rest: Entry) -> None:
    if not isinstance(grid, Mapping) or not grid:
        raise ConfigError(f"{what}: 'grid' is {grid!r}, expected a list of values for each option, e.g. {EXAMPLE}")
    for option, values in grid.items():
        if option in _NOT_OPTIONS or not isinstance(option, str):
            advice = "set seeds: [0, 1, 2] beside it" if option in ("seed", "seeds") else "list the model's options"
            raise ConfigError(f"{what}: {option!r} cannot be in 'grid'; {advice}")
        if option in rest:
            raise ConfigError(f"{what}: {option!r} is set both in 'grid' and beside it; remove one")
        if not _is_list(values) or not values:
            raise ConfigError(f"{what}: {option!r} in 'grid' is {values!r}, expected a list of values, e.g. {EXAMPLE}")
        if len({repr(_as_json(value)) for value in values}) < len(values):
            raise ConfigError(f"{what}: {option!r} in 'grid' lists a value twice: {list(values)}; remove one")
    if (count := prod(map(len, grid.values()))) > MAX_COMBINATIONS:
        raise ConfigError(f"{what}: 'grid' has {count:,} combinations; list values for at most {MAX_COMBINATIONS:,}")


def _value_labels(option: str, values: Sequence[Any]) -> list[str]:
    """Name each value with characters that are safe in file names and shells, or else by its position.

    >>> _value_labels("sizes", [[64, 32], None, True, "a/b.pt", -0.5])
    ['sizes=64_32', 'sizes=null', 'sizes=true', 'sizes=a_b.pt', 'sizes=-0.5']
    >>> _value_labels("join", ["a/b", "a b"])
    ['join=no1', 'join=no2']
    """
    texts = [_safe_text(json.dumps(_as_json(value), ensure_ascii=False, default=str)) for value in values]
    if not all(texts) or len({text.casefold() for text in texts}) < len(texts):
        texts = [f"no{position}" for position in range(1, len(values) + 1)]
    return [f"{_safe_text(option)}={text}" for text in texts]


def _safe_text(text: str) -> str:
    return re.sub(r"[^\w.+-]+", "_", text).rstrip("_.+-")[-MAX_VALUE_LENGTH:].lstrip("_")
