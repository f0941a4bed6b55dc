"""Top-down poses read only the frames with people, and equal those from reading every frame."""

import random
from dataclasses import replace
from types import SimpleNamespace

import numpy as np
import pytest

import features
from features.datasets.base import Video
from features.extract.cuts import Segment
from features.extract.feature import VideoInput
from features.extract.poses.backend import pose_rows
from features.extract.poses.top_down import ORIGINS, estimate_in_boxes
from features.store.arrays.table import Table
from features.video import confirmation, reading
from features.video.sampling import Sampling
from tests.support.seekable_videos import VIDEOS, damage

pytestmark = pytest.mark.integration

RECIPE = SimpleNamespace(boxes=None, origins=("imported",), min_score=0.5)
BOX = np.float32([1, 1, 9, 9, 1, 0, ORIGINS["imported"]])


def open_video(path):
    return VideoInput(Video("a", path, "test"), reading.make_index(path), Sampling(), {}, None)


@pytest.fixture
def video(tmp_path):
    return open_video(VIDEOS["h264.mp4"](tmp_path / "a.mp4"))


@pytest.fixture
def requests(monkeypatch):
    sent = []
    blocks = reading._blocks
    monkeypatch.setattr(reading, "_blocks", lambda *arguments: sent.append(arguments[2]) or blocks(*arguments))
    return sent


def network(frames, boxes):
    """Return keypoints that depend on every pixel of their frame, and on the size of the batch."""
    crops = sum(map(len, boxes))
    return [np.full((len(rows), 17, 3), [frame.sum(), crops, 1.0]) for frame, rows in zip(frames, boxes, strict=True)]


def poses(video, counts):
    table = Table(np.tile(BOX, (counts.sum(), 1)), (), np.cumsum([0, *counts]))
    video = replace(video, upstream={"boxes": SimpleNamespace(table=lambda name: table)})
    return [rows.tobytes() for rows, _ in estimate_in_boxes(RECIPE, video, 1, network)]


def assert_same_as_from_every_frame(video):
    blocks = list(video.blocks(16))
    rng = np.random.default_rng(video.frames)
    for fraction in (0.08, 0.6, 1):
        counts = rng.integers(1, 4, video.frames) * (rng.random(video.frames) < fraction)
        expected = []
        for number, block in enumerate(blocks):
            boxes = [np.tile(BOX[:5], (count, 1)) for count in counts[16 * number :][:16]]
            expected += [rows.tobytes() for rows in map(pose_rows, boxes, network(block, boxes), strict=False)]
        assert poses(video, counts) == expected


@pytest.mark.parametrize("name", ["open_gop.ts", "variable_rate.mkv", "cut_start.ts", "mpeg4.avi", "raw.h264"])
def test_containers(tmp_path, name):
    assert_same_as_from_every_frame(open_video(VIDEOS[name](tmp_path / name)))


@pytest.mark.parametrize("seed", range(3))
def test_damaged_videos(tmp_path, seed):
    path = VIDEOS["h264.ts"](tmp_path / "a.ts")
    path.write_bytes(damage(path.read_bytes(), random.Random(seed)))
    assert_same_as_from_every_frame(open_video(path))


@pytest.mark.parametrize("reader", ["pyav", "decord"])
@pytest.mark.parametrize("changes", [{}, {"segment": Segment(16, 48, (), 48)}, {"sampling": Sampling("fps", fps=60)}])
def test_segments_sampling_and_readers(video, reader, changes):
    pytest.importorskip("decord" if reader == "decord" else "av")
    assert_same_as_from_every_frame(replace(video, reader=reader, **changes))


@pytest.mark.parametrize("codec", ["jpeg", "lossless"])
def test_stored_frames(video, tmp_path, codec):
    with features.compute(video.path, frames=codec, store=tmp_path / "store")["frames"] as stored:
        assert_same_as_from_every_frame(replace(video, stored=stored))


def test_only_the_frames_from_a_keyframe_to_a_person_are_decoded(video, requests):
    counts = np.zeros(video.frames, int)
    assert poses(video, counts) == [b""] * video.frames and not requests
    counts[33] = 1
    poses(video, counts)
    ((keyframe, _, checksums),) = requests[0]["seek"]["spans"]
    assert keyframe.frame == 30 and checksums == video.index.seek.checksums_of(30, 34).hex()


@pytest.mark.parametrize("people", [0, 1])
def test_a_provisional_index_is_confirmed_in_one_pass(video, tmp_path, requests, people):
    index = confirmation.make_provisional_index(video.path, tmp_path / "checksums")
    poses(replace(video, index=index), people * (np.arange(video.frames) == 20))
    assert confirmation.confirm_index(video.path, index).seek.checksums == video.index.seek.checksums
    assert len(requests) == 1
