"""A video is recognised by its first bytes, regardless of the file name."""

from pathlib import Path

import av
import numpy as np
import pytest

from features.datasets.discovery.file_types import has_video_signature, is_video_signature
from tests.video.numbered import numbered

# Each format listed in docs/features/frames.md, with a codec that it supports.
FORMATS = {
    **{"mp4": "mpeg4", "mov": "mpeg4", "matroska": "mpeg4", "webm": "libvpx", "avi": "mpeg4", "asf": "mpeg4"},
    **{"mpeg": "mpeg2video", "vob": "mpeg2video", "mpegts": "mpeg2video", "mxf": "mpeg2video", "flv": "flv"},
    **{"ogg": "libvpx", "nut": "mpeg4", "ivf": "libvpx", "yuv4mpegpipe": "rawvideo"},
    **{"h264": "libx264", "hevc": "libx265", "mpeg2video": "mpeg2video", "m4v": "mpeg4"},
}


def write_format(path: Path, form: str, codec: str) -> Path:
    """Write a video of a few frames in this format."""
    with av.open(str(path), "w", format=form) as file:
        stream = file.add_stream(codec, rate=25)
        stream.width, stream.height, stream.pix_fmt = 320, 96, "yuv420p"
        for number in range(4):
            file.mux(stream.encode(av.VideoFrame.from_ndarray(np.ascontiguousarray(numbered(number)), "rgb24")))
        file.mux(stream.encode())
    return path


@pytest.mark.parametrize("form, codec", FORMATS.items())
def test_each_format_is_recognised(tmp_path: Path, form: str, codec: str) -> None:
    assert has_video_signature(write_format(tmp_path / "camera", form, codec))


def test_stream_that_starts_mid_packet_is_recognised(tmp_path: Path) -> None:
    data = write_format(tmp_path / "whole", "mpegts", "mpeg2video").read_bytes()
    assert is_video_signature(data[100:4196])


@pytest.mark.parametrize("head", [
    b"", b"G" * 4096, b"The free encyclopedia", b"RIFF\0\0\0\0WAVE", b"OggS" + b"\0" * 24 + b"\x01vorbis",
    b"\0\0\0\x1cftypM4A ", b"\0\0\0\x1cftypheic", b"\0\0\x01\0\x01\0\x10\x10", b"\xff\xd8\xff\xe0", b"\x89PNG\r\n",
    b"PK\x03\x04", b"\x93NUMPY", b"\x7fELF",
], ids=repr)  # fmt: skip
def test_other_files_are_not_recognised(head: bytes) -> None:
    assert not is_video_signature(head)


def test_unreadable_file_is_not_a_video(tmp_path: Path) -> None:
    assert not has_video_signature(tmp_path / "missing")
