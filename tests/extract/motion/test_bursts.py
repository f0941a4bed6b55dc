"""A video whose frames are stamped in bursts has no speeds."""

import shlex
import shutil
import subprocess

import numpy as np
import pytest

import features
from features.errors import SourceError
from features.pipeline.planning.run_loader import open_run
from features.video.reading import make_index
from tests.support.lab import Lab
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration


def motion(path):
    return features.compute(path, motion="dis", store=path.parent / "store")["motion"]


def test_bursts_are_rejected_with_a_command(tmp_path):
    write_video(tmp_path / "a b.mkv", 21, stamps=[number // 5 * 200 + number % 5 for number in range(21)])
    with pytest.raises(SourceError, match="stamped in bursts") as caught:
        motion(tmp_path / "a b.mkv")

    if shutil.which("ffmpeg"):
        command = shlex.split(str(caught.value).rpartition("rate: ")[2])
        subprocess.run(command, check=True, capture_output=True, stdin=subprocess.DEVNULL)
        np.testing.assert_allclose(np.diff(make_index(tmp_path / "a b-even.mkv").times), 0.04, atol=0.001)


@pytest.mark.parametrize(
    "stamps",
    [range(0, 40, 2), [*range(0, 400, 40), *range(600, 606), *range(640, 800, 40)]],
    ids=["500 fps", "one stall"],
)
def test_other_close_frames_are_accepted(tmp_path, stamps):
    write_video(tmp_path / "a.mkv", 20, stamps=stamps)
    assert len(motion(tmp_path / "a.mkv")["motion"]) == 20


def test_motion_that_an_earlier_release_stored_is_not_reused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    config = {"features": {"motion": "dis"}, "models": [], "report": "table"}
    lab.videos.mkdir(exist_ok=True)
    write_video(lab.videos / "bursts.mkv", 21, stamps=[number // 5 * 200 + number % 5 for number in range(21)])
    write_video(lab.videos / "uneven.mkv", 20, stamps=[number * 40 + number % 3 * 9 for number in range(20)])
    with monkeypatch.context() as released:
        released.setattr("features.extract.motion.bursts.has_bursts", lambda _: False)
        lab.run(**config)
        assert open_run(lab.config(**config)).present["motion"].all()

    assert open_run(lab.config(**config)).present["motion"].tolist() == [False, True]
    lab.run(**config)
    (failure,) = open_run(lab.config(**config)).failed["motion"].values()
    assert "stamped in bursts" in failure.reason
    with pytest.raises(SourceError, match="stamped in bursts"):
        features.compute(lab.videos / "bursts.mkv", motion="dis", store=lab.config(**config).store)
