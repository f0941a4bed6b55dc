"""What stored features declare about the images in their arrays."""

from collections import defaultdict
from collections.abc import Sequence

from features.errors import ConfigError
from features.registry import find
from features.store.layout import kind_of
from features.store.library import Library
from features.store.selection import select_by_names


def undeclared_kinds(library: Library, names: Sequence[str]) -> list[str]:
    """Return the selected features that may contain images: they do not declare them, or are not installed."""
    return [kind for kind in stored_features(library, names) if image_arrays(kind) is None]


def stored_features(library: Library, names: Sequence[str]) -> dict[str, set[str]]:
    """Return the keys of the stored per-video artifacts that `names` select, by kind, in alphabetical order."""
    stored: dict[str, set[str]] = defaultdict(set)
    for root in library.roots:
        for keys_by_name in select_by_names(root, names).features.values():
            for name, keys in keys_by_name.items():
                kind = kind_of(name)
                stored[kind].update(key for key in keys.values() if library.store.has(kind, key))
    return {kind: keys for kind, keys in sorted(stored.items()) if keys}


def image_arrays(kind: str) -> tuple[str, ...] | None:
    try:
        return getattr(find("feature", kind), "image_arrays", None)
    except (ConfigError, ImportError):  # a plug-in, or one of its dependencies, is not installed
        return None
