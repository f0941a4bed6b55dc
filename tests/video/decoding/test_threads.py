"""Multi-threaded decoding gives the same pixels as single-threaded decoding, even for damaged files."""

import random
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.errors import FeaturesError
from features.video.decoding.decoding import DecodingPass, open_video
from features.video.decoding.probe import probe_source
from features.video.decoding.readers import read_pyav, resize_frame
from tests.video.numbered import write_video

pytestmark = pytest.mark.integration

FORMATS = {
    "x.mp4": ("libx264", 2),
    "x.mkv": ("libx264", 0),
    "x.ts": ("libx264", 2),
    "x.avi": ("mpeg4", 0),
    "x.webm": ("libvpx-vp9", 0),
    "h265.mp4": ("libx265", 0),
}


def decode_result(path: Path, threads: int) -> Any:
    """Return a video's index and pixels, or the error message if decoding fails."""
    try:
        index = probe_source(path, lambda: None)
        numbers = range(0, index.frames, 2)
        frames = read_pyav(path, numbers, index.frames, not index.problem, lambda: None, threads)
        return index, [frame.tobytes() for frame in frames]
    except FeaturesError as error:
        return str(error)


@pytest.fixture
def harm() -> random.Random:
    return random.Random(5)


@pytest.mark.parametrize("name", FORMATS)
def test_thread_count_does_not_change_the_result(tmp_path: Path, name: str, harm: random.Random) -> None:
    codec, bframes = FORMATS[name]
    path = write_video(tmp_path / name, 60, codec, bframes=bframes)
    whole = path.read_bytes()
    damaged = [bytearray(whole) for _ in range(8)]
    for content in damaged[:4]:
        offset = harm.randrange(len(content) // 4, len(content) - 50)
        content[offset : offset + 50] = bytes(50)
    for content in damaged[4:7]:
        content[harm.randrange(len(content) // 4, len(content))] ^= 16
    del damaged[7][len(whole) * 2 // 3 :]
    for content in (whole, *damaged):
        path.write_bytes(content)
        assert decode_result(path, 4) == decode_result(path, 1)


@pytest.mark.parametrize("name", ["x.mp4", "x.mkv", "x.webm"])
def test_intact_video_needs_no_decoding_restart(tmp_path: Path, name: str) -> None:
    codec, bframes = FORMATS[name]
    path = write_video(tmp_path / name, 60, codec, bframes=bframes)
    with open_video(path, 4) as (container, stream):
        decoding = DecodingPass(path, container, stream)
        assert stream.codec_context.thread_count == 4
        assert sum(1 for _ in decoding.frames()) == 60 and not decoding.anew


@pytest.mark.parametrize("size", [(480, 856), (1080, 1920), (100, 101), (60, 90)])
def test_quick_resize_is_close_to_exact_resize(size: tuple[int, int]) -> None:
    rows, columns = np.mgrid[: size[0], : size[1]] / max(size)
    frame = np.uint8(127 + 120 * np.sin(9 * np.stack([rows, columns, rows + columns], axis=2)))
    exact, quick = (resize_frame(frame, 72, 96, quick).astype(int) for quick in (False, True))
    assert exact.shape == quick.shape and abs(exact - quick).max() < 12
