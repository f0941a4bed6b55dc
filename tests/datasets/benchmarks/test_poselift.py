"""PoseLift as it is released: scores of NaN, unpadded names and frame keys, and y before x."""

import json
import pickle
import tarfile
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

import features
from features.datasets.base import Recording
from features.datasets.benchmarks.poselift import PoseLift
from features.datasets.benchmarks.shanghaitech import ShanghaiTech
from features.datasets.formats import detect
from features.datasets.keypoints import COCO17
from features.errors import SourceError
from features.evaluate.evaluation import Evaluation
from features.evaluate.scores import Scores
from features.extract.poses.imported import PoseImportRecipe
from features.extract.poses.table import read_people
from features.pipeline.commands import launcher
from tests.datasets import posed_layouts
from tests.support.commands import commands
from tests.support.in_process import in_this_process

JOINTS = [100.0, 900.0, float("nan")] + [110.0, 910.0, 0.5] * 16
POSE = {"keypoints": JOINTS, "score": float("nan"), "image_id": 0}
FILES = {
    "tracked-person": {"1": {"9": POSE, "10": POSE}},
    "alphapose": [POSE | {"image_id": "0.jpg"}],
    "njust": [POSE | {"track_id": 1, "s_area": 1}],
    "coco": [POSE],
    "coco, other order": {
        "images": [{"id": 0}],
        "annotations": [POSE],
        "categories": [{"id": 1, "name": "person", "keypoints": [COCO17[0], *COCO17[:0:-1]]}],
    },
}


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)

    def run(*settings):
        status, _, errors = commands(capsys)("run", "--config-file", "poselift", "--config", "report=table", *settings)
        assert status == 0, errors
        return features.open("store")

    return run


@pytest.mark.parametrize("inside", [".", "Json_files/data/PoseLift"])
def test_clips_with_unpadded_names_are_listed(tmp_path, inside):
    posed_layouts.tracked(tmp_path / inside / "pose/train", {"01_097": [3], "02_92": [1]})
    _, video = PoseLift(tmp_path, tmp_path / "work").videos()
    assert (video.id, video.camera, video.recording) == ("training/02_92", "02", Recording(2, 1080, 1920, 15.0))
    assert len(ShanghaiTech(tmp_path / inside, tmp_path / "work").videos()) == 1


@pytest.mark.parametrize("name", FILES)
def test_a_joint_without_a_score_keeps_its_coordinates(tmp_path, name):
    (path := tmp_path / "poses.json").write_text(json.dumps(FILES[name]))
    assert name.startswith(detect(path).name)
    assert detect(path).read(path).keypoints[0, :2].tolist() == [[100, 900, 0], [110, 910, 0.5]]


@pytest.mark.parametrize("name", FILES)
@pytest.mark.parametrize("change", [("100.0", "NaN"), ("900.0", "-Infinity"), ("0.5", "Infinity")])
def test_other_values_must_be_finite(tmp_path, name, change):
    (path := tmp_path / "poses.json").write_text(json.dumps(FILES[name]).replace(*change))
    with pytest.raises(SourceError, match="a number that is not finite"):
        detect(path).read(path)


@pytest.mark.parametrize(
    ("box", "shift", "fails"),
    [([90, 890, 30, 30], 0, 0), ([890, 90, 920, 120], 0, 1), ([890, 890, 920, 920], 800, 1)],
)
def test_a_pickle_whose_poses_are_outside_their_boxes_is_rejected(tmp_path, box, shift, fails):
    joints = np.reshape(JOINTS, (17, 3)) + np.array([shift, 0, 0])
    (path := tmp_path / "1_1.pkl").write_bytes(pickle.dumps({0: {1: [box, joints]}}))
    with pytest.raises(SourceError, match="use its JSON files with 'provenance: poselift'") if fails else nullcontext():
        detect(path).load(path)


def test_only_swapped_axes_enter_the_key():
    assert "axes" not in PoseImportRecipe(axes="xy").content()["parameters"]
    assert PoseImportRecipe(axes="yx").digest != PoseImportRecipe().digest


@pytest.mark.integration
@pytest.mark.parametrize(("axes", "nose"), [("xy", [100, 900, 0]), ("yx", [900, 100, 0])])
def test_axes_are_swapped_on_request(run, axes, nose):
    (folder := Path("data/poselift/pose/train")).mkdir(parents=True)
    (folder / f"02_92{posed_layouts.ENDING}").write_text(json.dumps(FILES["tracked-person"]))
    with run(f"poses.axes={axes}", "models=[]").read("poselift", "training/02_92", "poses") as poses:
        assert read_people(poses).keypoints[0, 0].tolist() == nose


@pytest.mark.shared
@pytest.mark.integration
def test_frame_scores_equal_those_of_the_reference_code(shared, run):
    with tarfile.open(shared / "data/poselift/PoseLift.tar.bz2") as archive:
        archive.extractall(filter="data")
    model = "{name: stgnf, weights: checkpoint.tar, frame_order: string}"
    library, compared = run("root=PoseLift", "weights=reference", f"models={model}"), 0
    with library.read_named("poselift/stgnf", "scores") as stored:
        for path in Path("reference/scores").iterdir():
            normality = np.loadtxt(path, delimiter=",")[:, 1]
            scores, source = Scores(stored), library.source("poselift", f"testing/{path.stem}")
            ours = scores.frames(source)
            scored = np.isin(np.arange(len(ours)), scores.objects(source)[:, 0])
            np.testing.assert_allclose(ours[scored], -normality[scored], rtol=0, atol=2e-5)
            assert (normality[~scored] == normality.max()).all()  # how the reference fills unscored frames
            compared += scored.sum()
    assert compared == 2530  # 2,529 and the lowest, whose score also fills our unscored frames
    with library.read_named("poselift", "evaluation") as stored:
        row = Evaluation.from_json(stored.meta["statistics"]["result"]).row("stgnf", "stgnf-per-video")
    # SciPy gives this once the lowest score is subtracted. Without that, rounding on its plateaus gives 0.6366.
    assert row.metrics["micro_auc"].value == pytest.approx(0.63646, abs=5e-5)
