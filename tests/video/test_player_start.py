"""The time at which a player shows a video's first frame, in the index and in the scan cache."""

import json
from dataclasses import replace

import av
import numpy as np
import pytest
from PIL import Image

from features.errors import SourceError
from features.video import scan
from features.video.confirmation import make_provisional_index
from features.video.index import PlayerStart, VideoIndex
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from features.video.scan import ScanCache
from tests.support.late_videos import DELAY, FRAMES, write_recording

CONTAINERS = ("mp4", "mov", "mkv", "ts", "flv", "nut")


@pytest.mark.parametrize("start", ["sound", "packets"])
@pytest.mark.parametrize("suffix", CONTAINERS)
def test_a_recording_that_starts_between_keyframes_is_late(tmp_path, suffix, start):
    index = make_index(write_recording(tmp_path / f"a.{suffix}", start))
    assert (index.frames, index.seconds[0], index.start) == (FRAMES, 0, PlayerStart(DELAY))
    np.testing.assert_allclose(index.player_seconds, DELAY + np.arange(FRAMES) / 10)


@pytest.mark.parametrize("suffix", ["avi", "asf"])
def test_a_container_without_presentation_times(tmp_path, suffix):
    assert make_index(write_recording(tmp_path / f"a.{suffix}", "packets")).delay == DELAY


@pytest.mark.parametrize("fps", [2, 25])
@pytest.mark.parametrize("suffix", [*CONTAINERS, "avi"])
def test_b_frames_are_not_a_delay(tmp_path, suffix, fps):
    path = write_recording(tmp_path / f"a.{suffix}", "keyframe", b_frames=3, fps=fps)
    assert make_index(path).start == PlayerStart()


@pytest.mark.parametrize(("suffix", "offset"), [("ts", 0), ("flv", 0), ("mp4", 100), ("mkv", 100)])
@pytest.mark.parametrize(("start", "delay"), [("keyframe", 0), ("sound", DELAY)])
def test_times_count_from_the_earliest_stream(tmp_path, suffix, offset, start, delay):
    assert make_index(write_recording(tmp_path / f"a.{suffix}", start, offset=100)).start == (delay, offset)


def test_an_index_from_packets_has_the_delay(tmp_path):
    index = make_provisional_index(write_recording(tmp_path / "a.mp4"), tmp_path)
    assert VideoIndex.from_json(index.to_json()).delay == DELAY


def test_the_start_of_an_earlier_index_is_measured_once(tmp_path, monkeypatch):
    path = write_recording(tmp_path / "a.mp4")
    earlier = replace(make_index(path), start=None)
    for number in range(6):  # the lines of copies, or from before the file was moved
        (copy := tmp_path / f"{number}.mp4").write_bytes(path.read_bytes())
        ScanCache(tmp_path / "sources").add(copy, earlier)
    ScanCache(tmp_path / "sources").add(path, earlier)
    assert ScanCache(tmp_path / "sources").with_start(path, earlier).delay == DELAY
    monkeypatch.delattr(scan, "read_start")
    assert ScanCache(tmp_path / "sources").with_start(path, earlier).delay == DELAY
    assert ScanCache(tmp_path / "sources").index_by_digest(earlier.digest).delay == DELAY


@pytest.mark.parametrize("start", [3, "ab", [1], [-1, 0], [1e300, 0], [None, None], [float("nan"), 0]])
def test_an_invalid_start_in_the_cache_is_unknown(tmp_path, start):
    ScanCache(tmp_path / "sources").make_index(path := write_recording(tmp_path / "a.mp4"))
    (log,) = (tmp_path / "sources").glob("*.jsonl")
    line = json.loads(log.read_text())
    assert "start" not in line["index"], "earlier releases reject unknown fields there"
    log.write_text(json.dumps(line | {"start": start}) + "\n")
    assert ScanCache(tmp_path / "sources").index(path).start is None


@pytest.mark.parametrize(("name", "form"), [("a.mjpg", "mjpeg"), ("a.MJPEG", "mjpeg"), ("a.mjpg", "mpjpeg")])
def test_raw_mjpeg_is_a_video_only_under_its_own_suffixes(tmp_path, name, form):
    with av.open(str(path := tmp_path / name), "w", format=form) as file:
        stream = file.add_stream("mjpeg", rate=25)
        stream.width, stream.height, stream.pix_fmt = 320, 240, "yuvj420p"
        for number in range(5):
            image = np.random.default_rng(0).integers(0, 41, (240, 320, 3), np.uint8) + np.uint8(40 * number)
            file.mux(stream.encode(av.VideoFrame.from_ndarray(image, "rgb24")))
    ScanCache(tmp_path / "sources").add_problem(path, f"{path}: not a video that can be read (unsupported format)")
    assert not ScanCache(tmp_path / "sources").lookup([path]).known[0], "an earlier release's verdict does not hold"
    (frames,) = read_blocks(path, make_index(path), Sampling(), rows=8)
    np.testing.assert_allclose(frames.mean(axis=(1, 2, 3)), 20 + 40 * np.arange(5), atol=3)
    Image.fromarray(image).save(tmp_path / "photo.mp4", "JPEG")
    with pytest.raises(SourceError, match="not a video"):
        make_index(tmp_path / "photo.mp4")
