"""Manifests by the name of their config, and the overrides in such a name."""

from collections.abc import Sequence
from pathlib import Path

from features.store.manifest import Manifest
from features.store.naming import RESULT_KEYS
from features.utils._local_paths import relative_if_inside

# The space before each override in a config's name.
OVERRIDE_START = rf" (?=(?:{'|'.join(RESULT_KEYS)})(?:\.[^=]*)?=)"


def newest_per_config(roots: Sequence[Manifest]) -> list[Manifest]:
    """Keep the newest manifest of each config and dataset. A generated config counts as its origin."""
    newest: dict[tuple[str | None, ...], Manifest] = {}
    for root in sorted(roots, key=lambda root: -root.time):
        newest.setdefault((root.project, root.origin or root.config, *root.datasets), root)
    return list(newest.values())


def filter_by_origin(roots: Sequence[Manifest], config: Path | str, exact: bool = False) -> list[Manifest]:
    """Select the manifests whose config was generated from `config`: with any further overrides, unless `exact`."""

    def matches(root: Manifest) -> bool:
        names = (str(config), relative_if_inside(Path(root.path), config))
        return root.origin in names or (not exact and root.origin.startswith(tuple(f"{name} " for name in names)))

    return [root for root in roots if root.origin and matches(root)]
