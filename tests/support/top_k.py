"""A project that trains `examples/top_k` on synthetic videos, in which a fast square is the anomaly."""

import re
from pathlib import Path
from typing import Any

import yaml

from features.store.store import Store
from tests.support.lab import write_video
from tests.support.paths import PROJECT

EXAMPLE = PROJECT / "examples/top_k"
LONG = 1500  # epochs that leave time to interrupt the training
EMBED = """
import numpy as np

def embed(clips):
    change = np.abs(np.diff(clips.mean(4), axis=1))
    return np.stack([(change > level).mean((1, 2, 3)) for level in (8, 16)], axis=1)
"""


def write_project(folder: Path, scored: str = "test", **options: Any) -> None:
    """Write the videos and `config.yaml`. `options` are those of the model."""
    for number, split in enumerate(["train", "train", "val", "test"]):
        for category, speed in (("normal", 1), ("abnormal", 5)):
            write_video(folder / f"videos/{split}/{category}/{number}.mp4", frames=12, speed=speed, seed=number)
    (folder / "change.py").write_text(EMBED)
    config = {
        "dataset": {"name": "folder", "scored": scored},
        "root": "videos",
        "device": "cpu",
        "features": {"clips": {"backend": "change.py:embed", "length": 4}},
        "models": [{"name": f"{EXAMPLE}/top_k.py:TopK", "batch": 2, **options}],
    }
    (folder / "config.yaml").write_text(yaml.safe_dump(config))


def _highest(folder: Path, pattern: str) -> int:
    logs = (log.read_text() for log in folder.glob("work/plans/*/logs/train/*.log"))
    return max((int(number) for log in logs for number in re.findall(pattern, log)), default=0)


def logged_epoch(folder: Path) -> int:
    """Return the last epoch in any log."""
    return _highest(folder, r"INFO epoch (\d+),")


def resumed_after(folder: Path) -> int:
    """Return the last epoch after which the training was resumed."""
    return _highest(folder, r"OUTPUT resuming after epoch (\d+)")


def outcome(folder: Path) -> dict[str, Any]:
    """Return the key, the content digest and the history of the model and of its scores."""
    store, found = Store(folder / "store"), {}
    for each in (each for each in store.artifacts() if each.kind in ("model", "scores")):
        with store.open(each.kind, each.key) as artifact:
            found[each.kind] = each.key, artifact.meta["digest"], artifact.meta["statistics"].get("history")
    assert len(found) == 2
    return found
