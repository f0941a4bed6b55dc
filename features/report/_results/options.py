"""The options of a model, as exports list them beside its results."""

from collections.abc import Mapping
from typing import Any

from features._user_code.references import is_reference
from features.store.manifest import Manifest


def model_options(manifest: Manifest, label: str) -> dict[str, Any] | None:
    """Return a model's options without its seed, or None if the manifest has no recipe.

    A built-in model or a plug-in lists all of them, with their defaults. A user's class lists those that are set.
    """
    recipe = manifest.frozen.get("models", {}).get(label)
    return None if recipe is None else dict(sorted(_options(recipe).items()))


def _options(recipe: Mapping[str, Any]) -> dict[str, Any]:
    parameters = recipe["parameters"]
    if (recipe["kind"], recipe["backend"]) == ("validation", "folds"):
        return _options(parameters["model"]) | {"folds": parameters["folds"]}
    if is_reference(recipe["backend"]):
        weights = {"weights": _plain(parameters["weights"])} if parameters.get("weights") else {}
        return {**parameters.get("options", {}), **weights}
    return {name: _plain(value) for name, value in parameters.items() if name != "seed"}


def _plain(value: Any) -> Any:
    """Reduce weights to their name, and a nested recipe to its backend. Both may hold paths of this machine."""
    if isinstance(value, list):
        return [_plain(entry) for entry in value]
    if not isinstance(value, Mapping):
        return value
    if value.keys() >= {"name", "sha256"}:
        return value["name"]
    if value.keys() == {"kind", "backend", "version", "parameters"}:
        return value["backend"]
    return {name: _plain(entry) for name, entry in value.items()}
