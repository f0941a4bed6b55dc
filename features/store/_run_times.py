"""When a config last ran. A run with nothing to do leaves the store alone, so its project records the time."""

import hashlib
import json
import logging
import time
from pathlib import Path

from features.errors import FeaturesError
from features.store.manifest import Manifest, new_manifest
from features.utils.atomic import write_text

FOLDER = Path(".snakemake", "features-runs")  # the only folder that all configs of a project share


def record_run_time(store: Path, config: str, dataset: str) -> None:
    """Record that a config of the current project runs now."""
    manifest = new_manifest(Path.cwd(), {dataset: {}}, {}, {}, config)
    try:
        write_text(_record_path(store, manifest), repr(time.time()))
    except (OSError, FeaturesError) as error:
        logging.getLogger("features").warning("`features export` may not take this run for the latest: %s", error)


def last_run_time(project: Path, store: Path, manifest: Manifest) -> float:
    """Return the Unix time of the last run of a current manifest's config."""
    try:
        return max(manifest.time, float((project / _record_path(store, manifest)).read_bytes()))
    except (OSError, ValueError):  # every run so far has written the manifest
        return manifest.time


def _record_path(store: Path, manifest: Manifest) -> Path:
    # This is `digest("run", ...)`, whose package readers need not have. For ASCII text, the JSON is the same.
    text = json.dumps([ascii(str(store.resolve())), manifest.name], separators=(",", ":"))
    return FOLDER / hashlib.sha256(f"run\0{text}".encode()).hexdigest()[:32]
