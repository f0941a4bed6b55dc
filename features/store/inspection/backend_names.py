"""The names by which a config knows the backends of stored recipes.

A feature such as `boxes` stores a name of its own, `merge`, around the backends that the user has chosen.
"""

from collections.abc import Mapping
from typing import Any

from features.store.lookup.omitted_defaults import is_recipe

# Feature -> the kinds of the nested recipes that compute it. Its other nested recipes are its inputs.
_OWN_KINDS = {
    **{kind: (kind,) for kind in ("boxes", "poses", "tracks", "clips")},
    "motion": ("flow",),
    "objects": ("clips",),
    "things": ("boxes", "clips"),
}


def backend_name(recipe: Mapping[str, Any]) -> str:
    """Return the backends of a recipe as a config names them, such as `bytetrack` or `onnx + gradient`."""
    kinds = _OWN_KINDS.get(recipe["kind"], ())
    own = [part for part in recipe["parameters"].values() if is_recipe(part) and part["kind"] in kinds]
    return " + ".join(dict.fromkeys(map(backend_name, own))) or str(recipe["backend"])


def with_backend_names(value: Any) -> Any:
    """Return a JSON value in which each recipe has its `backend_name`. It is for display, and gives another key."""
    if not isinstance(value, Mapping):
        return value
    named = {name: with_backend_names(entry) for name, entry in value.items()}
    return named | {"backend": backend_name(value)} if is_recipe(value) else named
