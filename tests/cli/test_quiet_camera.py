"""The default detector on an empty scene, and on real footage that invites false alarms."""

import json
import re
import shutil
from pathlib import Path

import numpy as np
import pytest

from bench.quiet_cameras import FPS, ROOM_SIZE, read_frames, write_clip
from features.pipeline.commands import launcher
from tests.cli.test_camera_changes import FEATURES, footage, write
from tests.support.in_process import in_this_process

pytestmark = pytest.mark.integration

ROOM = "data/neutral/one-by-one-person-detection.mp4"


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    for folder in ("normal", "new"):
        Path(folder).mkdir()


def run(features, *options):
    status, output, errors = features("run", "new", "--cores", 1, *options)
    assert status == 0, errors
    return " ".join(output.split()), json.loads(Path("work/new/events.json").read_text())


def assert_waits_for_traffic(output, found):
    assert found["status"] == "off" and "too fast" in found["uncalibrated"]
    assert "people or vehicles pass" in found["headline"] and found["headline"] in output
    assert "'too fast' need normal footage with people or vehicles passing" in output
    assert not any(event["alarm"] for event in found["events"]) and found["events"]
    assert "times the usual speed" not in output + json.dumps(found)


def test_an_empty_scene_calibrates_nothing(features):
    write(Path("normal/empty.mp4"), footage(0, 6))
    write(Path("new/walker.mp4"), footage(2, 4))
    output, found = run(features, "--normal", "normal", "--config", FEATURES)
    assert_waits_for_traffic(output, found)
    assert all(event["reason"].startswith("movement") for event in found["events"])
    status, output, errors = features("watch", "new/walker.mp4")
    (line,) = map(json.loads, output.splitlines())
    assert (status, line["status"], line["watching"]) == (0, "untrained", False)
    assert "people or vehicles pass" in line["message"] and "'too fast' need" in errors


@pytest.mark.slow
@pytest.mark.shared
def test_walkers_in_a_room_that_was_empty_raise_no_alarm(features, shared):
    room = read_frames(shared / ROOM, ROOM_SIZE)
    write_clip(Path("normal/empty.mp4"), room[:20] * 30)
    write_clip(Path("new/walkers.mp4"), room[: 70 * FPS])
    assert_waits_for_traffic(*run(features, "--normal", "normal"))


@pytest.mark.slow
@pytest.mark.shared
def test_a_wreck_is_listed_once(features, shared):
    shutil.copy(shared / "data/events/videos/road_1558.mp4", "new")
    (event,) = (event for event in run(features)[1]["events"] if event["reason"].startswith("stationary"))
    assert event["description"] == f"stationary object: stays for {event['end'] - event['start']:.0f} s"


@pytest.mark.slow
@pytest.mark.shared
def test_street_anomalies_outrank_an_ordinary_and_a_shaky_clip(features, shared):
    streets = [shared / f"data/shanghaitech_clip/01_00{number}.mp4" for number in (14, 15, 16)]
    for street in streets:
        shutil.copy(street, "new")
    room = read_frames(shared / ROOM, (640, 360))[: 10 * FPS]
    write_clip(Path("new/indoor.mp4"), room)
    shifts = np.random.default_rng(0).integers(10, 30, (len(room), 2))
    crops = (frame[y : y + 320, x : x + 600].copy() for frame, (x, y) in zip(room, shifts, strict=True))
    write_clip(Path("new/shaky.mp4"), crops)
    ranked = sorted(run(features)[1]["events"], key=lambda event: -event["score"])
    assert set(list(dict.fromkeys(event["file"] for event in ranked))[:3]) == {street.name for street in streets}


def test_the_alarm_rate_does_not_change_how_a_bag_is_described(features):
    frames = footage(1, 25)
    for frame in frames[30:]:
        frame[54:68, 40:56] = np.random.default_rng(3).integers(0, 40, (14, 16, 3))
    write(Path("normal/walk.mp4"), footage(1, 20))
    write(Path("new/bag.mp4"), frames)

    told = set()
    for rate in (1, 30):
        _, found = run(features, "--normal", "normal", "--config", FEATURES, f"models.unusual.false_alarms={rate}")
        (bag,) = (event for event in found["events"] if not event["alarm"])
        told.add(bag["description"])
    (description,) = told
    assert re.fullmatch(r"stationary object: stays for 2\d s; never seen in .*", description)


def test_a_test_video_from_another_camera_counts_as_unscored(features):
    Path("lobby").mkdir()
    write(Path("lobby/train/walk.mp4"), footage(1, 20))
    write(Path("lobby/test/same.mp4"), footage(1, 5))
    write(Path("lobby/test/other.mp4"), footage(5, 3, seed=2))
    Path("lobby/labels").mkdir()
    Path("lobby/labels/all.csv").write_text("Video,Start frame,End frame\nother,10,20\n")

    status, output, errors = features("run", "lobby", "--cores", 1, "--config", FEATURES, "report=table")
    assert status == 0, errors
    for text in (output, Path("work/lobby/summary.txt").read_text(), features("runs", "--latex")[1]):
        assert "30 of 80 frames unscored" in text


def test_a_run_says_when_its_page_needs_the_folder_of_previews(features, monkeypatch):
    monkeypatch.setattr("features.report.page.MAX_PAGE_BYTES", 100_000)
    write(Path("normal/walk.mp4"), footage(1, 6))
    write(Path("new/runner.mp4"), footage(5, 4))
    output, _ = run(features, "--normal", "normal", "--config", FEATURES)
    assert "did not fit into report.html; if you send it, include the folder films/" in output

    page = Path("work/new/report.html").read_text()
    assert 'src="data:image/jpeg' in page and "This preview did not fit into the page" in page
