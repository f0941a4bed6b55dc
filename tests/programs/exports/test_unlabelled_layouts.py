"""The layouts with `test_labels: false`: they do not depend on the test labels, and their scores come back."""

from pathlib import Path

import numpy as np
import pytest

from features.errors import UserCodeError
from features.extract.pretrained.weights import allow_missing_weights
from features.pipeline.checks.trainers import trainer_problems
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.links import Links
from features.programs.exports.unlabelled_layouts import export_unlabelled_layout
from tests.programs.project import EVENTS, OWN
from tests.programs.test_training import frame_scores

pytestmark = pytest.mark.integration

CLIP_LAYOUTS = ("rtfm", "mgfn", "deepmil", "cliptsa", "urdmu", "xd", "vadclip")
# It scores each frame with its nose's x, which is the video's number.
POSE_SCRIPT = """
import json, pathlib, shutil, sys
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:3])
clips = [json.loads(path.read_text()) for path in sorted(data.glob("data/*/pose/test/*.json"))]
np.save(out / "scores.npy", [pose["keypoints"][0] for clip in clips for pose in clip["1"].values()])
shutil.copy(data / "test.csv", out / "scores.list")
"""


def exported(project, layout, changes):
    run = open_run(project.config(models=[OWN | {"layout": layout, "test_labels": False}], **changes))
    (stage,) = run.stages.models
    folder = Path("exports", layout).absolute()
    export_unlabelled_layout(ModelData(run, stage), stage.recipe._trainer, None, folder, Links())
    files = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    for path in files:
        path.unlink()
    return ModelData(run, stage).model_key, {str(path.relative_to(folder)): content for path, content in files.items()}


def test_no_file_and_no_key_depends_on_the_test_labels(project, with_poses):
    project.run(models=[], **with_poses)
    before = {layout: exported(project, layout, with_poses) for layout in (*CLIP_LAYOUTS, "stgnf", "mocodad")}
    project.label(EVENTS | {"test/corridor": (0, 9), "test/fall": None})
    project.run(models=[], **with_poses)
    for layout, (key, files) in before.items():
        assert exported(project, layout, with_poses) == (key, files), layout
        assert not any(video.partition("/")[2] in str(files) for video in EVENTS), layout

    listed = before["xd"][1]["rgb.list"].decode().splitlines()
    assert ["_Normal_label_A" in line for line in listed] == [False, True]
    assert "gt.npy" not in before["xd"][1]
    assert sum("pose/train" in name for name in before["stgnf"][1]) == 1


@pytest.mark.parametrize("layout", CLIP_LAYOUTS)
def test_the_clips_are_the_shared_files(project, layout):
    project.run(models=[])
    run = open_run(project.config(models=[OWN | {"layout": layout, "test_labels": False}]))
    (stage,) = run.stages.models
    export_unlabelled_layout(ModelData(run, stage), stage.recipe._trainer, None, Path("data").absolute(), Links())
    linked, shared = ({path.stat().st_ino for path in Path(each).rglob("*.npy")} for each in ("data", "work/exports"))
    assert len(shared) == len(EVENTS) and shared <= linked


def test_numbered_videos_get_their_own_scores(project, with_poses):
    Path(OWN["code"], "main.py").write_text(POSE_SCRIPT)
    entry = OWN | {"layout": "stgnf", "test_labels": False}
    project.run(models=[entry], **with_poses)
    for video, number in (("test/corridor", 3), ("test/fall", 4)):
        np.testing.assert_array_equal(frame_scores(project, entry, video, **with_poses), np.full(48, number))


@pytest.mark.parametrize(
    ("clips", "options", "problem"),
    [
        ({"backend": "embed.py:embed", "stride": 8}, {"layout": "rtfm"}, "needs consecutive clips of 16 frames"),
        ("i3d", {"layout": "rtfm", "crop": 3}, "'crop: 3' is out of range"),
        ("i3d", {"layout": "vadclip"}, ""),  # the authors' code needs CLIP's 512 channels
        ("i3d", {"layout": "xd"}, ""),  # and XD-Violence's names
    ],
)
def test_unsuitable_clips_are_rejected_in_the_plan(project, clips, options, problem):
    with allow_missing_weights():
        run = open_run(project.config(features={"clips": clips}, models=[OWN | options | {"test_labels": False}]))
    found = " ".join(trainer_problems(run, in_this_environment=False))
    assert problem in found and bool(found) == bool(problem)


def test_vadclip_gets_all_codes_of_xd_violence_and_no_segments(project):
    def listed(slip):
        next(project.videos.glob("train/slip*")).rename(project.videos / f"train/{slip}.mp4")
        project.label({f"train/{slip}": (16, 31), "test/fall": (32, 47)})
        project.run(models=[])
        key, files = exported(project, "vadclip", {})
        assert not [name for name in files if name.startswith("gt")]
        (train,) = (content for name, content in files.items() if name.endswith("_train.csv"))
        return key, [line.rpartition(",")[2] for line in train.decode().splitlines()[1:]]

    plain, both, one = listed("slip"), listed("slip_label_B1-G-0"), listed("slip_label_B1-0-0")
    assert [classes for _, classes in (plain, both, one)] == [["abnormal", "Normal"], ["B1-G-0", "A"], ["B1-0-0", "A"]]
    assert len({key for key, _ in (plain, both, one)}) == 3


def test_a_script_does_not_start_without_a_usable_test_video(project):
    for video in project.videos.glob("test/*.mp4"):
        video.write_text(f"no video in {video.name}")
    with pytest.raises(UserCodeError, match="no usable test video to score; test/corridor: "):
        project.run(models=[OWN])
    assert not project.starts()
