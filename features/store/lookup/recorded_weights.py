"""The weights that a manifest's recipes name, and the results that were planned without them."""

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from features.registry import BUILTIN
from features.store.layout import kind_of
from features.store.manifest import Manifest


class RecordedWeights(NamedTuple):
    """A weights file or Hub model. If it `was_missing`, its digest is a placeholder or comes from the catalog."""

    name: str
    sha256: str
    was_missing: bool


def recorded_weights(frozen: Any) -> Iterator[RecordedWeights]:
    """Yield the weights in `Manifest.frozen`, or in any part of it."""
    if isinstance(frozen, list):
        for entry in frozen:
            yield from recorded_weights(entry)
    elif isinstance(frozen, Mapping) and frozen.keys() == {"name", "sha256", "path"}:
        yield RecordedWeights(str(frozen["name"]), str(frozen["sha256"]), was_missing=frozen["path"] is None)
    elif isinstance(frozen, Mapping):
        yield from recorded_weights(list(frozen.values()))


def lacked_weights(run: Manifest, result: str) -> bool:
    """Return whether a run planned a result without its weights. `result` is a feature's name, or a kind like `scores`.

    A built-in feature's recipe contains those of its inputs. No manifest says what a model or a plug-in's feature
    reads, so all of the run's weights count for these.
    """
    recipes = _feature_recipes(run, result) if kind_of(result) in BUILTIN["feature"] else run.frozen
    return any(weights.was_missing for weights in recorded_weights(recipes))


def _feature_recipes(run: Manifest, feature: str) -> list[Any]:
    recipes = [recipe for recipe in run.frozen.get("features", ()) if isinstance(recipe, Mapping)]
    names = run.frozen.get("names") or [recipe.get("kind") for recipe in recipes]
    return [recipe for name, recipe in zip(names, recipes, strict=False) if name == feature]
