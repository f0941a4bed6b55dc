"""Helpers for tests of long videos that are computed in segments."""

from pathlib import Path
from typing import Any

from features.store.artifact import read_artifact
from features.store.store import Store

VARYING = ("seconds", "software")


def contents(store: Store) -> dict[str, dict[str, Any]]:
    """Return key -> the metadata that does not vary between runs, including the content digest, of all features."""
    metadata = {}
    for stored in store.artifacts():
        with read_artifact(stored.path) as artifact:
            meta = {name: value for name, value in artifact.meta.items() if name not in VARYING}
            if stored.kind != "evaluation":
                values = {name: artifact.raw(name)[:].tobytes() for name in artifact.names}
                specs = [artifact.raw(name).spec for name in artifact.names]
                metadata[stored.key] = meta | {"specs": specs, "values": {n: hash(v) for n, v in values.items()}}
    return metadata


def segment_files(store: Path) -> list[Path]:
    """List the committed segments in a store."""
    return sorted(store.glob("segments/*/[!.]*"))


def lease_holder(lease: Path) -> int:
    """Return the ID of the process that holds a lease."""
    return int(lease.read_text().partition("pid=")[2].split()[0])
