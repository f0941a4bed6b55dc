"""Parsing and validation of a feature's config entry."""

from collections.abc import Iterable, Mapping
from typing import Any, TypeVar

from pydantic import BaseModel, ConfigDict, ValidationError

from features.errors import ConfigError, ConfigErrors
from features.registry import names
from features.validation import only_known, refusals, refuse_switches

Checked = TypeVar("Checked", bound=BaseModel)


class Part(BaseModel):
    """Base class for an immutable group of parameters nested in a recipe."""

    model_config = ConfigDict(frozen=True, extra="forbid")


def entry_of(kind: str, choice: str | Mapping[str, Any], presets: Iterable[str]) -> dict[str, Any]:
    """Normalise a feature's config entry to a mapping. A plain string names a preset or a backend.

    Raises ConfigError for an unknown name, and suggests the closest valid one.
    """
    if not isinstance(choice, str):
        return dict(choice)
    only_known(kind, [choice], sorted({*presets, *names(kind)}), "preset or backend")
    return {"preset": choice} if choice in presets else {"backend": choice}


def checked(kind: type[Checked], what: str, parameters: Mapping[str, Any]) -> Checked:
    """Build a recipe or a group of parameters from config values, with readable validation errors.

    Args:
        kind: The pydantic class to instantiate.
        what: Its name in error messages, such as `flow backend 'dis'`.
        parameters: The values from the config.

    Returns:
        The validated instance.

    Raises:
        ConfigError: A parameter is invalid or unknown. The message suggests the closest valid name.
    """
    only_known(what, parameters, kind.model_fields)
    try:
        instance = kind(**parameters)
    except ValidationError as error:
        raise ConfigErrors.of([ConfigError(f"{what}: {message}") for message in refusals(error, kind)]) from None
    refuse_switches(what, parameters, instance)
    return instance
