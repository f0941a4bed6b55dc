"""The scripts and instructions for LBR-SPR and HF2-VAD. `bench.trainers` runs them with the real code."""

import pickle
import re
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import joblib
import numpy as np
import pytest

from features.exchange.export.labels import LABEL_LAYOUTS, write_labels
from features.exchange.trainers.cubes.dataset import CubeDataset
from features.exchange.trainers.cubes.lbrspr import LBRSPR
from features.exchange.trainers.cubes.table import CUBE_TRAINERS
from features.exchange.trainers.expected_files import ExpectedFolders
from features.exchange.trainers.script import plan_script
from features.exchange.trainers.script_text import script_text
from features.exchange.trainers.steps import ConfigOptions
from features.store.lookup.video_metadata import VideoMetadata
from features.utils.run_lengths import encode_runs
from tests.exchange.trainers.exports import all_steps, replacements
from tests.support.lab import write_video
from tests.support.mock_trainer import run_with_arrays
from tests.support.one_folder import one_folder  # noqa: F401


def video(name, labels, size=(360, 640), category=""):
    frames = 9 if labels is None else len(labels)
    runs = None if labels is None else encode_runs(np.array(labels))
    return VideoMetadata(name, name.partition("/")[0], category, frames, *size, _labels=runs)


TEST = {"fall10": video("test/fall10", [0] * 5 + [1] * 2), "fall2": video("test/fall2", [0] * 6)}


def dataset(layout, out, name="yard", **changes):
    trainer = CUBE_TRAINERS[layout]
    usual = CubeDataset(
        out=out,
        place=trainer.place(name),
        train=[video("train/calm", None)],
        test=TEST,
        cubes=dict.fromkeys(trainer.splits, 20),
        least_corner=0,
        order=out / "test.csv",
        cube_files=[],
        write_labels=trainer.write_labels,
    )
    return replace(usual, **changes)


def steps(layout, out, **changes):
    described = dataset(layout, out, **changes)
    return all_steps(CUBE_TRAINERS[layout].repositories, described, out, ConfigOptions(export="yard"))


def further_exports(text):
    return re.findall(r"^ +features (export .*)", text, re.MULTILINE)


def further_kinds(text):
    return [command.split()[1] for command in further_exports(text)]


def test_further_exports_come_before_the_fresh_copy(tmp_path):
    lines = steps("lbrspr", tmp_path, cube_files=[ExpectedFolders([tmp_path / "data"])]).splitlines()
    kinds = ("cubes", "frames", "labels")
    assert lines[3:6] == [f"      features export {kind} yard --layout lbrspr --out {tmp_path}" for kind in kinds]
    assert lines[6].startswith(" 2. If the machine")


@pytest.mark.parametrize("layout", CUBE_TRAINERS)
def test_labels_of_another_dataset_do_not_count_as_exported(layout, tmp_path):
    described = dataset(layout, tmp_path)
    described.write_labels(tmp_path, described.place, described.labels)
    assert "labels" not in further_kinds(steps(layout, tmp_path))
    other = TEST | {"fall2": video("test/fall2", [0] * 5 + [1])}
    assert "labels" in further_kinds(steps(layout, tmp_path, test=other))


def test_lbrspr_needs_each_frame_but_ignores_folders_of_masks(tmp_path):
    folder = tmp_path / "raw_datasets/avenue/testing/frames"
    for name, count, suffix in (("fall10", 7, "jpg"), ("fall2", 6, "jpg"), ("fall2_gt", 6, "bmp")):
        (folder / name).mkdir(parents=True)
        for number in range(count):
            (folder / name / f"{number}.{suffix}").touch()
    assert "frames" not in further_kinds(steps("lbrspr", tmp_path))
    (folder / "fall2/5.jpg").unlink()
    assert "frames" in further_kinds(steps("lbrspr", tmp_path))


def test_lbrspr_gets_the_largest_height_and_the_largest_width(tmp_path):
    test = {"tall": video("test/tall", [0, 1], (500, 300)), "wide": video("test/wide", [0, 0], (200, 610))}
    assert replacements(steps("lbrspr", tmp_path, test=test))["(360, 640,"] == "(500, 610,"


def test_lbrspr_gets_only_the_edits_that_it_needs(tmp_path):
    usual = steps("lbrspr", tmp_path, least_corner=-0.5)
    assert list(replacements(usual)) == ["data_root_dir, '{}_", "auc = save_"]
    assert "max(y_min, 0)" in steps("lbrspr", tmp_path, least_corner=-1)
    assert "glob.escape" in steps("lbrspr", tmp_path, test={"fall [1]": TEST["fall10"]})


@pytest.mark.parametrize(("name", "theirs"), [("ucsdped1", "UCSDped1"), ("shanghaitech", "ShanghaiTech")])
def test_lbrspr_gets_frame_labels_for_its_other_benchmarks(name, theirs, tmp_path):
    text = steps("lbrspr", tmp_path, name=name)
    folder = f"raw_datasets/{theirs}/Testing/test_frame_mask"
    assert further_exports(text)[-1] == f"export labels yard --layout shanghaitech --out {tmp_path / folder}"
    assert (f"{folder}/%s.npy" in text) == (name == "ucsdped1")
    assert f"python test.py --dataset_name {theirs} --mode test" in text


def test_lbrspr_takes_exported_labels_or_the_benchmarks_own_if_they_are_equal(tmp_path):
    folder = tmp_path / "raw_datasets/ShanghaiTech/Testing/test_frame_mask"
    write_labels(folder, "fall10", TEST["fall10"].labels, LABEL_LAYOUTS["shanghaitech"])
    (further,) = (
        step
        for step in LBRSPR.steps(dataset("lbrspr", tmp_path, "shanghaitech"))
        if getattr(step, "kind", "") == "labels"
    )
    write_labels(folder, "fall2", TEST["fall2"].labels, LABEL_LAYOUTS["shanghaitech"])
    assert further.is_done()
    assert not subprocess.call(["bash", "-c", further.expected[0].condition(tmp_path)], cwd=tmp_path)

    np.save(folder / "fall2.npy", np.zeros(6))
    assert "labels" not in further_kinds(steps("lbrspr", tmp_path, name="shanghaitech"))
    np.save(folder / "fall2.npy", np.ones(6, np.uint8))
    assert further_exports(steps("lbrspr", tmp_path, name="shanghaitech"))[-1].endswith(" --replace")
    assert subprocess.call(["bash", "-c", further.expected[0].condition(tmp_path)], cwd=tmp_path)


@pytest.mark.parametrize(("name", "theirs"), [("yard", "avenue"), ("ucsdped2", "ped2")])
def test_hf2vad_never_keeps_its_own_labels_or_lengths(name, theirs, tmp_path):
    text = steps("hf2vad", tmp_path, name=name)
    assert further_kinds(text) == ["labels"] and "--replace" not in text
    assert f"mv data/{theirs} data/{theirs}.original" in text
    assert "{'testing_video_num': 2, 'testing_frames_cnt': [7, 6]}" in replacements(text)["testset_num_frames ="]
    assert ("Its configs name the dataset" in text) == (theirs != "ped2")


def test_hf2vad_needs_a_normal_training_video(tmp_path):
    train = [video("train/b", None, category="fall"), video("train/c", [0, 1])]
    train.append(video("train/d", [-1, -1], category="fall"))
    assert "it needs normal training videos" in steps("hf2vad", tmp_path, train=train)
    assert "cannot run" not in steps("hf2vad", tmp_path, train=[*train, video("train/a", [0, 0])])


@pytest.mark.integration
def test_hf2vad_gets_no_cubes_of_abnormal_training_videos(run):
    """One is abnormal by its folder alone, and one by its frame labels."""
    write_video(Path("videos/train/abnormal/c.mp4"), frames=11, speed=2)
    write_video(Path("videos/train/d.mp4"), frames=13, speed=3)
    with Path("videos/labels/anomalies.csv").open("a") as file:
        file.write("d.mp4,3,5\n")
    Path("box.py").write_text("def detect(frames):\n    return [[[2, 2, 30, 30, 0.9, 0]] for _ in frames]\n")
    run("run videos --config 'flow={backend: dis, pairing: hf2vad}' boxes=box.py:detect cubes=hf2vad models=[]")

    assert "15 cubes of 1 train video" in run("export cubes --layout hf2vad --out out")
    [chunk] = Path("out/data/avenue/training/chunked_samples").iterdir()
    assert joblib.load(chunk)["pred_frame"].ravel().tolist() == list(range(15))


def test_lbrspr_trains_on_one_gpu(tmp_path):
    script = plan_script(LBRSPR, [], tmp_path, ConfigOptions())
    assert replacements(script_text(script))["use_flow=use_flow)).cuda()"].endswith("device_ids=[0]).cuda()")


def test_no_stage_of_hf2vad_chooses_its_checkpoint_by_the_test_labels(tmp_path):
    assert steps("hf2vad", tmp_path).count("'if auc > best_auc' 'if True'") == 3


@pytest.mark.parametrize(
    ("layout", "changes", "reason"),
    [
        ("lbrspr", {"test": {}}, "it needs test videos"),
        ("lbrspr", {"cubes": {"test": 0}}, "the test videos have no boxes"),
        ("lbrspr", {"test": TEST | {"x": video("test/x", None)}}, "test/x lacks some"),
        ("lbrspr", {"test": TEST | {"x": video("test/x", [0, -1])}}, "test/x lacks some"),
        ("lbrspr", {"test": {"fall2": TEST["fall2"]}}, "both normal and abnormal"),
        ("hf2vad", {"train": []}, "it needs train videos"),
        ("hf2vad", {"test": TEST | {"x": video("test/x", [0] * 4)}}, "5 frames in each test video, but test/x has 4"),
        ("hf2vad", {"test": {"x": video("test/x", [1] * 4 + [0])}}, "both normal and abnormal"),
    ],
)
def test_an_obstacle_replaces_the_steps(layout, changes, reason, tmp_path):
    _, line = steps(layout, tmp_path, **changes).splitlines()
    assert "cannot run on this export" in line and reason in line


@pytest.mark.integration
@pytest.mark.parametrize(
    ("layout", "runs", "first"),
    [
        ("lbrspr", ["videos --config {} frames.every=2", "videos --config flow=dis"], "cubes"),
        ("hf2vad", ["--config-file my.yaml --config {} frames.every=2", "--config-file my.yaml"], "boxes"),
    ],
)
def test_the_further_exports_select_the_same_run_and_complete_the_export(run, layout, runs, first):
    """A later run has all frames, and would supply the labels by default."""
    write_video(Path("videos/test/b10.mp4"), frames=11)
    Path("my.yaml").write_text("{root: videos, features: {motion: dis}, models: []}")
    for line in runs:
        run("run " + line.format(f"'flow={{backend: dis, pairing: {layout}}}' boxes=motion cubes={layout}"))
    shipped = Path("my code/data/avenue/ground_truth_demo/gt_label.json")
    shipped.parent.mkdir(parents=True)
    shipped.write_bytes(b"Avenue's")

    printed = run(f"export {first} --layout {layout} --out 'my code'")
    assert "count the sampled frames" in printed and len(further_exports(printed)) == 2
    [script] = Path("my code").glob("run-*")
    text = script.read_text()
    while commands := further_exports(printed):
        refused = run_with_arrays(script)
        assert refused.returncode and further_kinds(refused.stderr) == further_kinds(printed)
        assert ("--replace" in refused.stderr) == ("--replace" in printed)
        assert not [*Path("my code").glob("*.1")]
        remaining = further_kinds(printed)[1:]
        printed = run(commands[0])
        assert further_kinds(printed) == remaining

    assert " 1. In a Python environment" in printed and script.read_text() == text
    first = 4 if layout == "hf2vad" else 0
    assert not run_with_arrays(script, scores=np.arange(14 - 2 * first)).returncode
    [scores] = Path("my code").glob("*.npz")
    assert {video: len(row) for video, row in np.load(scores).items()} == {"test/b": 8, "test/b10": 6}
    [order] = Path("my code").rglob("test.csv")
    assert order.read_text().split() == ["video,frames", "test/b,8", "test/b10,6"]
    if layout == "hf2vad":
        assert pickle.loads(shipped.read_bytes())["b"].tolist() == [0] * 4 + [1] * 4
    shutil.rmtree(next(Path("my code").rglob("chunked_samples" if layout == "hf2vad" else "*_for_testing")))
    (command,) = further_exports(run_with_arrays(script).stderr)
    assert not further_exports(run(command))
    assert not run_with_arrays(script).returncode


@pytest.mark.integration
def test_a_run_without_the_right_cubes_says_what_to_compute(run):
    run("run videos --config boxes=motion")
    assert "lacks for 1 video; run with flow: {pairing: lbrspr" in run("export frames --layout lbrspr --out a")
    run("run videos --config boxes=motion cubes=lbrspr")
    assert "has context 2, but hf2vad needs 4; set cubes: hf2vad" in run("export boxes --layout hf2vad --out b")
