"""The rows of `features ls` for a single manifest."""

from typing import Any

from features.cli.ls import _dataset_rows, _named_rows
from features.store._inspection.inventory import Inventory
from features.store.manifest import Manifest, _distinct_columns
from features.store.store import Store


def dataset_rows(store: Store, root: Manifest) -> list[dict[str, Any]]:
    """Return one row per dataset of a manifest: video count, artifact counts by kind, and untrained kinds."""
    return _dataset_rows(Inventory(store, _distinct_columns([root])), root)


def named_rows(store: Store, root: Manifest) -> list[dict[str, Any]]:
    """Return one row per dataset-level artifact of a manifest, such as a model or its scores."""
    return _named_rows(Inventory(store, root.named.items()), root)
