"""The example notebook runs, and what people try first in a notebook works or says what does."""

import json
import re
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pytest

import features
from features.errors import ConfigError, StoreError
from features.report.view import flow_limit, flow_to_rgb
from tests.support.commands import commands
from tests.support.lab import Lab, write_video
from tests.support.paths import PROJECT

NOTEBOOK = PROJECT / "examples/tour.ipynb"
CELLS = [cell for cell in json.loads(NOTEBOOK.read_bytes())["cells"] if cell["cell_type"] == "code"]
CODE = "\n".join("".join(cell["source"]) for cell in CELLS)
CHECKS = """
assert all(image.shape == frame.shape and (image != frame).any() for image in images.values())
assert not result.failed and results.set_index("model").micro_auc["unusual"] > 0.6
assert scores[abnormal].mean() > scores[~abnormal].mean()
"""


def displayed(value):
    parts = []
    value._repr_pretty_(SimpleNamespace(text=parts.append), False)
    return "".join(parts)


@pytest.mark.direct
@pytest.mark.integration
def test_the_notebook_runs(tmp_path, monkeypatch):
    monkeypatch.setenv("MPLBACKEND", "agg")
    done = subprocess.run([sys.executable, "-c", CODE + CHECKS], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_notebook_has_images_and_imports_only_documented_names():
    types = [name for cell in CELLS for output in cell["outputs"] for name in output.get("data", ())]
    assert sum(name.startswith("image/") for name in types) == 2
    reference = (PROJECT / "docs/reference/api.md").read_text()
    for module, names in re.findall(r"from (features\S+) import (.+)", CODE):
        for name in names.split(", "):
            assert re.search(f"`{module}`.*`{name}`", reference)


def test_flow_is_drawn_alike_in_both_axis_orders():
    flow = np.random.default_rng(0).normal(size=(2, 5, 7)).astype(np.float32)
    assert np.array_equal(flow_to_rgb(flow), flow_to_rgb(flow.transpose(1, 2, 0)))
    assert flow_limit(flow[None]) == flow_limit(flow.transpose(1, 2, 0))
    with pytest.raises(ValueError, match="pass one frame"):
        flow_to_rgb(flow[None])


def test_a_result_is_displayed_briefly():
    rows = [{"model": f"model-{number}", "micro_auc": 0.5} for number in range(500)]
    text = displayed(features.RunResult(rows, Path.cwd() / "work/report.html", {"test/1": "unreadable"}))
    assert len(text) < 300
    assert all(part in text for part in ("500", "model-0", " work/report.html", "test/1"))


@pytest.fixture
def clip(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "clip.mp4", 12)
    artifacts = features.compute("clip.mp4", frames={"every": 2}, flow="dis", boxes="motion")
    yield artifacts
    for artifact in artifacts.values():
        artifact.close()


@pytest.mark.integration
def test_an_artifact_displays_its_arrays(clip):
    assert f"['flow']  float32 {clip['flow']['flow'].shape}" in displayed(clip["flow"])
    clip["flow"].close()
    assert displayed(clip["flow"]).endswith("closed")


def test_a_table_becomes_a_data_frame():
    table = features.Table(np.float32([[1, 2], [3, 4]]), ("x", "y"), np.array([0, 1, 1, 2]))
    assert pd.DataFrame(table).to_dict("list") == {"frame": [0, 2], "x": [1, 3], "y": [2, 4]}
    assert displayed(table) == "Table of 2 rows in 3 frames: x, y"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("attempt", "error", "advice"),
    [
        (lambda clip: clip["flow"].shape, AttributeError, "artifact[NAME].shape"),
        (lambda clip: clip["flow"][3], KeyError, "artifact[NAME][3]"),
        (lambda clip: clip["frames"], KeyError, '"codec": "lossless"'),
        (lambda clip: clip["poses"], KeyError, "available: flow, boxes"),
        (lambda _: features.compute("clip.mp4", cubes="lbrspr"), ConfigError, "'boxes'; add it as an argument"),
        (lambda _: features.compute("clip.mp4", captions="lab/net"), ConfigError, "zero_shot/caption.yaml"),
        (lambda _: features.run(features={"captions": "lab/net"}), ConfigError, "zero_shot/caption.yaml"),
        (lambda _: features.run(models=[Lab]), ConfigError, "save Lab in a file"),
        (lambda _: features.runs(), AttributeError, "features.run(CONFIG).rows"),
        (lambda _: features.open("store").runs(), AttributeError, "features.run(CONFIG).rows"),
    ],
)
def test_an_error_says_what_works(clip, attempt, error, advice):
    with pytest.raises(error, match=re.escape(advice)):
        attempt(clip)


@pytest.mark.integration
def test_a_computed_video_is_viewed_by_its_path_or_name(clip, tmp_path, capsys):
    store, run = features.open("store"), commands(capsys)
    (dataset,) = store.datasets()
    assert run("view", f"{dataset}/{store.videos(dataset)[0]}", "--kind", "flow", "--out", "name.png")[0] == 0
    features.compute("clip.mp4", frames="jpeg")["frames"].close()  # newer, but without flow
    Lab(tmp_path).film().run(features={"motion": "dis"}, models=[])  # a project sees only its own names
    status, _, errors = run("view", "clip.mp4", "--kind", "flow", "--out", "path.png")
    assert status == 0 and dataset in errors
    assert Path("path.png").read_bytes() == Path("name.png").read_bytes()


@pytest.mark.integration
def test_a_torch_dataset_takes_the_only_config_with_its_feature(tmp_path, monkeypatch):
    from features.torch import Bags, Windows

    monkeypatch.chdir(tmp_path)
    Path("idea.py").write_text("def embed(clips):\n    return clips.mean((1, 2, 3))\n")
    lab = Lab(tmp_path).film()
    lab.run("one.yaml", features={"clips": {"backend": "idea.py:embed", "length": 4}, "motion": "dis"}, models=[])
    lab.run("two.yaml", features={"frames": {"every": 2}, "motion": "dis"}, models=[])
    chosen = Bags(features.open("store", config="one.yaml"), "videos")
    assert [video.frames for video in Bags("store", "videos").videos] == [video.frames for video in chosen.videos]
    with pytest.raises(StoreError, match="choose one"):
        Windows("store", "videos", kinds=("motion",))
