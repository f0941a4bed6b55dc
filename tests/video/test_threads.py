"""Several threads decode a video into the same pixels as one, also if the file is damaged."""

import random
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from features.errors import FeaturesError
from features.video.decoding import DecodingPass, open_video
from features.video.probe import probe_source
from features.video.readers import read_pyav, resize_frame
from tests.video.numbered import write_video

FORMS = {
    "x.mp4": ("libx264", 2),
    "x.mkv": ("libx264", 0),
    "x.ts": ("libx264", 2),
    "x.avi": ("mpeg4", 0),
    "x.webm": ("libvpx-vp9", 0),
    "h265.mp4": ("libx265", 0),
}


def seen(path: Path, threads: int) -> Any:
    """All that decoding says of a video: its index, and its pixels or why there are none."""
    try:
        index = probe_source(path, lambda: None)
        numbers = range(0, index.frames, 2)
        found = read_pyav(path, numbers, index.frames, not index.problem, lambda: None, threads)
        return index, [picture.tobytes() for picture in found]
    except FeaturesError as error:
        return str(error)


@pytest.fixture
def harm() -> random.Random:
    return random.Random(5)


@pytest.mark.parametrize("name", FORMS)
def test_threads_change_nothing(tmp_path: Path, name: str, harm: random.Random) -> None:
    codec, between = FORMS[name]
    path = write_video(tmp_path / name, 60, codec, bframes=between)
    whole = path.read_bytes()
    damaged = [bytearray(whole) for _ in range(8)]
    for content in damaged[:4]:
        place = harm.randrange(len(content) // 4, len(content) - 50)
        content[place : place + 50] = bytes(50)
    for content in damaged[4:7]:
        content[harm.randrange(len(content) // 4, len(content))] ^= 16
    del damaged[7][len(whole) * 2 // 3 :]
    for content in (whole, *damaged):
        path.write_bytes(content)
        assert seen(path, 4) == seen(path, 1)


@pytest.mark.parametrize("name", ["x.mp4", "x.mkv", "x.webm"])
def test_threads_need_not_begin_anew_in_a_sound_video(tmp_path: Path, name: str) -> None:
    codec, between = FORMS[name]
    path = write_video(tmp_path / name, 60, codec, bframes=between)
    with open_video(path, 4) as (container, stream):
        decoding = DecodingPass(path, container, stream)
        assert stream.codec_context.thread_count == 4
        assert sum(1 for _ in decoding.frames()) == 60 and not decoding.anew


@pytest.mark.parametrize("size", [(480, 856), (1080, 1920), (100, 101), (60, 90)])
def test_quick_scaling_looks_the_same(size: tuple[int, int]) -> None:
    rows, columns = np.mgrid[: size[0], : size[1]] / max(size)
    picture = np.uint8(127 + 120 * np.sin(9 * np.stack([rows, columns, rows + columns], axis=2)))
    exact, quick = (resize_frame(picture, 72, 96, quick).astype(int) for quick in (False, True))
    assert exact.shape == quick.shape and abs(exact - quick).max() < 12
