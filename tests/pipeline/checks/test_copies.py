"""Identical files share their scores, so they are rejected where a name or folder must make a difference."""

import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from features.datasets.folder.dataset import Folder
from features.models.unusual.measurements import time_of_day
from tests.support.raw_streams import write_stream
from tests.support.typed_commands import typed as typed

pytestmark = pytest.mark.integration

RUN = "run v --cores 1 --config report=table"
NIGHT, NOON = "2026-12-24_03-30-00", "2026-12-24_15-00-00"
CODE = """
import numpy as np

class Named:
    reads = ("frames",)

    def score(self, video):
        return np.arange(video.frames) * float(len(video.id))
"""


def write_copies(*names):
    write_stream("v/train/2026-12-21_15-00-00.mp4", 10, (1,) * 60)
    original = write_stream("original.mp4", 10, (2,) * 30)
    Path("v/test").mkdir()
    for name in names:
        shutil.copy(original, f"v/test/{name}.mp4")


def one_line(output):
    return " ".join(output.split())


@pytest.fixture
def _short_day(monkeypatch):
    monkeypatch.setattr(time_of_day, "MIN_HOURS", 1)
    monkeypatch.setattr(time_of_day, "MIN_SECONDS_PER_HOUR", 1)


@pytest.mark.usefixtures("_short_day")
@pytest.mark.parametrize(("copy", "time"), [(NOON, "2026-12-24 15:00:00"), ("undated", "unknown")])
def test_copies_with_different_times_are_rejected_until_one_is_moved(typed, copy, time):
    write_copies(NIGHT, copy)
    for command in (RUN, "plan v", "score v/test"):
        output = one_line(typed(command, status=2))
        assert f"{copy} are identical files" in output and f"(2026-12-24 03:30:00 and {time})" in output

    Path(f"v/test/{copy}.mp4").unlink()
    typed(RUN)


@pytest.mark.usefixtures("_short_day")
def test_copies_with_one_time_and_copies_in_training_are_accepted(typed):
    write_copies(NIGHT, f"copy_{NIGHT}")
    for name in ("2026-12-21_16-00-00", "2026-12-21_17-00-00"):
        shutil.copy("original.mp4", f"v/train/{name}.mp4")
    typed(RUN)


def test_a_model_without_a_daily_profile_accepts_any_times(typed):
    write_copies(NIGHT, NOON)
    typed(RUN)
    typed("plan v")


def test_copies_from_different_cameras_are_rejected(typed, monkeypatch):
    def with_cameras(self):
        return [replace(video, camera="b" if video.id == "test/b" else "a") for video in videos(self)]

    videos = Folder.videos
    monkeypatch.setattr(Folder, "videos", with_cameras)
    write_copies("a", "b")
    assert "unusual uses their different cameras" in one_line(typed(RUN, status=2))


@pytest.mark.parametrize(("copy", "status"), [("b", 0), ("longer", 2)])
def test_names_matter_only_if_they_change_the_scores(typed, copy, status):
    write_copies("a", copy)
    Path("own.py").write_text(CODE)
    Path("c.yaml").write_text('{root: v, models: ["own.py:Named"], report: table}')
    for _ in range(2):  # the second run finds the scores stored
        output = one_line(typed("run --config-file c.yaml --cores 1", status=status))
        assert ("uses their different names" in output) == bool(status)
