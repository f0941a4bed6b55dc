"""The answers of "How do I ...?" that need files or runs which the sample project of `test_pages.py` lacks."""

import csv
import json
import shlex
from pathlib import Path

import pytest

from features.cli import main
from features.pipeline._commands import launcher
from tests.docs.documented import fenced
from tests.support.in_process import in_this_process
from tests.support.lab import write_video

pytestmark = [pytest.mark.integration, pytest.mark.slow]
# Overrides that replace the pretrained networks.
LIGHT_CLIPS = "clips={preset: mist, weights: random, resize: {size: [64, 96]}}"
LIGHT_POSES = ("boxes=motion", "poses=import", "published={poses: poses}", "tracks=bytetrack")


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)


@pytest.fixture
def walkers():
    """One training and one test video, each with a file of one person's poses."""
    Path("poses").mkdir()
    for seed, video in enumerate(map(Path, ("videos/train/hall.mp4", "videos/test/fall.mp4"))):
        write_video(video, frames=30, seed=seed)
        joints = [value for joint in range(17) for value in (10 + joint, 5 + 2 * joint, 0.9)]
        poses = [{"image_id": frame, "keypoints": joints, "score": 0.9} for frame in range(30)]
        Path(f"poses/{video.stem}.json").write_text(json.dumps(poses))


def follow(part, *overrides):
    """Run the answer that contains `part`, with further overrides for its first command."""
    (answer,) = (each.text for each in fenced("") if each.page == "docs/how-do-i.md" and part in each.text)
    lines = answer.replace("/my/", "").replace(" --get-weights", "").splitlines()
    run, *others = (shlex.split(line)[1:] for line in lines)
    for command in ([*run, *overrides, "report=table"], *others):
        assert main(command) == 0


def models_with_results(capsys):
    capsys.readouterr()
    assert main(["runs", "--csv"]) == 0
    return {row["model"] for row in csv.DictReader(capsys.readouterr().out.splitlines())}


def test_skeletons_are_exported_with_their_track(walkers):
    follow("tracked-person", *LIGHT_POSES)
    (track,) = json.loads(Path("pose/fall_alphapose_tracked_person.json").read_text()).values()
    assert track[max(track)]["keypoints"][:2] == [10, 5]


def test_the_readmes_model_runs_in_the_chain(walkers, capsys):
    (idea,) = (each.text for each in fenced("python") if "class OddPose" in each.text)
    Path("idea.py").write_text(idea)
    Path("videos/labels").mkdir()
    Path("videos/labels/anomalies.csv").write_text("Video,Start,End\nfall.mp4,0:00.4,0:00.8\n")

    follow("OddPose", "flow=dis", LIGHT_CLIPS, *LIGHT_POSES)
    assert "oddpose" in models_with_results(capsys)


def test_folder_names_are_enough_for_weak_supervision(capsys):
    for seed, folder in enumerate(("train/normal", "train/abnormal", "test/normal", "test/abnormal")):
        write_video(Path(f"labelled/{folder}/{seed}.mp4"), frames=32, seed=seed)

    follow("/my/labelled", LIGHT_CLIPS, "models.rtfm.steps=2")
    assert "rtfm" in models_with_results(capsys)
