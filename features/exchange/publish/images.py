"""Which of the published features contain images of the videos, and so possibly of people."""

from collections.abc import Sequence

from features.errors import Damaged
from features.exchange.publish._image_kinds import image_arrays, stored_features
from features.store.library import Library


def kinds_with_images(library: Library, names: Sequence[str]) -> list[str]:
    """Return the kinds of the stored artifacts that `names` select and that contain images."""
    return [
        kind
        for kind, keys in stored_features(library, names).items()
        if (arrays := image_arrays(kind)) and any(_has_any(library, kind, key, arrays) for key in keys)
    ]


def _has_any(library: Library, kind: str, key: str, arrays: Sequence[str]) -> bool:
    try:
        with library.store.open(kind, key) as artifact:
            return any(name in artifact.names for name in arrays)
    except Damaged:  # publishing reports it, and leaves it out
        return False
