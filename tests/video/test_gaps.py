"""A recording gap is no footage: rates and durations are those of the same frames without it."""

from fractions import Fraction
from functools import partial

import av
import numpy as np
import pytest

from features.models.base import Features
from features.store.video_metadata import VideoMetadata
from features.video.index import VideoIndex
from features.video.rate import mean_rate
from features.video.reading import read_header
from features.video.sampling import Sampling, footage_seconds

NUMBERS = np.arange(2000)
TICKS = NUMBERS + 600 * (NUMBERS >= 500) + 72_000 * (NUMBERS >= 1200)  # 20 per second, with gaps of 30 s and 1 h


def index_of(seconds):
    return VideoIndex("", "none", len(seconds), 8, 8, 0, tuple(seconds.tolist()), (), time_base=(1, 20))


@pytest.mark.parametrize(
    ("sampling", "rate"),
    [(Sampling(), 20), (Sampling("every", 100), 0.2), (Sampling("fps", fps=10), 10), (Sampling("fps", fps=40), 40)],
)
def test_the_rate_of_sampled_frames(sampling, rate):
    seconds = footage_seconds(index_of(TICKS / 20), sampling)
    assert mean_rate(seconds, gaps=()) == pytest.approx(rate)
    assert (np.diff(seconds) >= 0).all()


def test_the_rate_without_an_index():
    video = Features("", len(TICKS), 8, 8, "test", open, clock=partial(np.divide, TICKS, 20))
    stored = VideoMetadata("a", "test", "", 5, 8, 8, (1, 20), [[0, 1, 3], [72_003, 1, 2]])
    assert [video.rate, stored.fps] == pytest.approx([20, 20])


def test_a_time_lapse_with_copies_has_no_gaps():
    assert mean_rate(np.repeat(np.arange(5) * 15.0, 15)[:61]) == 1


def test_the_header_of_an_mp4_file_gives_the_rate_without_gaps(tmp_path):
    with av.open(str(tmp_path / "a.mp4"), "w") as file:
        stream = file.add_stream("libx264", rate=20, width=32, height=32)
        for tick in TICKS[1160:1240] - TICKS[1160]:
            frame = av.VideoFrame.from_ndarray(np.zeros((32, 32, 3), np.uint8))
            frame.pts, frame.time_base = tick, Fraction(1, 20)
            file.mux(stream.encode(frame))
        file.mux(stream.encode())
    assert read_header(tmp_path / "a.mp4").footage_fps == pytest.approx(20)
