"""Which run is the latest. One with nothing to do counts, but leaves the store alone: its project records the time."""

import hashlib
import json
import logging
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from features.errors import FeaturesError
from features.store.manifest import Manifest
from features.utils.files.atomic import write_text

FOLDER = Path(".snakemake", "features-runs")  # the only folder that all configs of a project share


def record_run_time(store: Path, name: str, planned: float | None = None) -> None:
    """Record when the current project's run with this manifest name was planned. The default is now."""
    try:
        write_text(_record_path(store.resolve(), name), repr(planned or time.time()))
    except (OSError, FeaturesError) as error:
        logging.getLogger("features").warning("other commands may not take this run for the latest: %s", error)


class RecordedTimes:
    """The times that projects have recorded for their runs in one store. Each project's folder is listed once."""

    def __init__(self, store: Path) -> None:
        self._store = store.resolve()
        self._records: dict[str, set[str]] = {}

    def add_to(self, manifest: Manifest, name: str) -> Manifest:
        """Add the time that is recorded under a manifest name, if there is one."""
        if manifest.path not in self._records:
            self._records[manifest.path] = _list_records(Path(manifest.path, FOLDER))
        records = self._records[manifest.path]
        if records and (record := _record_path(self._store, name)).name in records:
            with suppress(OSError, ValueError):
                return replace(
                    manifest, idle_time=max(manifest.idle_time, float((manifest.path / record).read_bytes()))
                )
        return manifest


def _list_records(folder: Path) -> set[str]:
    try:
        return {file.name for file in folder.iterdir() if file.is_file()}
    except OSError, ValueError:
        return set()


def run_time(manifest: Manifest) -> float:
    """Return the Unix time of a manifest's last run."""
    return max(manifest.time, manifest.idle_time)


def latest_first(manifests: Iterable[Manifest]) -> list[Manifest]:
    """Sort manifests by when they last ran, even if that run had nothing to do."""
    return sorted(manifests, key=run_time, reverse=True)


def _record_path(resolved_store: Path, name: str) -> Path:
    # This is `digest("run", ...)`, whose package readers need not have. For ASCII text, the JSON is the same.
    text = json.dumps([ascii(str(resolved_store)), name], separators=(",", ":"))
    return FOLDER / hashlib.sha256(f"run\0{text}".encode()).hexdigest()[:32]
