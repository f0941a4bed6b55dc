"""The examples in docs/development/plugins.md run when registered and configured as described there."""

import json
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
import yaml

import features
from features import registry
from features.errors import DatasetError
from features.extract.maps.stored import read_maps
from features.registry import find
from tests.support.lab import Lab, computed, write_video
from tests.support.pages import page_text
from tests.support.plugin_backends import install

LIST = """path,split,frames,first,last
walk 1.mp4,train,14,,
walk 2.mp4,train,14,,
run.mp4,test,14,0,13
walk 3.mp4,test,14,,
"""


def block(project: Path, language: str) -> str:
    """Return the page's only code block in a language."""
    (code,) = re.findall(rf"```{language}\n(.*?)```", (project / "docs/development/plugins.md").read_text(), re.DOTALL)
    return str(code)


@pytest.fixture
def examples(project: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Install a package with the page's entry points."""
    groups = tomllib.loads(block(project, "toml"))["project"]["entry-points"]
    monkeypatch.syspath_prepend(install(tmp_path / "installed", groups))
    registry._plugin_entries.cache_clear()
    yield
    registry._plugin_entries.cache_clear()


@pytest.fixture
def listed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Three videos of a person walking and one of a person running."""
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    for seed, name in enumerate(("walk 1", "walk 2", "walk 3", "run")):
        write_video(lab.videos / f"{name}.mp4", speed=4 if name == "run" else 1, seed=seed)
    (lab.videos / "videos.csv").write_text(LIST)
    return lab


@pytest.mark.integration
@pytest.mark.usefixtures("examples")
def test_plugin_dataset_backend_feature_and_model_run_end_to_end(project: Path, listed: Lab) -> None:
    config = yaml.safe_load(block(project, "yaml"))
    plan = listed.run(**config)
    assert {"flow", "speed", "train", "score", "evaluate"} <= set(computed(plan))
    (auc,) = re.findall(r"usual has a micro AUC of ([\d.]+) %", page_text(listed))
    assert float(auc) > 90


@pytest.mark.integration
@pytest.mark.usefixtures("examples")
def test_the_example_networks_compute_what_their_weights_do(listed: Lab) -> None:
    import torch
    from torchvision.models import resnet18

    # With all other weights at 0, the last normalisation's bias is the output of each stage.
    parameters = {name: torch.zeros_like(value) for name, value in resnet18().state_dict().items()}
    parameters["layer3.1.bn2.bias"] += 3
    parameters["layer4.1.bn2.bias"] += 4
    torch.save(parameters, "constant.pth")
    entry = {"backend": "resnet18", "weights": "./constant.pth"}
    results = features.compute(listed.videos / "run.mp4", maps=entry, clips=entry | {"length": 2, "stride": 8})

    np.testing.assert_allclose(read_maps(results["maps"], 0, 14), np.full((14, 256, 5, 6), 3), rtol=1e-6)
    np.testing.assert_allclose(results["clips"]["features"][:], np.full((2, 1, 512), 4))


@pytest.mark.usefixtures("examples")
def test_video_list_with_wrong_columns_is_rejected(listed: Lab) -> None:
    (listed.videos / "videos.csv").write_text("video,label\na.mp4,1\n")
    with pytest.raises(DatasetError, match=r"videos\.csv: expected columns path,split,frames,first,last"):
        find("dataset", "listed")(listed.videos, listed.folder).videos()


def summary_of(lab: Lab, dataset: str, features: dict[str, str]) -> str:
    lab.run(dataset=dataset, features=features, models=[], report="table")
    return (lab.folder / "work/summary.txt").read_text()


@pytest.mark.usefixtures("examples")
def test_a_plain_dataset_declares_its_official_counts_and_metric(listed: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    kind = find("dataset", "listed")
    monkeypatch.setattr(kind, "official_videos", lambda self: {"train": 34, "test": 36}, raising=False)
    monkeypatch.setattr(kind, "headline_metric", "ap", raising=False)
    summary = summary_of(listed, "listed", {"flow": "dis"})
    assert "2 of 36 test videos" in summary and summary.index(" AP ") < summary.index("Micro AUC")
    monkeypatch.setattr(kind, "headline_metric", "AP")
    with pytest.raises(DatasetError, match="headline_metric is 'AP'; set it to 'micro_auc' or 'ap'"):
        summary_of(listed, "listed", {"flow": "dis"})


@pytest.mark.usefixtures("examples")
@pytest.mark.slow
@pytest.mark.parametrize("name", ["street", "shops", "station"])
def test_a_partial_copy_of_each_example_benchmark_is_evaluated(tmp_path, monkeypatch, name) -> None:
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    (lab.videos / "labels").mkdir(parents=True)
    for number, split in enumerate(("train", "test", "test"), start=1):
        write_video(file := lab.videos / split / f"0{number}.mp4", seed=number)
        track = {f"{frame:02d}": {"keypoints": [frame * number, 20, 1] * 17, "scores": 1} for frame in range(14)}
        file.with_suffix(".json").write_text(json.dumps({"1": track}))
        np.save(lab.videos / "labels" / file.stem, np.arange(14) > 9)
    (lab.videos / "train.txt").write_text("01 normal\n")
    (lab.videos / "test.txt").write_text("02 theft\n03 theft\n")
    summary = summary_of(lab, name, {"poses": "import"} if name == "station" else {"flow": "dis"})
    assert "2 of 3 test videos" in summary
    assert (summary.index(" AP ") < summary.index("Micro AUC")) == (name == "shops")
