"""`view` and `export` take a named video from the latest run with the result, and never the demo in its place."""

import json
import shutil
import tempfile
from contextlib import chdir
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.errors import StoreError
from tests.support.lab import write_video
from tests.support.one_folder import one_folder, read_folder  # noqa: F401

pytestmark = pytest.mark.integration

FIRST = "--config flow=dis boxes=motion cubes=lbrspr"
SECOND = "--config flow=dis frames.max_side=64"
POSES = "videos --config poses=import published.poses=poses tracks=bytetrack"


def output(run, line):
    with tempfile.TemporaryDirectory() as out:
        run(f"{line} --out {out}" + ("/a.png" if line.startswith("view") else ""))
        return {name: content for name, content in read_folder(out).items() if not name.endswith(".sh")}  # has paths


def write_poses():
    Path("poses").mkdir()
    joints = [value for joint in range(17) for value in (10 + joint, 5 + 2 * joint, 0.9)]
    for video in "ab":
        poses = [{"image_id": frame, "keypoints": joints, "score": 0.9} for frame in range(15)]
        Path(f"poses/{video}.json").write_text(json.dumps(poses))


def test_each_result_comes_from_the_latest_run_that_has_it(run):
    of_first = ["view b.mp4 --kind cubes", "view b.mp4 --kind boxes", "export cubes b.mp4"]
    of_latest = ["view b.mp4", "view videos/test/b.mp4 --kind flow", "export flow videos/test/b", "export flow videos"]
    run(f"run videos {FIRST}")
    alone = {line: output(run, line) for line in (*of_first, *of_latest)}
    run(f"run videos {SECOND}")

    assert all(output(run, line) == alone[line] for line in of_first)
    assert all(output(run, line) == output(run, f"{line} {SECOND}") != alone[line] for line in of_latest)
    assert all("max_side=64" in run(line) for line in ("view b.mp4", "export flow videos/test/b --out flow"))
    assert "cubes=lbrspr" in run("view b.mp4 --kind boxes")
    run("show videos/test/b/flow", status=2)
    with pytest.raises(StoreError, match="differs between the configs"):
        package.open("store").read("videos", "test/b", "flow")

    run(f"run videos {FIRST}")  # it has nothing to do
    assert {line: output(run, line) for line in alone} == alone

    run(f"run videos {SECOND}")
    (row,) = (each for each in json.loads(run(f"ls videos {SECOND} --json")) if each["video"] == "test/b")
    Path(row["files"]["flow"]).unlink()  # as if that run had been interrupted
    assert output(run, of_latest[2]) == alone[of_latest[2]]


def test_a_model_is_drawn_after_a_trial_has_taken_its_config(run):
    Path("idea.yaml").write_text("report: table\nfeatures: {motion: dis, boxes: motion}\nmodels: idea.py:Late")
    run("run videos --config-file idea.yaml")
    lines = ("view b.mp4 --model late", "export boxes videos/test/b", "export boxes")
    alone = {line: output(run, line) for line in lines}

    run("run videos --config-file idea.yaml --config models=idea.py:Early 'features={motion: dis}'")
    assert {line: output(run, line) for line in lines} == alone
    assert "the model early of idea.yaml" in run("view b.mp4")


def test_score_takes_a_bundled_config_by_its_name(run):
    run("run videos --config-file unusual --config dataset=folder report=table")
    run("run videos --config-file unusual --config dataset=folder report=table models=idea.py:Late")
    assert json.loads(run("score videos/test --model unusual --cores 1 --json"))["model"] == "unusual"


def test_scores_of_runs_that_disagree_are_not_mixed(run):
    Path("config.yaml").write_text(
        "root: videos\nreport: table\nfeatures: {motion: dis}\nmodels: [idea.py:Late, idea.py:Early]"
    )
    run("run")
    run("run --config models=idea.py:Late models.late.factor=3")
    run("export scores videos/test/b --out out")
    table = np.genfromtxt("out/b_scores.csv", delimiter=",", names=True)
    assert table["late"].tolist() == list(range(0, 45, 3)) and "early" not in table.dtype.names


def test_a_replaced_video_is_that_of_the_latest_run(run):
    run("run videos --config boxes=motion dataset.labels=none")
    write_video(Path("videos/test/b.mp4"), frames=20, seed=5)
    run("run videos --config flow=dis")
    run("view videos/test/b --out b.png")
    run("export flow videos/test/b --out out")
    assert len(np.load("out/b_flow.npy")) == 19


def test_a_conflict_between_projects_is_still_rejected(run):
    run(f"run videos {FIRST}")
    Path("other").mkdir()
    with chdir("other"):
        run(f"run ../videos {SECOND} --store ../store")
    for line in ("view videos/test/b", "export flow videos/test/b --out out"):
        assert "differs between the projects" in run(f"{line} --project all", status=2)


def test_the_demo_does_not_outrank_a_later_run(run):
    write_poses()
    keys = {"features": {"poses": "import", "tracks": "bytetrack"}, "report": "table"}
    Path("mine.yaml").write_text(json.dumps(keys | {"published": {"poses": "poses"}}))
    lines = ("export poses --layout stgnf", "export labels", "export labels --config store=store root=videos")
    run("run videos --config-file mine.yaml")
    alone = {line: output(run, line) for line in lines}

    Path("config.yaml").write_text(json.dumps(keys | {"dataset": {"name": "plaza", "clips": 1, "frames": 20}}))
    assert {line: output(run, line) for line in lines} == alone
    run("run")
    demo = output(run, lines[0])
    run("run videos --config-file mine.yaml")
    assert {line: output(run, line) for line in lines} == alone
    assert output(run, f"{lines[0]} --config-file config.yaml") == demo != alone[lines[0]]
    assert output(run, "export poses plaza --layout stgnf") == demo

    shutil.copytree("videos", "own")
    Path("config.yaml").write_text("root: own")
    assert "labels of own" in run("export labels --out labels")


def test_a_video_in_which_nobody_was_tracked_is_exported(run):
    write_poses()
    run(f"run {POSES} tracks.minimum_consecutive_frames=99")
    assert "15 poses" in run("export poses --format tracked-person --out pose")
    assert [json.loads(text) for text in read_folder("pose").values()] == [{}, {}]
    assert "nobody is tracked in pose/test" in run("export poses --layout stgnf --out stgnf")
    (labels,) = Path("stgnf").rglob("*.npy")
    assert np.load(labels).sum() == 7
