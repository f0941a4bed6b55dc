"""The README's examples work as written."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
import yaml
from sklearn.metrics import roc_auc_score

import features
from features.cli import main
from features.errors import StoreError
from features.extract.poses.table import read_people
from features.pipeline.commands import launcher
from tests.docs.documented import FENCE
from tests.support.in_process import in_this_process
from tests.support.lab import write_video
from tests.support.paths import PROJECT

BLOCKS = [text for _, text in FENCE.findall((PROJECT / "README.md").read_text(encoding="utf-8"))]
(IDEA,) = (text for text in BLOCKS if "def fit" in text)
GUIDE = (PROJECT / "docs/guides/store.md").read_text(encoding="utf-8")
READING = next(text for _, text in FENCE.findall(GUIDE) if "features.open" in text)
(COMPUTING,) = (text for text in BLOCKS if "features.compute" in text)
(COMMAND,) = re.findall(r"^\$ features (.*idea\.py.*)$", "".join(BLOCKS), re.MULTILINE)
CONFIG = {"dataset": {"name": "plaza", "clips": 1, "frames": 40, "size": [96, 64]}, "features": {"poses": "import"}}


def centred_joints(people):
    joints = people.keypoints[:, :, :2] - people.keypoints[:, :, :2].mean(1, keepdims=True)
    return joints / (joints.std((1, 2), keepdims=True) + 1)


@pytest.mark.smoke
@pytest.mark.integration
def test_idea_gets_the_auc_of_plain_python(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    Path("idea.py").write_text(IDEA)
    Path("config.yaml").write_text(yaml.safe_dump(CONFIG))
    assert main(shlex.split(COMMAND)) == 0
    printed = re.search(r"^oddpose +([\d.]+)", capsys.readouterr().out, re.MULTILINE)

    store = features.open("store")
    with store.read("plaza", "train/1", "poses") as train, store.read("plaza", "test/1", "poses") as test:
        distances = np.square(centred_joints(read_people(test)) - centred_joints(read_people(train)).mean(0))
        frames = test.table("poses").frame_numbers()
    labels = store.dataset("plaza")["test/1"].labels
    scores = np.full(len(labels), -1.0)
    np.maximum.at(scores, frames, distances.sum((1, 2)))
    assert float(printed[1]) == pytest.approx(100 * roc_auc_score(labels, scores), abs=0.05)


@pytest.mark.integration
def test_the_quick_start_computes_and_reads_a_folder_of_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    for name in ("Snakefile", "rules", "scripts", "profiles", "envs", "config.yaml"):
        Path(name).symlink_to(PROJECT / name)
    write_video(tmp_path / "videos/walk.mp4", frames=20, size=(96, 72))

    _, config, commands, reading, *_ = BLOCKS
    Path("my.yaml").write_text(config.replace("/my/", f"{tmp_path}/"))
    for line in commands.splitlines():
        assert not Path("store").exists()  # the dry run comes first, and writes nothing
        subprocess.run([sys.executable, "-m", *shlex.split(line, comments=True)], check=True)

    names = {}
    exec(reading, names)
    names["flow"].close()
    assert len(reading.splitlines()) == 3
    assert (names["window"].dtype, names["window"].shape) == ("float32", (5, 2, 72, 96))


@pytest.mark.integration
def test_reading_gives_the_same_flow_after_a_trial_of_the_flow(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    config = CONFIG | {"features": {"flow": "dis"}, "models": [], "report": "table"}
    Path("config.yaml").write_text(yaml.safe_dump(config))
    before, after = {}, {}
    for options, names in (([], before), (["--config", "flow.quality=fast"], after)):
        assert main(["run", "--cores", "1", *options]) == 0
        exec(READING, names)
    assert after["window"].shape[:2] == (5, 2)
    np.testing.assert_array_equal(after["window"], before["window"])

    trial = re.search(r'config="(config.yaml .*?)"', GUIDE)[1]
    with features.open("store", config=trial).read("plaza", "test/1", "flow") as flow:
        assert flow.meta["recipe"]["parameters"]["quality"] == "fast"

    with pytest.raises(StoreError, match="differs between the configs"):
        exec(READING.replace(', config="config.yaml"', ""), {})


def test_the_rows_of_the_demo_are_those_of_the_guide():
    (table,) = (text for text in BLOCKS if "Micro AUC" in text)
    guide = (PROJECT / "docs/guides/getting-started.md").read_text(encoding="utf-8")
    assert [row for row in table.splitlines() if f"\n{row.removesuffix('...')}" not in guide] == []


def test_the_chain_is_the_shipped_config_and_not_a_copy():
    assert not any("rtmpose" in text for text in BLOCKS)
    shipped = re.search(r"snakemake .*", (PROJECT / "config/chain.yaml").read_text(encoding="utf-8"))[0]
    assert shipped in "".join(BLOCKS[: BLOCKS.index(IDEA)]).splitlines()


@pytest.mark.integration
def test_computed_arrays_have_the_stated_types_and_shapes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "clip.mp4", size=(96, 72))
    names = {}
    exec(COMPUTING, names)

    stated = re.findall(r"^(clip\[.*?) +# (\w+) (\(.*?\))", COMPUTING, re.MULTILINE)
    assert len(stated) == 3
    for expression, dtype, shape in stated:
        array = eval(expression, names)
        sizes = {"height": 72, "width": 96, "boxes": len(array), "cubes": len(array)}
        assert len(array) and (array.dtype, array.shape) == (dtype, eval(shape, sizes))
