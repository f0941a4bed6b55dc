"""The layout `frames`: the stored JPEG files, in folders that give no test label away."""

import os
from pathlib import Path

import cv2
import numpy as np
import pytest

from features.errors import ConfigError, UserCodeError
from features.pipeline.estimates.sizes import work_folder_bytes
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.training.model_data import ModelData
from features.programs.exports.frame_folders import export_frame_folders
from features.programs.exports.links import Links
from features.programs.exports.unlabelled_export import anonymous_name
from features.programs.recipe import JobRecipe
from features.store.library import Library
from tests.programs.project import EVENTS, OWN
from tests.programs.test_training import frame_scores

pytestmark = pytest.mark.integration

UNLABELLED = OWN | {"layout": "frames", "test_labels": False}
JPEG = {"frames": {"codec": "jpeg", "quality": 80, "every": 2}}
# It scores each frame with the size of its file.
SCRIPT = """
import pathlib, sys
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:3])
videos = data.glob("testing/frames/*")
np.savez(out / "scores.npz", **{v.name: [image.stat().st_size for image in sorted(v.iterdir())] for v in videos})
"""


def stored_files(video):
    with Library("store").read("folder", video, "frames") as frames:
        return [file.tobytes() for file in np.split(frames["data"][:], frames["offsets"][1:-1])]


def export(project, name, entry=UNLABELLED, features=JPEG):
    run = open_run(project.config(models=[entry], features=features))
    (stage,) = run.stages.models
    export_frame_folders(ModelData(run, stage), folder := Path(name).absolute(), links := Links())
    files = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    return run, files, links


def test_the_stored_bytes_are_shared_and_no_file_depends_on_a_test_label(project, monkeypatch):
    monkeypatch.setattr("features.extract.frames.stored._READ_BYTES", 700)
    project.run(models=[], features=JPEG)
    (estimate,) = work_folder_bytes(open_run(project.config(models=[UNLABELLED], features=JPEG))).values()
    run, files, links = export(project, "first")

    names = {video.id: anonymous_name(source) for video, source in zip(run.videos, run.videos.digests, strict=True)}
    splits = {"train/calm": "training", "test/corridor": "testing", "test/fall": "testing"}  # not train/slip
    images = {
        f"{split}/frames/{names[video]}/{number:04d}.jpg": file
        for video, split in splits.items()
        for number, file in enumerate(stored_files(video))
    }
    order = "".join(sorted(f"{names[video]},24\n" for video in ("test/corridor", "test/fall")))
    assert files == images | {"test.csv": f"video,frames\n{order}".encode()}
    assert estimate == pytest.approx(sum(len(file) + 2048 for file in images.values()), rel=0.1)
    assert not work_folder_bytes(open_run(project.config(models=[UNLABELLED], features=JPEG)))

    project.label(EVENTS | {"test/corridor": (0, 9), "test/fall": None})
    again, same_files, _ = export(project, "second")
    assert same_files == files
    assert ModelData(again, again.stages.models[0]).model_key == ModelData(run, run.stages.models[0]).model_key
    image = Path("first", max(images))
    assert image.samefile(Path("second", max(images)))
    assert not image.stat().st_mode & 0o222

    os.utime(image, (0, 0))
    links.require_unchanged()
    image.chmod(0o644)
    image.write_bytes(image.read_bytes()[::-1])
    with pytest.raises(UserCodeError, match="was overwritten"):
        links.require_unchanged()
    assert export(project, "third")[1] == files


@pytest.mark.parametrize("entry", [UNLABELLED, OWN | {"layout": "frames"}], ids=["unlabelled", "labelled"])
def test_an_abnormal_video_of_the_model_is_no_training_folder(project, monkeypatch, entry):
    """A model gets such videos if it reads `person_labels`."""
    monkeypatch.setattr(JobRecipe, "one_class", False)
    project.run(models=[], features=JPEG)
    run, _, _ = export(project, "data", entry)
    assert "train/slip" in {run.videos[row].id for row in ModelData(run, run.stages.models[0]).trained_on.used}
    (folder,) = Path("data/training/frames").iterdir()
    assert [image.read_bytes() for image in sorted(folder.iterdir())] == stored_files("train/calm")


def test_lossless_frames_are_encoded_and_test_labels_come_with_the_names(project):
    lossless = {"frames": {"codec": "lossless", "every": 2}}
    project.run(models=[], features=lossless)
    _, files, _ = export(project, "data", OWN | {"layout": "frames"}, lossless)
    assert files["test.csv"] == b"video,frames\ntest/corridor,24\ntest/fall,24\n"
    assert np.load("data/testing/test_frame_mask/fall.npy").tolist() == [0] * 16 + [1] * 8
    with Library("store").read("folder", "test/fall", "frames") as frames:
        expected = cv2.imencode(".jpg", frames["frames"][23][..., ::-1], [cv2.IMWRITE_JPEG_QUALITY, 95])[1]
    assert files["testing/frames/fall/0023.jpg"] == expected.tobytes()


def test_each_video_gets_the_scores_of_its_folder(project):
    Path(OWN["code"], "main.py").write_text(SCRIPT)
    entries = [UNLABELLED | {"label": "ranked"}, OWN | {"label": "labelled", "layout": "frames"}]
    project.run(models=entries, features=JPEG)
    expected = {video: [*map(len, stored_files(video))] for video in ("test/corridor", "test/fall")}
    for entry in entries:
        assert {video: [*frame_scores(project, entry, video, features=JPEG)] for video in expected} == expected


@pytest.mark.parametrize(
    ("options", "features", "message"),
    [({}, {}, "set frames: lossless or jpeg"), ({"crop": 0}, JPEG, "'crop' has no effect with layout 'frames'")],
)
def test_a_wrong_entry_gets_one_line(project, options, features, message):
    with pytest.raises(ConfigError, match=message):
        open_run(project.config(models=[UNLABELLED | options], features=features))
