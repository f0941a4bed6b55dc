"""Config validation errors, worded for users who write YAML. They replace pydantic's messages."""

import re
from collections.abc import Iterable, Iterator, Mapping
from datetime import date
from typing import Any, NamedTuple, get_args

from pydantic import BaseModel, ValidationError
from pydantic_core import ErrorDetails

from features.errors import ConfigError
from features.registry import did_you_mean

_EXPECTED = {
    "tuple_type": "a list",
    "list_type": "a list",
    "dict_type": "a mapping",
    "model_type": "a mapping",
    "int_type": "an integer",
    "int_parsing": "an integer",
    "int_from_float": "an integer",
    "float_type": "a number",
    "float_parsing": "a number",
    "bool_type": "true or false",
    "bool_parsing": "true or false",
    "string_type": "text",
    "none_required": "nothing",
    "path_type": "a path",
}
# For a union, pydantic's error location also includes the type that it tried.
_TYPE_TAG = re.compile(r"str|int|float|bool|constrained-\w+|[\w-]+\[.*\]")


class FeatureMissing(ConfigError):
    """A feature or model reads a feature that was not requested. `place` says where features are requested."""

    place = "under 'features' in the config"

    def __init__(self, problem: str, what: str = "it", alternative: str = "") -> None:
        super().__init__(problem, what, alternative)

    def __str__(self) -> str:
        problem, what, alternative = self.args
        return f"{problem}; add {what} {self.place}" + (f"; or {alternative}" if alternative else "")


class ValidationProblem(NamedTuple):
    """A validation problem: its location (`resize.size`; empty if it involves several fields) and description."""

    where: str
    what: str

    def __str__(self) -> str:
        return f"{self.where}: {self.what}" if self.where else self.what


def require_known(what: str, names: Iterable[Any], known: Iterable[str], word: str = "parameter") -> None:
    """Reject names that are not known, suggesting the closest match for each.

    Args:
        what: The owner of the names, for the message, e.g. `flow backend 'dis'`.
        names: The names to check.
        known: The valid names.
        word: The noun for one name, for the message.

    Raises:
        ConfigError: A name is not in `known`.
    """
    known = list(known)  # not a set: names from YAML may be unhashable lists or mappings
    if unknown := [f"{name!r}{did_you_mean(str(name), known)}" for name in names if name not in known]:
        raise ConfigError(f"{what} has no {word} {' or '.join(unknown)}; available: {', '.join(known) or 'none'}")


def reject_booleans(what: str, given: Any, made: Any) -> None:
    """Raise ConfigError if a `given` YAML boolean was `made` into a number: pydantic coerces `yes` to 1."""
    if isinstance(given, bool) and isinstance(made, int | float) and not isinstance(made, bool):
        raise ConfigError(f"{what}: expected a number; found {'yes, on or true' if given else 'no, off or false'}")
    if isinstance(given, Mapping):
        for name, value in given.items():
            reject_booleans(f"{what}: {name}", value, getattr(made, str(name), None))
    elif isinstance(given, list | tuple) and isinstance(made, list | tuple):
        for value, entry in zip(given, made, strict=False):
            reject_booleans(what, value, entry)


def describe_first_error(error: ValidationError, kind: type[BaseModel]) -> ValidationProblem:
    """Describe the first validation error for the pydantic model `kind`. Unknown names take precedence."""
    return _describe_first(error.errors(include_url=False), kind)


def describe_errors(error: ValidationError, kind: type[BaseModel]) -> list[ValidationProblem]:
    """Describe the first validation error of each invalid parameter."""
    by_parameter: dict[Any, list[ErrorDetails]] = {}
    for each in error.errors(include_url=False):
        by_parameter.setdefault(each["loc"][:1], []).append(each)
    return [_describe_first(errors, kind) for errors in by_parameter.values()]


def _describe_first(errors: list[ErrorDetails], kind: type[BaseModel]) -> ValidationProblem:
    """Describe the most relevant pydantic error, preferring an unknown name, as a location and a message."""
    first = next((each for each in errors if each["type"] == "extra_forbidden"), _innermost(errors))
    path = _error_location(first)
    where = ".".join(map(str, path))
    if first["type"] == "extra_forbidden":
        known = _fields(kind, path[:-1])
        return ValidationProblem(
            where, f"unknown name{did_you_mean(str(path[-1]), known)}; available: {', '.join(known)}"
        )
    if first["type"] == "missing":
        return _missing_value_problem(path, first["input"])
    return ValidationProblem(where, _describe_value([each for each in errors if _error_location(each) == path]))


def _innermost(errors: list[ErrorDetails]) -> ErrorDetails:
    """Return the first error, or a deeper one in the same value: for a union, that is the type the user meant."""
    outer = _error_location(errors[0])
    return next((each for each in errors if _error_location(each)[:-1] == outer), errors[0])


def _error_location(error: ErrorDetails) -> list[int | str]:
    """Return the key path of a pydantic error, without the tags of union members."""
    return [part for part in error["loc"] if isinstance(part, int) or not _TYPE_TAG.fullmatch(part)]


def _missing_value_problem(path: list[int | str], found: Any) -> ValidationProblem:
    if isinstance(path[-1], int):
        return ValidationProblem(
            ".".join(map(str, path[:-1])), f"expected more than {path[-1]} values; found {found!r}"
        )
    return ValidationProblem(".".join(map(str, path)), "missing")


def _describe_value(errors: list[ErrorDetails]) -> str:
    """Describe what is wrong with one value. A union gives one error per type."""
    first = errors[0]
    found = first["input"]
    if first["type"] == "value_error":
        text = first["msg"].removeprefix("Value error, ")
        return text if isinstance(found, Mapping) else f"{text}; found {found!r}"
    if all(each["type"] in _EXPECTED for each in errors):
        expected = " or ".join(dict.fromkeys(_EXPECTED[each["type"]] for each in errors))
        return f"expected {expected}; found {found!r}{_advice(expected, found)}"
    if first["type"] == "too_long":
        return f"expected no more than {first['ctx']['max_length']} values; found {found!r}"
    choices = re.findall("'([^']+)'", first["ctx"]["expected"]) if first["type"] == "literal_error" else ()
    return f"{first['msg'].replace('Input should be', 'expected')}; found {found!r}{did_you_mean(str(found), choices)}"


def _advice(expected: str, found: Any) -> str:
    """Suggest a fix for a value that YAML parses differently than its author intended."""
    if expected == "a number" and isinstance(found, str) and re.fullmatch(r"[+-]?\d*,\d+", found.strip()):
        return f"; write {found.strip().replace(',', '.')}"
    is_braced_name = isinstance(found, Mapping) and list(found.values()) == [None]  # as in `work: {dataset}`
    is_numeric_name = expected == "a path" and isinstance(found, int | float | date)
    if is_braced_name or is_numeric_name:
        return "; if this is a name, put it in quotes"
    return ""


def _fields(kind: type[BaseModel], path: list[int | str]) -> Iterable[str]:
    """Return the valid field names at a path in a pydantic model."""
    for part in path:
        if part in kind.model_fields:
            kind = next(nested_models(kind.model_fields[str(part)].annotation), kind)
    return kind.model_fields


def nested_models(annotation: Any) -> Iterator[type[BaseModel]]:
    """Yield the pydantic models that occur anywhere in a type annotation."""
    if isinstance(annotation, type) and issubclass(annotation, BaseModel):
        yield annotation
    for inner in get_args(annotation):
        yield from nested_models(inner)
