"""Golden keys of everything that is computed: existing stores must stay valid after any code change.

A recipe whose output changes gets a new `version`. Only then do its keys change here; regenerate them with `python -m
tests.pipeline.state.test_keys`.
"""

import json
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import cv2
import numpy as np
import pytest

from features.config.resolve import resolve
from features.config.schema import Config, read_config
from features.extract.clips.presets import PRESETS
from features.pipeline.planning.run_loader import build_run, list_videos, open_dataset, open_run
from features.pipeline.state.dataset.sources import NO_FILE_DIGEST
from features.pipeline.state.dataset.videos import RunVideos
from features.pipeline.state.evaluation.key import evaluation_key
from features.pipeline.state.training.model_data import ModelData
from features.store.store import Store
from features.video.rate import DEFAULT_FPS
from tests.support.lab import Lab
from tests.support.paths import PROJECT

GOLDEN = PROJECT / "tests/golden/keys"
KEYS, CONTENTS = GOLDEN / "keys.json", GOLDEN / "contents.json"
MOTION = {"flow": "dis", "boxes": "motion"}
PEOPLE = {"poses": "import", "tracks": "import"}
# The defaults until 0.20.0. Setting them must find the stored tracks.
LIBRARY_BYTETRACK = {"backend": "bytetrack", "track_activation_threshold": 0.7, "high_conf_det_threshold": 0.6}
# Case name -> features (with their dependencies) and models of a plaza config.
CASES: dict[str, tuple[dict[str, Any], list[dict[str, Any]]]] = {
    "frames lossless": ({"frames": "lossless", **MOTION}, []),
    "frames jpeg": ({"frames": "jpeg", **MOTION}, []),
    "frames every 2": ({"frames": {"every": 2}, **MOTION}, []),
    "flow tvl1": ({"flow": "tvl1"}, []),
    "boxes gradient": ({"boxes": {"backend": "gradient"}}, []),
    "cubes": ({**MOTION, "cubes": "lbrspr"}, [{"name": "lbrspr"}, {"name": "lbrspr", "label": "test", "mode": "test"}]),
    "cubes vec": ({**MOTION, "cubes": "vec"}, []),
    "cubes hf2vad": ({**MOTION, "cubes": "hf2vad"}, []),
    "people": (
        {**PEOPLE, "person_labels": {}},
        [{"name": "stgnf"}, {"name": "stgnf", "label": "sound", "windows": "sound"}],
    ),
    "tracks bytetrack": ({"poses": "import", "tracks": LIBRARY_BYTETRACK}, []),
    "tracks ocsort": ({"poses": "import", "tracks": "ocsort"}, []),
    **{
        f"clips {name}": ({"flow": "tvl1", "clips": {"preset": name, "weights": "random"}}, [])
        for name, preset in PRESETS.items()
        if not preset.missing
    },
    "clips": (
        {"clips": {"preset": "arnet-fixed", "stream": "rgb", "weights": "random"}},
        [{"name": name} for name in ("arnet", "lad", "rtfm")],
    ),
}


def keys(config: Config) -> dict[str, Any]:
    """Return the keys of the features, models, scores and evaluation, without computing anything."""
    dataset = open_dataset(config)
    stages = resolve(config, dataset.name)
    videos = [video for video in list_videos(config, dataset, stages) if video.id.endswith("1")]
    count = len(videos)
    digests = [f"{row + 1:064x}" for row in range(count)]
    size = np.full(count, 64)
    files = {role: [NO_FILE_DIGEST] * count for role in stages.roles}
    run_videos = RunVideos(videos, digests, [""] * count, size, size, size, np.full(count, DEFAULT_FPS), files)
    run = build_run(config, "", dataset, stages, Store(config.store[0], create=True), run_videos)
    by_name: dict[str, Any] = {kind: listed[0] for kind, listed in run.keys.items()}
    by_name |= {f"model {stage.label}": ModelData(run, stage).model_key for stage in stages.models}
    by_name |= {f"scores {stage.label}": ModelData(run, stage).scores_key for stage in stages.models}
    with mock.patch.object(dataset, "_object_masks", return_value=None):  # as for most datasets
        by_name["evaluation"] = evaluation_key(run)
    return by_name | {"evaluation with objects": evaluation_key(run)}


def all_keys(folder: Path) -> Iterator[tuple[str, dict[str, Any]]]:
    for name, (features, models) in CASES.items():
        config = {"dataset": {"name": "plaza", "abnormal": 3}, "store": folder / "store", "work": folder / "work"}
        yield name, keys(read_config({**config, "features": features, "models": models}))


def contents(folder: Path) -> dict[str, str]:
    """Return a small video's content digests by kind. Only integers are computed, so all CPUs agree."""
    lab = Lab(folder)
    video = lab.videos / "test" / "square"
    video.mkdir(parents=True)
    y, x = np.indices((64, 96))
    for number in range(8):
        inside = (abs(x - 20 - 6 * number) < 8) & (abs(y - 30) < 12)
        frame = np.stack([(7 * x + 3 * y) % 64, (5 * x) % 64, (3 * y) % 64], axis=-1) + 150 * inside[..., None]
        cv2.imwrite(str(video / f"{number:03d}.png"), frame.astype(np.uint8))
    features = {"frames": "lossless", "boxes": "motion", "cubes": {"preset": "vec", "with_flow": False}}
    lab.run(features=features, models=[])
    run = open_run(lab.config(features=features, models=[]))
    return {kind: run.store.open(kind, key).meta["digest"] for kind, (key,) in run.keys.items()}


def test_no_content_has_changed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    assert contents(tmp_path) == json.loads(CONTENTS.read_text())


@pytest.mark.integration
def test_no_key_has_changed(tmp_path: Path) -> None:
    assert dict(all_keys(tmp_path)) == json.loads(KEYS.read_text())


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        KEYS.parent.mkdir(exist_ok=True)
        KEYS.write_text(json.dumps(dict(all_keys(Path(folder))), indent=1) + "\n")
    with tempfile.TemporaryDirectory() as folder:
        CONTENTS.write_text(json.dumps(contents(Path(folder)), indent=1) + "\n")
