"""Resampling by the rules of FFmpeg and MediaPipe."""

from fractions import Fraction

import av
import numpy as np
import pytest

from features.extract.clips.recipe import ClipsRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.video.index import VideoIndex
from features.video.live.stream import sample_stream
from features.video.reading import make_index
from features.video.sampling import Sampling, sampled_frames

NATIVE = Context("folder", (), {"frames": FramesRecipe()})


def chosen(seconds, fps, rule):
    index = VideoIndex("", "pyav", len(seconds), 16, 16, 0, tuple(seconds), (0,))
    return sampled_frames(index, Sampling("fps", fps=fps, resampling=rule)).tolist()


def ffmpeg_frames(ticks, base, fps):
    """Pass numbered frames through FFmpeg's own filter."""
    graph = av.filter.Graph()
    source = graph.add_buffer(width=2, height=2, format="gray", time_base=base)
    graph.link_nodes(source, graph.add("fps", f"fps={fps}"), graph.add("buffersink")).configure()
    for number, tick in enumerate(ticks):
        frame = av.VideoFrame.from_ndarray(np.full((2, 2), number, np.uint8), format="gray")
        frame.pts, frame.time_base, frame.duration = int(tick), base, int(np.median(np.diff(ticks)))
        graph.push(frame)
    graph.push(None)
    numbers = []
    while True:
        try:
            numbers.append(int(graph.pull().to_ndarray()[0, 0]))
        except av.EOFError:
            return numbers


@pytest.mark.parametrize("fps", [1, 7, 12.5, 15, 24, 25, 60])
@pytest.mark.parametrize(
    ("ticks", "base"),
    [
        (np.arange(100), Fraction(1, 30)),
        (np.arange(47), Fraction(1, 10)),
        (np.arange(200) * 1001, Fraction(1, 30000)),
        (np.rint(np.arange(100) * 1000 / 30), Fraction(1, 1000)),
        (np.cumsum([0, *np.random.default_rng(0).integers(10, 90, 99)]), Fraction(1, 1000)),
    ],
)
def test_frames_are_those_of_the_ffmpeg_filter(ticks, base, fps):
    assert chosen(ticks * base.numerator / base.denominator, fps, "ffmpeg") == ffmpeg_frames(ticks, base, fps)


def test_mediapipe_takes_the_nearest_frame_that_has_arrived():
    assert chosen(np.arange(12) / 60, 25, "mediapipe") == [0, 2, 5, 7, 10, 11]
    assert chosen(np.arange(3) / 10, 25, "mediapipe") == [0, 0, 0, 1, 1, 2]


@pytest.mark.parametrize("rule", ["ffmpeg", "mediapipe"])
@pytest.mark.parametrize("fps", [4, 10, 25, 60])
def test_streams_get_the_same_frames_and_gaps_are_skipped(rule, fps):
    seconds = np.append(np.arange(40), np.arange(3000, 3041)) / 30
    streamed = sample_stream(zip(seconds, range(81), strict=True), Sampling("fps", fps=fps, resampling=rule), 1 / 30)
    assert [number for _, number in streamed] == chosen(seconds, fps, rule)
    assert len(chosen(seconds, fps, rule)) < 3 * fps + 2


@pytest.mark.parametrize("rule", ["ffmpeg", "mediapipe"])
@pytest.mark.parametrize("frames", [1, 2])
def test_a_very_short_video_keeps_a_frame(rule, frames):
    assert len(chosen(np.arange(frames) / 30, 1, rule)) == 1


@pytest.mark.parametrize(
    ("entry", "rule"),
    [
        ({"preset": "video_features", "fps": 25}, "ffmpeg"),
        ({"preset": "r2plus1d", "fps": 25}, "ffmpeg"),
        ({"preset": "s3d"}, "ffmpeg"),
        ({"preset": "xd"}, "ffmpeg"),
        ({"preset": "deepmind"}, "mediapipe"),
        ({"preset": "video_features"}, None),
        ({"preset": "s3d", "fps": None}, None),
        ({"preset": "i3d", "fps": 25}, None),
        ({"preset": "clip", "fps": 1}, None),
    ],
)
def test_only_presets_that_resample_like_a_reference_get_new_keys(entry, rule):
    recipe = ClipsRecipe.resolve(entry | {"weights": "random"}, NATIVE)
    assert recipe.source.content()["parameters"]["view"].get("resampling") == rule


def test_frames_with_another_rule_are_reported(caplog):
    for rule, warnings in (("ffmpeg", 0), ("previous", 1)):
        frames = FramesRecipe.resolve({"fps": 24, "resampling": rule})
        ClipsRecipe.resolve({"preset": "xd", "weights": "random"}, Context("folder", (), {"frames": frames}))
        assert caplog.text.count("set frames: {fps: 24, resampling: ffmpeg}") == warnings


@pytest.mark.shared
def test_first_frames_of_the_reference_video(shared):
    seconds = make_index(shared / "golden/video_features/v_GGSY1Qvo990.mp4").seconds
    assert chosen(seconds, 25, "ffmpeg")[:10] == [0, 1, 1, 2, 3, 4, 5, 5, 6, 7]
    assert chosen(seconds, 15, "ffmpeg")[:10] == [0, 1, 3, 4, 5, 7, 8, 9, 11, 12]
