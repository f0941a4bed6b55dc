"""Released functions of the store."""

from collections.abc import Mapping, Sequence
from typing import Any

from features.store._lookup.variants import has_options
from features.store._runs import trials
from features.store._sharing.copying import _add_manifest
from features.store._sharing.remote import RemoteStore
from features.store.manifest import Manifest
from features.store.store import Store


def add_manifest(store: Store | RemoteStore, root: Manifest) -> None:
    """Add a manifest from another store. Of two manifests for the same config, the newer one stays current."""
    _add_manifest(store, root, store.has)


def recipe_matches(recipe: Any, wanted: str | Mapping[str, Any]) -> bool:
    """Return whether a recipe, or one nested in it, has the given backend name or all the given parameters.

    A parameter that the recipe omits matches its default.

    >>> boxes = {"backend": "merge", "parameters": {"motion": {"backend": "gradient", "parameters": {"blur": 5}}}}
    >>> recipe_matches(boxes, "gradient"), recipe_matches(boxes, {"motion": {"blur": 5}})
    (True, True)
    >>> recipe_matches(boxes, {"blur": 3})
    False
    """
    return has_options(recipe, wanted)


def is_own_row(run: Manifest, others: Sequence[Manifest]) -> bool:
    """Return whether a run stands for its config file, and is no trial beside the `others`."""
    return trials.is_own_row(run, trials.RelatedRuns(others))


def shown_name(run: Manifest, others: Sequence[Manifest]) -> str:
    """Name a run in a table that also has the `others`."""
    return trials.shown_name(run, trials.RelatedRuns(others))
