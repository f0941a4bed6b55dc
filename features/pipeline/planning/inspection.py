"""Read-only access to a run for planning and dry runs: no store is created, and weights may be missing."""

import atexit
import shutil
import tempfile
from dataclasses import replace
from functools import cache
from pathlib import Path

from features.config.schema import Config
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.run import Run
from features.store.layout import is_store_folder, may_become_store
from features.store.store import Store


def inspect_run(config: Config, named: str = "") -> Run:
    """Open a run like `open_run`, with an empty temporary store if the config's first store does not exist yet."""
    first, *others = config.store
    if first.exists() and (is_store_folder(first) or not may_become_store(first)):
        opened = config
    else:
        opened = config.model_copy(update={"store": (scratch_store(), *others)})
    with allow_missing_weights():
        return replace(open_run(opened, named), config=config)


@cache
def scratch_store() -> Path:
    """Return the path of an empty store that is deleted when this process exits."""
    folder = tempfile.mkdtemp(prefix="features-empty-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return Store(folder, create=True).path
