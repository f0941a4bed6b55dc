"""A first run of `config.yaml` on a flat folder of videos, following its comments and messages literally."""

import json
import re
from pathlib import Path

import pytest
import yaml

import features
from features.errors import ConfigError
from features.extract.tracks import online
from tests.support.skeletons import skeletons
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

pytestmark = pytest.mark.integration


def edit_config(*replacements):
    text = Path("config.yaml").read_text()
    for old, new in replacements:
        assert old in text
        text = text.replace(old, new, 1)
    Path("config.yaml").write_text(text)


@pytest.fixture
def flat_folder(typed):
    write_videos("clips/a", "clips/b")
    edit_config(("dataset: plaza", "dataset: folder"), ("# root: /my/videos", "root: clips"))


def backends(screen):
    return re.findall(r"^computing (.*)", screen, re.MULTILINE)


def test_a_plan_names_the_backends_of_the_features_with_work_to_do(typed, flat_folder):
    edit_config(("      boxes: motion  #", "      boxes: yolo  #"))  # it applies only to the demo
    assert backends(typed("plan")) == ["flow (dis), motion (dis), boxes (gradient)"]

    typed("run --config report=table --config-file config.yaml")
    assert not backends(typed("plan"))
    edit_config(("# boxes: yolo", "boxes: yolo"))
    assert backends(typed("plan")) == ["boxes (yolox_s)"]


def test_the_commented_features_replace_the_defaults(typed, flat_folder):
    keys = ("weights", "frames", "boxes", "poses", "tracks", "cubes", "clips")
    edit_config(("flow: dis", "flow: raft-small"), *((f"# {key}: ", f"{key}: ") for key in keys))
    screen = typed("plan")
    (line,) = backends(screen)
    assert re.fullmatch(
        r"flow \(raft\), motion \(dis\), boxes \(yolox_s\), poses \(rtmpose\S*\), tracks \(bytetrack\), .*", line
    )
    assert "cubes" in line and "clips (i3d)" in line
    assert "raft-small.pth" in screen.partition("weight files are missing")[2]


def test_the_error_corrects_a_rejected_sheet(typed, flat_folder):
    sheet = Path("clips/labels/anomalies.csv")
    sheet.parent.mkdir()
    sheet.write_text("Video,Start,End\na.mp4,0.2,0.4\n")
    edit_config(("models: unusual", "models: unusual\nreport: table"))
    sentence = typed("run", status=2)
    assert f"{sheet} row 2: 'Start' is '0.2'," in sentence

    start, end = re.search("name the columns '(.*?)' and '(.*?)'", sentence).groups()
    sheet.write_text(sheet.read_text().replace("Start,End", f"{start},{end}"))
    screen = typed("run")
    assert "There is no table" not in screen and "Micro AUC" in screen


def import_poses(places):
    """Write a video in which one person is at these x positions, frame by frame."""
    write_videos("clips/a")
    poses = [{"keypoints": skeletons([x + 50j], 20).ravel().tolist(), "scores": 1.0} for x in places]
    Path("poses").mkdir()
    Path("poses/a.json").write_text(json.dumps({0: {f"{frame:04}": pose for frame, pose in enumerate(poses)}}))


def track(typed, tracker):
    """Run this tracker, and return the warning's advice, or None if there is no warning."""
    chosen = {"poses": "import", "tracks": tracker}
    config = {"root": "clips", "published": {"poses": "poses"}, "features": chosen, "report": "table"}
    Path("config.yaml").write_text(json.dumps(config))
    typed("run")
    warning = re.search("Poses without a track: .*; under tracks, try (.*)", Path("work/summary.txt").read_text())
    return warning and warning[1]


def settings_for(cause, advice):
    return yaml.safe_load(re.search(f"(?:^|, or )([^,]*) for {cause}", advice)[1].replace(" and ", "\n"))


def assert_all_tracked():
    with features.open("store").read("clips", "a", "tracks") as tracks:
        assert len(tracks["ids"]) == 16 and (tracks["ids"][:] >= 0).all()


def test_bytetrack_tracks_poses_of_a_small_detector(typed, monkeypatch):
    monkeypatch.setattr(online, "DEFAULT_SCORE", 0.55)  # imported boxes have no score of their own
    import_poses([40] * 16)
    assert track(typed, "bytetrack") is None
    assert_all_tracked()


def test_the_advised_buffer_tracks_a_fast_person(typed):
    import_poses(range(5, 101, 6))
    tracker = {"backend": "bytetrack"}
    tracker |= settings_for("fast people", track(typed, tracker))
    assert track(typed, tracker) is None
    assert_all_tracked()


@pytest.mark.parametrize(("folder", "empty", "other"), [("clips", "train", "test"), ("clips/train", "test", "train")])
def test_a_loader_of_an_empty_split_names_the_other(typed, folder, empty, other):
    from features.torch import Bags, Windows

    write_videos(f"{folder}/a", f"{folder}/b")
    config = {"root": "clips", "features": {"clips": "idea.py:one"}, "report": "table"}
    Path("config.yaml").write_text(json.dumps(config))
    typed("run")

    for load in (
        lambda split: Windows("store", "clips", ["clips"], length=16, split=split),
        lambda split: Bags("store", "clips", split=split),
    ):
        with pytest.raises(ConfigError, match=f"clips has no split {empty!r}; available: {other}, or None for all"):
            load(empty)
        assert len(load(other)) == len(load(None)) == 2
        with pytest.raises(ConfigError, match=f"has no split '{other.title()}'"):
            load(other.title())
