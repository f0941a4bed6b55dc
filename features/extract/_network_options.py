"""Options that a feature passes on to its networks."""

from collections.abc import Mapping
from typing import Any

from pydantic import BaseModel

from features.errors import ConfigError
from features.extract.parameters import validate_options


def with_precision(what: str, networks: Mapping[str, BaseModel | None], precision: Any) -> dict[str, Any]:
    """Pass a feature's `precision`, unless it is None, to those of its networks (role -> recipe) that have one."""
    if precision is None:
        return dict(networks)
    changed = {}
    for role, network in networks.items():
        if network and "precision" in (fields := type(network).model_fields):
            options = {name: getattr(network, name) for name in fields}
            changed[role] = validate_options(type(network), what, options | {"precision": precision})
    if not changed:
        raise ConfigError(f"{what}: no network has the option 'precision'; remove it")
    return {**networks, **changed}
