"""A script's scores without the other files that its `score` has left. Those may hold logs, or frames of the videos."""

from collections.abc import Iterable
from pathlib import Path

from features.errors import StoreError
from features.exchange.file_archive import ARCHIVE
from features.store.artifact import Artifact, open_writer
from features.store.commit import as_store_error
from features.store.layout import SUFFIXES, object_path
from features.store.sharing.copying import ArtifactId
from features.store.sharing.remote import RemoteStore
from features.store.store import Store

# The metadata that a writer derives from the arrays.
_DERIVED = ("format_version", "statistics", "leaves", "digest")


def without_script_files(store: Store | RemoteStore, wanted: Iterable[ArtifactId], folder: Path) -> Store | RemoteStore:
    """Return a store in `folder` that has such scores alone, and falls back to `store` for all other artifacts."""
    keys = [key for kind, key in wanted if kind == "scores" and _has_script_files(store, key)]
    if not keys:
        return store
    if not isinstance(store, Store):
        raise StoreError("the scores of a script hold private files, which only a local copy can omit; pull it first")

    public = Store(folder, store.format, create=True, others=[store.path, *(other.path for other in store.others)])
    for key in keys:
        with store.open("scores", key) as scores:
            _write_scores(scores, folder)
    return public


def _has_script_files(store: Store | RemoteStore, key: str) -> bool:
    if not store.has("scores", key):
        return False
    with store.open("scores", key) as scores:
        return ARCHIVE in scores.names


def _write_scores(scores: Artifact, folder: Path) -> None:
    """Copy all arrays but the archive into a store's folder, in the same format."""
    file_format = next(name for name, suffix in SUFFIXES.items() if str(scores.address).endswith(suffix))
    path = folder / object_path("scores", scores.key, SUFFIXES[file_format])
    header = {name: value for name, value in scores.meta.items() if name not in _DERIVED}
    facts = {name: value for name, value in scores.meta["statistics"].items() if name != "arrays"}

    path.parent.mkdir(exist_ok=True)
    with as_store_error(path), path.open("x+b") as file:
        writer = open_writer(file, file_format, scores.key, "scores", header)
        for name in (name for name in scores.names if name != ARCHIVE):
            writer.add(scores.raw(name).spec)
            writer.copy(scores, name)
        writer.note(**facts)
        writer.close()
