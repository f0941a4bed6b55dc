"""Reads and checks a config entry."""

from collections.abc import Iterable, Mapping
from typing import Any, TypeVar

from pydantic import BaseModel, ConfigDict, ValidationError

from features.errors import ConfigError, ConfigErrors
from features.registry import names
from features.validation import only_known, refusals, refuse_switches

Checked = TypeVar("Checked", bound=BaseModel)


class Part(BaseModel):
    """A part of a recipe."""

    model_config = ConfigDict(frozen=True, extra="forbid")


def entry_of(kind: str, choice: str | Mapping[str, Any], presets: Iterable[str]) -> dict[str, Any]:
    """The config entry of a feature as a mapping. A lone word names a preset or a backend.

    Raises ConfigError with the nearest valid name.
    """
    if not isinstance(choice, str):
        return dict(choice)
    only_known(kind, [choice], sorted({*presets, *names(kind)}), "preset or backend")
    return {"preset": choice} if choice in presets else {"backend": choice}


def checked(kind: type[Checked], what: str, parameters: Mapping[str, Any]) -> Checked:
    """The recipe, or a part of it, with these parameters. `what` is its name in messages, e.g. `flow backend 'dis'`.

    Raises ConfigError with the wrong parameter and, if it is unknown, the nearest valid one.
    """
    only_known(what, parameters, kind.model_fields)
    try:
        made = kind(**parameters)
    except ValidationError as error:
        raise ConfigErrors.of([ConfigError(f"{what}: {each}") for each in refusals(error, kind)]) from None
    refuse_switches(what, parameters, made)
    return made
