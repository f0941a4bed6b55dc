"""Which of the published features contain images of the videos, and so possibly of people."""

from collections.abc import Sequence

from features.extract.motion.thumbnails import has_thumbnails
from features.store.copying import select_artifacts
from features.store.library import Library

IMAGE_KINDS = ("frames", "cubes")


def kinds_with_images(library: Library, names: Sequence[str]) -> list[str]:
    """Return the kinds of the stored artifacts that `names` select and that contain images."""
    selected = {artifact for name in names for root in library.roots for artifact in select_artifacts(root, name)}
    kinds: set[str] = set()
    for kind, key in selected:
        if kind not in kinds and library.store.has(kind, key) and _has_images(library, kind, key):
            kinds.add(kind)
    return sorted(kinds)


def _has_images(library: Library, kind: str, key: str) -> bool:
    if kind != "motion":
        return kind in IMAGE_KINDS
    with library.store.open(kind, key) as artifact:
        return has_thumbnails(artifact)
