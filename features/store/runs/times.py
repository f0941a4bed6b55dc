"""Which run is the latest. One with nothing to do counts, but leaves the store alone: its project records the time."""

import hashlib
import json
import logging
import time
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

from features.errors import FeaturesError
from features.store.manifest import Manifest, manifest_name
from features.utils.files.atomic import write_text

FOLDER = Path(".snakemake", "features-runs")  # the only folder that all configs of a project share


def record_run_time(store: Path, config: str, dataset: str) -> None:
    """Record that a config of the current project runs now."""
    try:
        write_text(_record_path(store.resolve(), manifest_name(config, dataset)), repr(time.time()))
    except (OSError, FeaturesError) as error:
        logging.getLogger("features").warning("other commands may not take this run for the latest: %s", error)


def forget_run_time(store: Path, manifest_name: str) -> None:
    """Delete the current project's record, once a manifest's name has passed to an earlier run."""
    _record_path(store.resolve(), manifest_name).unlink(missing_ok=True)


def with_run_time(manifest: Manifest, store: Path) -> Manifest:
    """Add the time that the project has recorded to a current manifest."""
    return with_recorded_time(manifest, store.resolve())


def with_recorded_time(manifest: Manifest, resolved_store: Path) -> Manifest:
    """Like `with_run_time`, for a caller that resolves the store's path once for many manifests."""
    record = manifest.path / _record_path(resolved_store, manifest.name)
    try:
        return replace(manifest, idle_time=float(record.read_bytes())) if record.is_file() else manifest
    except OSError, ValueError:
        return manifest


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
