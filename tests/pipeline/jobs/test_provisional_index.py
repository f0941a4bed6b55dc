"""With an index from packets, a run decodes each video once and stores the same artifacts."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import features
from features.errors import NotStored
from features.pipeline.jobs.provisional_index import REPLAN_MARKER
from features.pipeline.state.receipts import failed_videos
from features.video.decoder import Decoder
from features.video.reading import make_index
from features.video.scan import ScanCache
from tests.support.lab import Lab, overwrite_packet, planned, write_video

pytestmark = pytest.mark.integration

SETTINGS: dict[str, Any] = {"features": {"motion": "dis"}, "models": []}


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "videos" / "a.mp4", frames=40)
    return Lab(tmp_path)


def assert_same_as_by_decoding(project: Lab) -> None:
    project.run(index="decode", store=project.folder / "reference", **SETTINGS)
    one, other = (features.open(project.folder / name).read("videos", "a", "motion") for name in ("store", "reference"))
    with one, other:
        assert one.key == other.key and np.array_equal(one["motion"][:], other["motion"][:])
    assert ScanCache(project.folder / "store" / "sources").index(project.videos / "a.mp4") == make_index(
        project.videos / "a.mp4"
    )


@pytest.mark.parametrize("segment_frames", [0, 12])
def test_the_index_job_does_not_decode(project: Lab, segment_frames: int) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.delattr(Decoder, "index")
        project.run(index="packets", segment_frames=segment_frames, **SETTINGS)
    assert planned(project.plan(**SETTINGS)) == {} and not list((project.folder / "work").rglob("*.crc16"))
    assert_same_as_by_decoding(project)


def test_damage_within_a_frame_is_found_in_the_same_run(project: Lab, caplog: pytest.LogCaptureFixture) -> None:
    overwrite_packet(project.videos / "a.mp4", 20, 2000)
    assert not failed_videos(project.run(index="packets", **SETTINGS).folder)
    assert "1 frame is damaged and was partly recovered" in caplog.text
    assert_same_as_by_decoding(project)


def test_lost_frames_commit_nothing_and_ask_for_another_run(project: Lab) -> None:
    overwrite_packet(project.videos / "a.mp4", 25, 0)
    write_video(project.videos / "b.mp4", seed=1)
    plan = project.run(index="packets", **SETTINGS)
    assert "missing" in failed_videos(plan.folder)["a"] and (plan.folder / REPLAN_MARKER).exists()
    assert "; run the same command again to compute its features" in failed_videos(plan.folder)["a"]
    with pytest.raises(NotStored):
        features.open(project.folder / "store").read("videos", "a", "motion")
    assert not failed_videos(project.run(index="packets", **SETTINGS).folder)
    assert_same_as_by_decoding(project)
