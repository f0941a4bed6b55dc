"""Videos that FFmpeg plays but PyAV's defaults reject: tags that are not UTF-8, and newer frame side data."""

import io
from fractions import Fraction

import av
import numpy as np
import pytest
from PIL import Image, ImageOps

from features.store.store import Store
from features.utils.fixed_failures import is_fixed_failure
from features.video.live.stream import live_frames
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from features.video.scan import ScanCache

FRAME = np.kron(np.random.default_rng(0).integers(0, 255, (2, 3, 1)), np.ones((16, 16, 3))).astype(np.uint8)
OLD_FAILURES = [
    "a.avi: cannot be decoded (ValueError: 31 is not a valid Type)",
    "a.mov: cannot be decoded (ValueError: 29 is not a valid Type)",
    "a.avi: not a video that can be read ('utf-8' codec can't decode byte 0xe9 in position 4: invalid continuation "
    "byte); replace or remove it",
]


@pytest.fixture(autouse=True)
def _do_not_wait_for_files_to_grow(monkeypatch):
    monkeypatch.setattr("features.video.live.stream.WAIT_SECONDS", 0.3)


def write_tagged(path):
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mpeg4", 25)
        stream.width, stream.height = 48, 32
        container.metadata["title"] = stream.metadata["handler_name"] = "Entr_e"
        for _ in range(3):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(FRAME, format="rgb24")))
        container.mux(stream.encode())
    assert b"Entr_e" in path.read_bytes()
    path.write_bytes(path.read_bytes().replace(b"Entr_e", "Entrée".encode("latin-1")))
    return path


@pytest.mark.parametrize("suffix", ["avi", "mp4", "mkv"])
def test_tags_in_a_windows_code_page(tmp_path, suffix):
    path = write_tagged(tmp_path / f"a.{suffix}")
    assert make_index(path).frames == 3
    assert next(live_frames(str(path), Sampling())).size == (32, 48)


@pytest.mark.parametrize("orientation", range(1, 9))
def test_frames_with_exif_are_read_upright(tmp_path, orientation):
    exif, image, path = Image.Exif(), io.BytesIO(), tmp_path / "a.avi"
    exif[0x010F], exif[0x0112] = "Camera maker", orientation
    Image.fromarray(FRAME).save(image, "JPEG", exif=exif, quality=95)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("mjpeg", 25)
        stream.width, stream.height, stream.pix_fmt = 48, 32, "yuvj420p"
        for number in range(3):
            packet = av.Packet(image.getvalue())
            packet.stream, packet.pts, packet.dts, packet.time_base = stream, number, number, Fraction(1, 25)
            container.mux(packet)
    upright = np.asarray(ImageOps.exif_transpose(Image.open(image)), float)
    (frames,) = read_blocks(path, make_index(path), Sampling(), 8)
    assert frames.shape == (3, *upright.shape) and np.abs(frames - upright).max() < 5
    assert next(live_frames(str(path), Sampling())).size == upright.shape[:2]


@pytest.mark.parametrize("reason", OLD_FAILURES)
def test_videos_rejected_by_earlier_versions_are_read_again(tmp_path, reason):
    path, scans = write_tagged(tmp_path / "a.avi"), ScanCache(tmp_path / "sources")
    scans.add_problem(path, reason)
    result = scans.lookup([path])
    assert not result.known[0] and result.problems == [""] and scans.problem(path) == ""
    scans.make_index(path)
    assert scans.lookup([path]).frames.tolist() == [3]


@pytest.mark.parametrize("reason", OLD_FAILURES)
def test_features_that_failed_in_earlier_versions_are_tried_again(tmp_path, reason):
    store, key = Store(tmp_path / "store", create=True), "a" * 64
    store.fail("flow", key, reason, name="a")
    assert store.failure("flow", key) is None and store.failures("flow", [key]) == {}
    store.forget_failure("flow", key)
    assert not list(store.path.glob("failed/*/*.json"))


def test_other_failures_are_kept():
    assert not is_fixed_failure("a.avi: not a video that can be read (Invalid data found); replace or remove it")
