"""`reader: decord` returns PyAV's pixels for every frame, and the log names the decoder that was used."""

import logging
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path

import av
import numpy as np
import pytest

from features.errors import PackageMissing
from features.video import reading
from features.video.decoder import Decoder, DecoderLimits
from features.video.reading import make_index, read_blocks, require_reader
from features.video.sampling import Sampling
from tests.video.numbered import copy_stream, cut_bytes, numbered, numbers_of, write_video

pytestmark = pytest.mark.integration

needs_decord = pytest.mark.skipif(not find_spec("decord"), reason="decord has wheels for Linux on x86-64 only")
Log = pytest.LogCaptureFixture


def compare_readers(video: Path, caplog: Log, sampling: Sampling | None = None) -> str:
    """Assert that both readers return the same blocks, and return the single log line."""
    caplog.set_level(logging.INFO, "features")
    caplog.clear()
    index, sampling = make_index(video), sampling or Sampling()
    both = (read_blocks(video, index, sampling, 8, reader=reader) for reader in ("pyav", "decord"))
    for expected, block in zip(*map(list, both), strict=True):
        np.testing.assert_array_equal(block, expected)
    (line,) = caplog.messages
    assert line.startswith(f"{video}: ") and ("decoded by decord" in line or "PyAV reads the video instead" in line)
    return line


def write_tagged(path: Path, colorspace: int, color_range: int) -> Path:
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, width=320, height=96)
        stream.codec_context.colorspace, stream.codec_context.color_range = colorspace, color_range
        for number in range(10):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(numbered(number), "rgb24")))
        container.mux(stream.encode(None))
    return path


def flip_bytes(path: Path) -> Path:
    data = np.fromfile(path, np.uint8)
    data[len(data) // 2 :][:60] ^= 0xFF
    data.tofile(path)
    return path


ORDINARY = {
    "h264.mp4": lambda path: write_video(path, bframes=2),
    "h264.mkv": write_video,
    "mjpeg.avi": lambda path: write_video(path, codec="mjpeg", pixels="yuvj420p"),
    "bt709.mp4": lambda path: write_tagged(path, 1, 1),
    "rotated.mp4": lambda path: write_video(path, rotation=90),
}
DIFFICULT = {
    "h264.ts": lambda path: write_video(path, bframes=2),
    "mpeg2.mpg": lambda path: write_video(path, codec="mpeg2video", bframes=2),
    "open_gop.mp4": lambda path: write_video(path, bframes=3, options={"x264-params": "open-gop=1"}),
    "b_frames.avi": lambda path: write_video(path, bframes=2),
    "mpeg4.avi": lambda path: write_video(path, codec="mpeg4"),  # one value of the last frame differs by 1
    "wmv2.wmv": lambda path: write_video(path, codec="wmv2"),
    "edit_list.mp4": lambda path: copy_stream(write_video(path.with_stem("whole")), path, shift_seconds=-0.2),
    "bt2020_full_range.mp4": lambda path: write_tagged(path, 9, 2),
    "ten_bits.mp4": lambda path: write_video(path, pixels="yuv420p10le"),
    "damaged.mp4": lambda path: flip_bytes(write_video(path)),
    "cut.mkv": lambda path: cut_bytes(write_video(path.with_stem("whole")), path, 0.7),
}


@needs_decord
@pytest.mark.parametrize("name", ORDINARY)
def test_decord_decodes_ordinary_files(name: str, tmp_path: Path, caplog: Log) -> None:
    assert "decoded by decord" in compare_readers(ORDINARY[name](tmp_path / name), caplog)


@needs_decord
@pytest.mark.parametrize("sampling", [Sampling("every", 7), Sampling("fps", fps=40), Sampling(max_side=100)])
def test_decord_samples_the_same_frames(sampling: Sampling, tmp_path: Path, caplog: Log) -> None:
    assert "decoded by decord" in compare_readers(write_video(tmp_path / "a.mp4"), caplog, sampling)


@needs_decord
@pytest.mark.parametrize("name", DIFFICULT)
def test_difficult_files_have_the_same_pixels(name: str, tmp_path: Path, caplog: Log) -> None:
    compare_readers(DIFFICULT[name](tmp_path / name), caplog)


@needs_decord
@pytest.mark.slow
@pytest.mark.shared
def test_the_decoder_samples_have_the_same_pixels(shared: Path, caplog: Log) -> None:
    videos = [
        path for path in (shared / "data/neutral/decode").iterdir() if path.stem not in ("expected", "trunc_moovend")
    ]
    lines = {video.name: compare_readers(video, caplog) for video in videos}
    assert "decoded by decord" in lines["hevc.mp4"] and "differs from PyAV's" in lines["h264.ts"]


@needs_decord
def test_cached_checksums_skip_pyav_and_detect_a_wrong_frame(
    tmp_path: Path, caplog: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    video = write_video(tmp_path / "a.mp4")
    index = replace(make_index(video), reader="decord")  # as in old stores

    def read() -> list[int]:
        return numbers_of(read_blocks(video, index, Sampling(), 8, reader="decord", checksum_cache=tmp_path / "cache"))

    assert read() == list(range(30))
    monkeypatch.delattr(Decoder, "checksums")
    assert read() == list(range(30)) and "failed" not in caplog.text
    (file,) = (tmp_path / "cache").glob("*.crc32")
    (np.fromfile(file, "<u4") ^ (np.arange(30) == 21)).astype("<u4").tofile(file)
    assert read() == list(range(30))
    assert "decord failed (frame 21 differs from PyAV's); PyAV reads the video instead" in caplog.text


@needs_decord
@pytest.mark.parametrize(
    ("name", "silence", "reason"),
    [("segfault.mp4", 60, "SIGSEGV"), pytest.param("stall.mp4", 3, "no frame for 3 s", marks=pytest.mark.slow)],
)
def test_pyav_continues_after_a_crash(name: str, silence: float, reason: str, tmp_path: Path, caplog: Log) -> None:
    video, limits = write_video(tmp_path / name), DecoderLimits(silence, worker="tests.video.faulty")
    blocks = list(read_blocks(video, make_index(video), Sampling(), 8, reader="decord", limits=limits))
    assert numbers_of(blocks) == list(range(30)) and [len(block) for block in blocks] == [8, 8, 8, 6]
    assert reason in caplog.text


def test_missing_decord_gives_an_install_hint(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reading, "find_spec", lambda name: None)
    require_reader("pyav")
    with pytest.raises(PackageMissing, match=r"pip install decord .* or set reader: pyav"):
        require_reader("decord")
