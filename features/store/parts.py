"""Per-video scores: the parts from which the scores or the evaluation of a whole dataset are assembled.

They save work when a video is added. Manifests do not list them, because their keys depend on neighbouring videos,
which only the model knows. The artifact that was assembled from them lists them instead.
"""

from collections.abc import Iterator, Sequence
from functools import cache, partial

from features.errors import StoreError
from features.store.manifest import Manifest
from features.store.store import Store

PART_KIND = "video_scores"
PARTS = "parts"  # the statistic that lists the keys of an artifact's parts
# A colleague's private file must not stop `gc` for good. Any other system error does stop it.
_UNAVAILABLE = (StoreError, FileNotFoundError, PermissionError)


def parts_in_use(store: Store, roots: Sequence[Manifest]) -> Iterator[tuple[Manifest, str, str]]:
    """Yield (manifest, name of its scores or evaluation, key) for each part that the manifests need.

    Scores that are not stored, as after an interrupted run, may need any part that their model has produced.
    """
    by_model: dict[str, list[str]] | None = None
    listed_parts = cache(partial(_listed_parts, store))
    for manifest in roots:
        for kind in ("scores", "evaluation"):
            for name, key in manifest.named.get(kind, {}).items():
                parts = listed_parts(kind, key)
                if parts is None and kind == "scores":
                    by_model = _parts_by_model(store) if by_model is None else by_model
                    parts = by_model.get(manifest.named.get("model", {}).get(name, ""))
                yield from ((manifest, name, part) for part in parts or ())


def _listed_parts(store: Store, kind: str, key: str) -> list[str] | None:
    """Return the keys of an artifact's parts, or None if it is missing, damaged or private."""
    try:
        with store.open(kind, key) as artifact:
            return list(artifact.meta["statistics"].get(PARTS, ()))
    except _UNAVAILABLE:
        return None


def _parts_by_model(store: Store) -> dict[str, list[str]]:
    """Return model key -> keys of its readable parts in the store."""
    by_model: dict[str, list[str]] = {}
    for key in (stored.key for stored in store.artifacts() if stored.kind == PART_KIND):
        try:
            with store.open(PART_KIND, key) as part:
                model = part.meta["inputs"].get("model")
        except _UNAVAILABLE:
            continue
        if model:
            by_model.setdefault(model, []).append(key)
    return by_model
