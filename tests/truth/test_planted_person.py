"""Of three people, one shakes for a second. `run`, `score`, `view` and `watch` name that one, with STG-NF."""

import json
from contextlib import chdir
from pathlib import Path

import av
import numpy as np
import pytest

from features.cli import main
from features.extract.poses.rtmo import Rtmo
from features.pipeline.commands import launcher
from features.report.media.predictions import VideoPredictions
from features.video.live import stream
from tests.extract.poses.nets import rtmo_net
from tests.support.in_process import in_this_process
from tests.support.skeletons import skeletons

pytestmark = pytest.mark.integration

WIDTH, HEIGHT, FRAMES = 160, 120, 100
LANES = (20, 60, 100)  # the row of each person's hips
PLANTED, SHAKING = 1, range(40, 65)
WINDOW = 8
AFFECTED = range(SHAKING.start - WINDOW, SHAKING.stop + WINDOW)
CONFIG = {
    "root": "videos",
    "features": {"poses": {"backend": "rtmo", "weights": "unused.onnx"}, "tracks": "bytetrack"},
    "models": [{"name": "stgnf", "epochs": 2, "K": 1, "seg_len": WINDOW}],
}


def write_video(path, start, shakes):
    """Write one bright dot per person. All walk to the right."""
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    with av.open(path, "w") as container:
        video = container.add_stream("libx264", 25, {"qp": "4"}, width=WIDTH, height=HEIGHT)
        for frame in range(FRAMES):
            image = np.zeros((HEIGHT, WIDTH, 3), np.uint8)
            for person, y in enumerate(LANES):
                x = start + frame + (4 * (frame % 2) if shakes and person == PLANTED and frame in SHAKING else 0)
                image[y - 1 : y + 1, x - 1 : x + 1] = 255
            container.mux(video.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
        container.mux(video.encode())


def poses_at_dots(self, frames):
    hips = [np.array([frame[y, :, 0].argmax() + 1j * y for y in LANES]) for frame in frames]
    boxes = [
        np.column_stack([each.real - 10, each.imag - 15, each.real + 10, each.imag + 15, [1] * 3]) for each in hips
    ]
    return [(box, skeletons(each, heights=30)) for box, each in zip(boxes, hips, strict=True)]


@pytest.fixture(scope="module", autouse=True)
def _trained(tmp_path_factory):
    with chdir(tmp_path_factory.mktemp("planted")), pytest.MonkeyPatch.context() as patch:
        patch.setattr(launcher, "run_workflow", in_this_process)
        patch.setattr(Rtmo, "persons", poses_at_dots)
        patch.setattr(stream, "WAIT_SECONDS", 1.0)
        Path("weights").mkdir()
        rtmo_net(Path("weights/unused.onnx"), size=(HEIGHT, WIDTH))
        Path("config.yaml").write_text(json.dumps(CONFIG))
        write_video("videos/train/calm.mp4", 15, shakes=False)
        write_video("videos/test/shaking.mp4", 20, shakes=True)
        write_video("new.mp4", 25, shakes=True)
        assert main(["run", "--cores", "1"]) == 0
        yield


def lane_of(box):
    return int(np.abs(np.subtract(LANES, (box[1] + box[3]) / 2)).argmin())


def assert_top_event_names_the_planted_person(file):
    event = max(json.loads(file.read_text())["events"], key=lambda event: event["score"])
    assert event["box_frame"] in AFFECTED and lane_of(event["box"]) == PLANTED


def test_run():
    assert_top_event_names_the_planted_person(Path("work/events.json"))


def test_score():
    assert main(["score", "new.mp4", "--cores", "1"]) == 0
    assert_top_event_names_the_planted_person(Path("work/new.mp4/events.json"))


def test_view(monkeypatch):
    drawn, things = {}, VideoPredictions.things

    def record(self, frame):
        drawn[frame] = list(things(self, frame))
        return drawn[frame]

    monkeypatch.setattr(VideoPredictions, "things", record)
    assert main(["view", "shaking.mp4", "--out", "view.mp4"]) == 0
    for frame in SHAKING[WINDOW:-WINDOW]:
        assert [lane_of(person.box) for person in drawn[frame]] == [0, 1, 2]
        assert drawn[frame][PLANTED].unusual
        assert max(drawn[frame], key=lambda person: person.score) is drawn[frame][PLANTED]


def test_watch(capsys):
    assert main(["watch", "new.mp4", "--model", "config.yaml"]) == 0
    alarms = [json.loads(line) for line in capsys.readouterr().out.splitlines()]
    alarm = max(alarms, key=lambda alarm: alarm["score"])
    assert round(25 * alarm["peak"]) in AFFECTED and lane_of(alarm["box"]) == PLANTED
