"""`scaler: swscale` gives nearly the pixels of OpenCV, under a different key."""

from contextlib import closing
from itertools import islice
from pathlib import Path

import numpy as np
import pytest

from features.errors import ConfigError
from features.extract.frames.recipe import FramesRecipe
from features.video.live.stream import live_frames
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.support.seekable_videos import VIDEOS


@pytest.mark.parametrize("name", ["h264.mp4", "rotated.mov", "ten_bits.mp4", "mjpeg.avi"])
def test_the_pixels_are_close_and_seeking_keeps_them(name: str, tmp_path: Path) -> None:
    path = VIDEOS[name](tmp_path / name)
    index, fast = make_index(path), Sampling(max_side=160, scaler="swscale")
    exact, scaled = (next(read_blocks(path, index, each, 99)) for each in (Sampling(max_side=160), fast))
    assert exact.shape == scaled.shape and 0 < np.abs(exact.astype(int) - scaled).mean() < 6
    assert np.array_equal(next(read_blocks(path, index, fast, 99, start=33)), scaled[33:])


def test_only_the_new_scaler_enters_the_key() -> None:
    default, fast = (FramesRecipe.resolve({"max_side": 640, "scaler": scaler}) for scaler in ("opencv", "swscale"))
    assert "scaler" not in default.frozen()["parameters"] and default.digest != fast.digest
    assert Sampling.from_parameters(fast.frozen()["parameters"]) == fast.sampling
    with pytest.raises(ConfigError, match="'scaler' needs 'max_side'"):
        FramesRecipe.resolve({"scaler": "swscale"})


@pytest.mark.parametrize("scaler", ["opencv", "swscale"])
@pytest.mark.parametrize("name", ["h264.mp4", "rotated.mov", "ten_bits.mp4"])
def test_a_live_source_gives_the_pixels_of_the_stored_video(name: str, scaler: str, tmp_path: Path) -> None:
    path, sampling = VIDEOS[name](tmp_path / name), Sampling(max_side=100, scaler=scaler)
    index = make_index(path)
    stored = next(read_blocks(path, index, sampling, 5, stop=5))
    with closing(live_frames(str(path), sampling)) as frames:
        live = list(islice(frames, 5))
    assert np.array_equal([frame.picture for frame in live], stored)
    assert {frame.size for frame in live} == {(index.height, index.width)}
