"""`bench.tracked_people`, on a drawn scene whose people, false detections and distractors are known."""

import ast
import re
import shlex
import sys
from pathlib import Path

import numpy as np
import pytest
import yaml
from PIL import Image

from bench import tracked_people
from tests.extract.poses.nets import heatmap_net
from tests.support.paths import PROJECT

FRAMES, FPS = 9, 20
# Left, top, width and height in the first frame, from 0. All are even, so that they survive halving the frame.
PERSON, REFLECTION, BIN, FAINT = (20, 40, 40, 80), (100, 40, 40, 80), (180, 40, 40, 80), (260, 40, 20, 40)
HIDDEN, BEHIND_IT = (20, 140, 40, 80), (100, 140, 40, 80)
DRAWN = [PERSON, REFLECTION, BIN, FAINT]
# Each box with its flag and class.
ANNOTATED = [(PERSON, 1, 1), (HIDDEN, 1, 1), (BEHIND_IT, 1, 1), (REFLECTION, 0, 12)]
STEP = 2  # pixels to the right per frame

# A small rectangle is confident enough for a pose, but not for a track.
DETECTOR = """
import cv2
import numpy as np


def detect(frames):
    stats = [cv2.connectedComponentsWithStats(np.uint8(frame[..., 0] > 127))[2][1:] for frame in frames]
    boxes = [[[x, y, x + w, y + h, 0.9 if h > 30 else 0.35, 0] for x, y, w, h, _ in rows] for rows in stats]
    return [np.reshape(rows, (-1, 6)) for rows in boxes]
"""
FEATURES = {
    "frames": {"max_side": 160},
    "boxes": "rectangles.py:detect",
    "poses": "net.onnx",
    "tracks": "bytetrack",
    "clips": "i3d",  # has no weights here, so it must not be computed
}


def write_sequence(folder: Path) -> None:
    (folder / "img1").mkdir(parents=True)
    (folder / "gt").mkdir()
    (folder / "seqinfo.ini").write_text(f"[Sequence]\nframeRate={FPS}\nseqLength={FRAMES}\n")
    rows = []
    for frame in range(FRAMES):
        image = np.zeros((240, 320), np.uint8)
        for left, top, width, height in DRAWN:
            image[top : top + height, left + STEP * frame :][:, :width] = 255
        Image.fromarray(image).save(folder / "img1" / f"{frame + 1:06}.jpg")
        for number, ((left, top, width, height), flag, label) in enumerate(ANNOTATED, 1):
            rows.append([frame + 1, number, left + STEP * frame + 1, top + 1, width, height, flag, label, 1])
    np.savetxt(folder / "gt/gt.txt", rows, "%d", ",")


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A folder with the scene in `data`, and a user's config for it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(tracked_people, "NAMES", ["scene"])
    write_sequence(tmp_path / "data/scene")
    heatmap_net(tmp_path / "net.onnx")
    Path("rectangles.py").write_text(DETECTOR)
    Path("my.yaml").write_text(yaml.safe_dump({"features": FEATURES, "weights": ".", "models": ["arnet"]}))
    return tmp_path


def run(monkeypatch: pytest.MonkeyPatch, arguments: str) -> None:
    monkeypatch.setattr(sys, "argv", ["tracked_people", "data", *shlex.split(arguments)])
    tracked_people.main()


@pytest.mark.integration
@pytest.mark.parametrize(("max_fps", "frames"), [(FPS, range(1, 10)), (10, range(1, 10, 2))])
def test_tracks_and_truth_have_the_same_frames_and_pixels(project: Path, max_fps: int, frames: range) -> None:
    video = tracked_people.link_video(project / "data/scene", project / "scene")
    keys = tracked_people.limit_rate(tracked_people.read_keys("my.yaml", []), video.fps, max_fps)
    rows, truth, poses = tracked_people.track(video, keys)

    person = truth.rows[truth.rows[:, 1] == 1]
    assert person[:, 0].tolist() == list(frames)
    np.testing.assert_array_equal(rows[rows[:, 2] < REFLECTION[0]][:, [0, 2, 3, 4, 5]], person[:, [0, 2, 3, 4, 5]])
    assert (len(rows), poses) == (3 * len(frames), 4 * len(frames))


@pytest.mark.integration
def test_a_users_config_is_counted_but_not_saved(project: Path, monkeypatch: pytest.MonkeyPatch, capsys) -> None:
    pytest.importorskip("trackeval", reason="TrackEval is not installed")
    monkeypatch.setattr(tracked_people, "save", pytest.fail)
    run(monkeypatch, "--config-file my.yaml --config tracks.two_way=true")

    rows = map(ast.literal_eval, capsys.readouterr().out.splitlines())
    for row, frames in zip(rows, (9, 5), strict=True):
        # One of three people is tracked. The bin is false, and neither the reflection nor the faint box counts.
        assert (row["people"], row["false"], row["idf1"], row["switches"]) == (33.3, 50, 40, 0)
        assert row["hota"] == row["hota_by_video"]["scene"] == 50  # the root of 1 / 4, since the IDs are right
        assert (row["annotated_boxes"], row["poses"]) == (3 * frames, 4 * frames)
    assert not Path("store").exists()


@pytest.mark.parametrize(
    ("frames", "source_fps", "expected"),
    [
        ("{}", 25, 10),
        ("{}", 7, 7),
        ("{every: 2}", 30, 10),
        ("{every: 5}", 30, 6),
        ("{fps: 15}", 7, 7),
        ("jpeg", 30, 10),
    ],
)
def test_the_low_rate_repeats_no_frame(project: Path, frames: str, source_fps: int, expected: int) -> None:
    keys = tracked_people.read_keys("my.yaml", [f"frames={frames}"])
    _, stages = tracked_people.resolve_tracks(tracked_people.limit_rate(keys, source_fps, 10))
    assert stages.sampling.nominal_rate(source_fps) == expected


def test_world_coordinates_are_not_read_as_classes(tmp_path: Path) -> None:
    (tmp_path / "gt.txt").write_text("1,9,499,158,31,75,1,7.0,-7.3,0\n1,3,258,219,32,88,0,-1,-1,-1\n")
    assert tracked_people.read_annotations(tmp_path / "gt.txt")[:, 6:].tolist() == [[1, 1, 1], [0, 1, 1]]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--config tracks=ocsort", "--config needs a config"),
        ("--config-file absent.yaml", "no config file at"),
        ("--config-file my.yaml --config tracks=null", "must have one variant of 'tracks'"),
        ("--config-file my.yaml --config tracks=[bytetrack,ocsort]", "must have one variant of 'tracks'"),
        ("--config-file my.yaml --config tracks.of=boxes", "this benchmark counts poses"),
        ("--config-file my.yaml --config tracks.two_ways=true", "two_ways"),
    ],
)
def test_a_bad_config_gives_one_line(
    project: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, message: str
) -> None:
    monkeypatch.setattr(tracked_people, "require_evaluator", str)
    with pytest.raises(SystemExit, match=message) as error:
        run(monkeypatch, arguments)
    assert "\n" not in error.value.code


def test_a_missing_image_is_named(project: Path) -> None:
    (project / "data/scene/img1/000009.jpg").unlink()
    with pytest.raises(SystemExit, match=r"missing benchmark data: .*000009\.jpg"):
        tracked_people.link_video(project / "data/scene", project / "scene")


def test_the_page_on_tracks_gives_the_measured_tracker() -> None:
    page = (PROJECT / "docs/features/tracks.md").read_text(encoding="utf-8")
    assert re.search(r"--config-file chain --config (.*)", page)[1].split() == tracked_people.TRACKER
