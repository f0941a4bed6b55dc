"""Manifests by the name of their config, and the overrides in such a name."""

from collections.abc import Sequence

from features.store.manifest import Manifest
from features.store.naming import RESULT_KEYS

# The space before each override in a config's name.
OVERRIDE_START = rf" (?=(?:{'|'.join(RESULT_KEYS)})(?:\.[^=]*)?=)"


def newest_per_config(roots: Sequence[Manifest]) -> list[Manifest]:
    """Keep the newest manifest of each config and dataset. A generated config counts as its origin."""
    newest: dict[tuple[str | None, ...], Manifest] = {}
    for root in sorted(roots, key=lambda root: -root.time):
        newest.setdefault((root.project, root.origin or root.config, *root.datasets), root)
    return list(newest.values())
