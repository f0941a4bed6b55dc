"""The tables of options in the pages: the fields of recipes, with what their docstrings say of them."""

import importlib
import inspect
import re
from collections.abc import Iterator, Mapping
from types import NoneType
from typing import Any, Literal, get_args, get_origin

from pydantic import BaseModel
from pydantic.fields import FieldInfo
from pydantic_core import PydanticUndefined

from features.recipe import Recipe, Weights
from features.registry import BUILTIN, find

# Parts of recipes that have a table of their own.
PARTS = {
    "boxes kept": "features.extract.boxes.select:DetectionFilter",
    "clips view": "features.extract.clips.view:View",
    "clips resize": "features.extract.clips.view:Resize",
    "clips flow": "features.extract.clips.view:FlowView",
}
# What a recipe records, and no config says; and the parts above, whose options a config names without them.
RECORDED = {"arguments", "checkout", "own", "release", "keep", "view"}
# Defaults that the rest of a config decides, or that differ from what a recipe without this parameter means.
CHOSEN = {("lbrspr", "use_flow"): "", ("stgnf", "fill"): "", ("cells", "by_place"): "`false`"}
# `name, other  what they mean`, and the lines below it that are further to the right.
DESCRIBED = re.compile(r"^(\w+(?:, \w+)*)(?: |\n) +(\S.*(?:\n {2,}.*)*)", re.MULTILINE)
# A docstring speaks Python, a config YAML.
YAML = {"None": "`null`", "True": "`true`", "False": "`false`"}
LONGEST = 45  # characters of a default


def table(words: str) -> Iterator[str]:
    """The table for `flow`, `flow dis raft`, `clips but import` or a name of PARTS.

    An option that means the same for several backends has one row, with a default for each if they differ. Options with
    one description have one row, too.
    """
    kinds = named(words)
    rows: dict[tuple[str, tuple[str, ...], str], dict[str, str]] = {}
    for (option, what), given in _defaults(kinds).items():
        if len({*given.values()}) == 1:
            rows.setdefault((what, tuple(given), ""), {})[option] = next(iter(given.values()))
        else:
            rows[what, tuple(given), option] = {option: ", ".join(usual or "-" for usual in given.values())}
    several = len(kinds) > 1
    yield f"| option |{' of |' * several} default | meaning |"
    yield f"|---|{'---|' * several}---|---|"
    for (what, owners, _), defaults in rows.items():
        whose = "all" if len(owners) == len(kinds) else ", ".join(f"`{name}`" for name in owners)
        usual, cell = ", ".join(filter(None, defaults.values())), what.replace("|", "\\|")
        yield f"| {', '.join(f'`{name}`' for name in defaults)} |{f' {whose} |' * several} {usual} | {cell} |"


def _defaults(kinds: Mapping[str, type[BaseModel]]) -> dict[tuple[str, str], dict[str, str]]:
    """(option, meaning) -> whose it is, with the default there."""
    found: dict[tuple[str, str], dict[str, str]] = {}
    for name, kind in kinds.items():
        for option, what in explained(kind).items():
            usual = CHOSEN.get((name, option), default(kind.model_fields[option], what))
            found.setdefault((option, what), {})[name] = usual
    return found


def named(words: str) -> Mapping[str, type[BaseModel]]:
    """The classes whose options a table has, by name."""
    if words in PARTS:
        module, name = PARTS[words].split(":")
        return {words: getattr(importlib.import_module(module), name)}
    group, *chosen = words.split()
    if chosen[:1] == ["but"]:
        chosen = [name for name in BUILTIN[group] if name not in chosen]
    found = {name: find(group, name) for name in chosen or BUILTIN[group]}
    return {name: kind.offers if group == "dataset" else kind for name, kind in found.items()}


def explained(kind: type[BaseModel]) -> dict[str, str]:
    """Each option of a class, and what it means."""
    said = descriptions(kind)
    return {option: meaning(field, said[option]) for option, field in options(kind).items()}


def options(kind: type[BaseModel]) -> dict[str, FieldInfo]:
    """The fields that a config may set: no other feature's recipe, and nothing that has one value only."""
    return {
        name: field
        for name, field in kind.model_fields.items()
        if name not in RECORDED and not _fixed(field.annotation) and not any(map(_other, _types(field.annotation)))
    }


def _types(annotation: Any) -> Iterator[Any]:
    yield annotation
    for inner in get_args(annotation):
        yield from _types(inner)


def _other(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, Recipe)


def _fixed(annotation: Any) -> bool:
    return annotation is NoneType or (get_origin(annotation) is Literal and len(get_args(annotation)) == 1)


def descriptions(kind: type[BaseModel]) -> dict[str, str]:
    """What the docstrings say of each field, that of the class before those of its bases; else the field itself."""
    said = {name: field.description or "" for name, field in kind.model_fields.items()}
    for base in reversed(kind.__mro__):
        if issubclass(base, BaseModel) and base is not BaseModel:
            for names, text in DESCRIBED.findall(inspect.cleandoc(base.__doc__ or "")):
                said |= dict.fromkeys(names.split(", "), " ".join(text.split()))
    return said


def meaning(field: FieldInfo, text: str) -> str:
    """The description for a config, with the values that neither it nor the default names."""
    literals = [kind for kind in _types(field.annotation) if get_origin(kind) is Literal]
    choices = [str(value) for kind in literals for value in get_args(kind)]
    said = f"{field.default} {text}"
    if not all(re.search(rf"(?<![\w-]){re.escape(choice)}(?![\w-])", said) for choice in choices):
        text += f" ({', '.join(f'`{choice}`' for choice in choices)})"
    return re.sub(r"(?<!`)\b(None|True|False)\b(?!`)", lambda found: YAML[found[0]], text)


def default(field: FieldInfo, what: str) -> str:
    """The default as a config writes it; "" if there is none, or if it says nothing."""
    value = field.get_default()
    if value in (PydanticUndefined, (), "") or any(kind is Weights for kind in _types(field.annotation)):
        return ""
    text = _yaml(value)
    return f"`{text}`" if len(text) <= LONGEST and (value is not None or "`null`" in what) else ""


def _yaml(value: Any) -> str:
    if isinstance(value, tuple):
        return f"[{', '.join(map(_yaml, value))}]"
    if value is None or isinstance(value, bool):
        return YAML[str(value)].strip("`")
    return f"{value:g}" if isinstance(value, float) else str(value)
