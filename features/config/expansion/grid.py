"""The key `grid` of a model or a feature, which expands to one config entry per combination of option values."""

import ast
import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import product
from math import prod
from pathlib import Path
from typing import Any

from features.errors import ConfigError
from features.extract.user_code import as_json, read_source
from features.models.base import entry_parameters
from features.recipe import Recipe
from features.registry import find, names
from features.user_code.references import is_reference, split_reference
from features.utils.files.paths import map_paths

Entry = Mapping[str, Any]
Resolver = Callable[[Entry], Recipe]

GRID = "grid"
EXAMPLE = "grid: {lr: [0.001, 0.01]}"
MAX_COMBINATIONS = 1000
# Seeds multiply a grid, so they may exceed that limit. Up to this many models, they get only a notice.
MAX_SEEDED_MODELS = 10_000
MAX_VALUE_LENGTH = 40  # characters of a value in a label
_NOT_OPTIONS = ("label", GRID)
_NOT_MODEL_OPTIONS = ("name", "seed", "seeds")


def has_grid(entry: Entry, resolve: Resolver, kind: str = "model") -> bool:
    """Return whether an entry's `grid` lists values to try. It does not if its code has an option of that name."""
    if GRID not in entry:
        return False
    name = str(entry.get("name" if kind == "model" else "backend"))
    lists_values = looks_like_grid(entry[GRID])
    if is_reference(name):
        declared = _code_takes_grid(name, entry_parameters(entry, *([] if kind == "model" else ["backend"])))
    else:
        declared = name in names(kind) and GRID in find(kind, name).model_fields
    if not lists_values:
        return not declared and not _digest(entry, resolve)
    if is_reference(name) and not declared:  # `**options` accepts anything
        return True
    as_option = _digest(entry, resolve)
    return not as_option or (not declared and as_option == _digest(_without_grid(entry), resolve))


def looks_like_grid(value: Any) -> bool:
    """Return whether a value maps names to lists."""
    return isinstance(value, Mapping) and bool(value) and all(map(_is_list, value.values()))


def expand_grid(entry: Entry) -> list[Entry]:
    """Return one entry per combination, as a user would write it out. Raises ConfigError for an invalid grid.

    >>> expand_grid({"name": "gru", "label": "gru", "grid": {"lr": ["1e-4", 0.1]}})
    [{'name': 'gru', 'label': 'gru,lr=0.0001', 'lr': '1e-4'}, {'name': 'gru', 'label': 'gru,lr=0.1', 'lr': 0.1}]
    """
    what = f"model {entry['label']}"
    seeds = entry.get("seeds", [0])
    points = list(grid_points(what, entry))
    check_model_count(what, len(points) * len(seeds), MAX_SEEDED_MODELS)
    return [
        {**_without_grid(entry), "label": ",".join([entry["label"], *labels]), **values} for labels, values in points
    ]


def grid_points(what: str, entry: Entry, of_model: bool = True) -> Iterator[tuple[tuple[str, ...], Entry]]:
    """Yield the labels and the values of each combination. Raises ConfigError for an invalid grid."""
    grid = entry[GRID]
    _check_grid(what, grid, _without_grid(entry), of_model)
    named = grid if of_model else {option: map_paths(values, _file_name) for option, values in grid.items()}
    axes = [zip(_value_labels(option, named[option]), values, strict=True) for option, values in grid.items()]
    for point in product(*axes):
        labels, values = zip(*point, strict=True)
        yield labels, dict(zip(grid, values, strict=True))


def _file_name(text: str) -> str:
    return Path(text).name if Path(text).is_absolute() else text


def with_options(what: str, entry: Entry, values: Entry) -> dict[str, Any]:
    """Return an entry with these values in place of its grid. A dot selects an option of a nested mapping.

    >>> with_options("", {"of": {"a": 1}, "grid": {}}, {"of.b": 2})
    {'of': {'a': 1, 'b': 2}}
    """
    changed = dict(_without_grid(entry))
    for option, value in values.items():
        outer, _, inner = option.partition(".")
        nested = changed.get(outer, {})
        if inner and (not isinstance(nested, Mapping) or inner in nested):
            raise ConfigError(f"{what}: {option!r} is in 'grid', so set {outer!r} to a mapping without {inner!r}")
        changed[outer] = {**nested, inner: value} if inner else value
    return changed


def check_model_count(what: str, count: int, limit: int = MAX_COMBINATIONS) -> None:
    """Raise ConfigError if grids give one config entry too many models."""
    if count > limit:
        raise ConfigError(
            f"{what}: its grids and seeds give {count:,} models or more; list values for at most {MAX_COMBINATIONS:,}, "
            "or split the entry"
        )


def large_grid_notices(grids: Iterable[str]) -> list[str]:
    """Return a line for each grid whose seeds take it over the limit. `grids` names each model's grid, or is ""."""
    return [
        f"{grid}: its grid and seeds give {count:,} models, over the limit of {MAX_COMBINATIONS:,}; planning and "
        "evaluating will be slow, so tune with one seed, and repeat only the best"
        for grid, count in Counter(filter(None, grids)).items()
        if count > MAX_COMBINATIONS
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


def _code_takes_grid(reference: str, options: Entry) -> bool:
    """Return whether the user's code may read an option `grid`: as a parameter, a field, or a key of `**options`."""
    statements = read_source(reference, options).dependencies.statements
    nodes = [node for statement in statements for node in ast.walk(statement.node)]
    called = {node.func for node in nodes if isinstance(node, ast.Call)}  # as in `plt.grid()`; no option is callable
    return any(_names_grid(node, split_reference(reference)[1]) for node in nodes if node not in called)


def _names_grid(node: ast.AST, function: str) -> bool:
    match node:
        case ast.FunctionDef(name=name, args=parameters) if name in ("__init__", function):
            return any(parameter.arg == GRID for parameter in (*parameters.args, *parameters.kwonlyargs))
        case ast.Constant(value="grid") | ast.AnnAssign(target=ast.Name(id="grid")) | ast.Attribute(attr="grid"):
            return True
    return False


def _check_grid(what: str, grid: Any, rest: Entry, of_model: bool) -> None:
    if not isinstance(grid, Mapping) or not grid:
        raise ConfigError(f"{what}: 'grid' is {grid!r}, expected a list of values for each option, e.g. {EXAMPLE}")
    for option, values in grid.items():
        if option in _NOT_OPTIONS or (of_model and option in _NOT_MODEL_OPTIONS) or not isinstance(option, str):
            advice = "set seeds: [0, 1, 2] beside it" if option in ("seed", "seeds") else "list its options"
            raise ConfigError(f"{what}: {option!r} cannot be in 'grid'; {advice}")
        if option in rest:
            raise ConfigError(f"{what}: {option!r} is set both in 'grid' and beside it; remove one")
        if not _is_list(values) or not values:
            raise ConfigError(f"{what}: {option!r} in 'grid' is {values!r}, expected a list of values, e.g. {EXAMPLE}")
        if len({repr(as_json(value)) for value in values}) < len(values):
            raise ConfigError(f"{what}: {option!r} in 'grid' lists a value twice: {list(values)}; remove one")
    if (count := prod(map(len, grid.values()))) > MAX_COMBINATIONS:
        raise ConfigError(f"{what}: 'grid' has {count:,} combinations; list values for at most {MAX_COMBINATIONS:,}")


def _value_labels(option: str, values: Sequence[Any]) -> list[str]:
    """Name each value with characters that are safe in file names and shells, or else by its position.

    >>> _value_labels("sizes", [[64, 32], None, True, "a/b.pt", -0.5])
    ['sizes=64_32', 'sizes=null', 'sizes=true', 'sizes=a_b.pt', 'sizes=-0.5']
    >>> _value_labels("join", ["a/b", "a b"])
    ['join=value1', 'join=value2']
    """
    texts = [_safe_text(json.dumps(as_json(value), ensure_ascii=False, default=str)) for value in values]
    if not all(texts) or len({text.casefold() for text in texts}) < len(texts):
        texts = [f"value{position}" for position in range(1, len(values) + 1)]
    return [f"{_safe_text(option)}={text}" for text in texts]


def _safe_text(text: str) -> str:
    return re.sub(r"[^\w.+-]+", "_", text).rstrip("_.+-")[-MAX_VALUE_LENGTH:].lstrip("_")
