"""The recipe class that a feature's backend names."""

from features._user_code.references import is_reference
from features.recipe import Recipe
from features.registry import find, names


def find_recipe_class(kind: str, backend: str) -> type[Recipe]:
    """Return the recipe class of a backend, or that of the feature itself if there is no such backend."""
    known = backend in names(kind) or is_reference(backend)
    recipe: type[Recipe] = find(kind, backend) if known else find("feature", kind)
    return recipe
