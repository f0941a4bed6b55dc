"""`features view` shows what was asked for, in a run that samples every second frame and has two kinds of model."""

from contextlib import chdir
from pathlib import Path

import cv2
import numpy as np
import pytest

import features as package
from features.report import view
from features.report.media import frame_number
from tests.support.commands import commands
from tests.support.lab import Lab, a_narrow_network

pytestmark = pytest.mark.integration

CONFIG = {
    "dataset": {"name": "plaza", "clips": 1, "frames": 40, "size": [160, 120]},
    "root": None,
    "features": {
        "frames": {"every": 2},
        "flow": "dis",
        "boxes": "motion",
        "poses": "import",
        "tracks": "bytetrack",
        "cubes": "lbrspr",
    },
    "models": [
        {"name": "lbrspr", "epochs": 1, "warmup": 0, "use_flow": False},
        {"name": "stgnf", "seg_len": 8, "epochs": 1},
    ],
}


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    lab = Lab(tmp_path_factory.mktemp("view"))
    with chdir(lab.folder), a_narrow_network():
        lab.run(**CONFIG)
    return lab.folder


@pytest.fixture
def show(project, monkeypatch, capsys):
    """A function that draws one kind of a test video to `out.png`, and returns the status and stderr."""
    monkeypatch.chdir(project)

    def run(kind, *words):
        status, _, errors = commands(capsys)("view", "plaza/test/1", "--kind", kind, "--out", "out.png", *words)
        return status, errors

    return run


def record_arguments(monkeypatch, module, name):
    calls = []
    function = getattr(module, name)
    monkeypatch.setattr(module, name, lambda *arguments: calls.append(arguments) or function(*arguments))
    return calls


def test_scores_come_from_the_first_pose_model(show):
    status, note = show("scores")
    assert status == 0 and "showing the model stgnf" in note
    default = Path("out.png").read_bytes()
    assert show("scores", "--model", "stgnf")[0] == 0 and Path("out.png").read_bytes() == default

    status, error = show("scores", "--model", "lbrspr")
    assert status == 2 and "no track IDs" in error
    assert "showing the model lbrspr" in show("alarms")[1]


@pytest.mark.parametrize("frames", ["15:19", "0:00.6-0:00.75"])
def test_cubes_are_those_of_the_selected_source_frames(show, monkeypatch, frames):
    sheets = record_arguments(monkeypatch, view, "contact_sheet")
    assert show("cubes", "--frames", frames, "--cubes", 1000)[0] == 0

    ((images, _, captions),) = sheets
    assert {caption.partition(",")[0] for caption in captions} == {"frame 16", "frame 18"}
    with package.open("store").read("plaza", "test/1", "cubes") as cubes:
        offsets = cubes.table("boxes").frame_offsets
        np.testing.assert_array_equal(images, cubes["cubes"][offsets[8] : offsets[10]])


def test_cubes_beyond_the_video_are_an_error(show):
    status, error = show("cubes", "--frames", "500:")
    assert status == 2 and "selects none of the 20 frames" in error


@pytest.mark.parametrize("kind", ["poses", "boxes", "flow", "scores", "overlay"])
def test_each_still_has_its_source_frame_number(show, monkeypatch, kind):
    labels = record_arguments(monkeypatch, frame_number, "draw_label")
    assert show(kind, "--frames", "10:15")[0] == 0
    assert [text for _, text, *_ in labels] == ["frame 10", "frame 12", "frame 14"]
    first = np.split(cv2.imread("out.png"), 3, axis=1)[0]

    assert show(kind, "--frames", "10:11")[0] == 0
    rows, columns = np.nonzero((cv2.imread("out.png") != first).any(axis=2))
    assert len(labels) == 3, "a single still is unmarked"
    assert rows.max() < 15 and columns.min() > first.shape[1] - 60
