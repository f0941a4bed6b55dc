"""How five recipes store their `precision`.

`auto` has the keys that the default has always had. Most recipes omit it, but the keys of these five spell it out as
`float32`. So an explicit `float32`, which has keys of its own, is stored under torch's name for it, `ieee`.
"""

from collections.abc import Mapping
from typing import Any

_RECIPES = {("flow", "flownet2"), ("model", "arnet"), ("model", "lad"), ("model", "lbrspr"), ("model", "rtfm")}
_STORED = {"auto": "float32", "float32": "ieee"}
_CONFIGURED = {stored: configured for configured, stored in _STORED.items()}


def stored_parameters(kind: str, backend: str, parameters: dict[str, Any]) -> dict[str, Any]:
    """Return a recipe's parameters as its key and its artifacts hold them."""
    if (kind, backend) not in _RECIPES:
        return parameters
    precision = parameters.get("precision", "auto")
    return parameters | {"precision": _STORED.get(precision, precision)}


def configured_parameters(recipe: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters of a stored recipe as a config sets them. This undoes `stored_parameters`."""
    parameters = dict(recipe["parameters"])
    if (recipe["kind"], recipe["backend"]) in _RECIPES and parameters.get("precision") in _CONFIGURED:
        parameters["precision"] = _CONFIGURED[parameters["precision"]]
    return parameters
