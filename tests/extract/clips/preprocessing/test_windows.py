"""Clip counts and positions under each reference tail rule, and the frames that each clip gets."""

from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.datasets.base import Video
from features.errors import SourceError
from features.extract.clips.preprocessing.clip_indices import split_into_clips
from features.extract.clips.preprocessing.view import View
from features.extract.clips.presets import PRESETS
from features.extract.cuts import Segment
from features.extract.feature import VideoInput
from features.video.index import VideoIndex
from features.video.sampling import Sampling
from features.video.windows import clip_count, clip_windows

TAILS = ("drop", "repeat", "repeat-extra", "drop-last", "one-more", "half", "repeat-long")

# Frame count, then the number of 16-frame clips under drop, repeat, repeat-extra and drop-last.
REAL = {
    "v_GGSY1Qvo990": (355, 22, 23, 23, 22),
    "RoadAccidents021": (155, 9, 10, 10, 9),
    "Assault006": (8096, 506, 506, 507, 505),
    "Normal_Videos_924": (107_997, 6749, 6750, 6750, 6749),
    "01_001": (764, 47, 48, 48, 47),
    "01_004": (769, 48, 49, 49, 48),
    "01_006": (505, 31, 32, 32, 31),
    "01_047": (1056, 66, 66, 67, 65),
    "sixteen frames": (16, 1, 1, 2, 0),
}
# Clip counts in precomputed files: RTFM's ten-crop features, and those that UR-DMU is trained on.
OBSERVED = [("01_001", "rtfm", 48), ("01_004", "rtfm", 49), ("01_006", "rtfm", 32), ("01_047", "rtfm", 67)]
OBSERVED += [("Assault006", "deepmil", 505)]


@pytest.mark.parametrize("video", REAL)
def test_clip_counts_of_real_videos(video):
    frames, *expected = REAL[video]
    assert [clip_count(frames, 16, 16, tail) for tail in TAILS[:4]] == expected


@pytest.mark.parametrize(("video", "preset", "clips"), OBSERVED)
def test_preset_clip_counts_match_precomputed_files(video, preset, clips):
    view = PRESETS[preset].view
    assert clip_count(REAL[video][0], view["length"], view["stride"], view["tail"]) == clips


@pytest.mark.parametrize(
    ("preset", "rule"),
    [
        ("arnet-released", "drop-last"), ("arnet-fixed", "drop-last"), ("rtfm", "repeat-extra"), ("gowtham", "drop"),
        ("urdmu", "repeat"), ("deepmil", "drop-last"), ("xd", "drop-last"), ("mist", "drop"),
        ("video_features", "one-more"),
    ],
)  # fmt: skip
def test_every_preset_follows_its_rule(preset, rule):
    assert PRESETS[preset].view["tail"] == rule


@pytest.mark.parametrize(("frames", "clips"), [(4, 0), (5, 1), (12, 1), (13, 2), (16, 2), (1412, 176)])
def test_lagovad_has_a_clip_at_every_eighth_frame_from_4(frames, clips):
    windows = clip_windows(frames, 8, 8, "half")
    assert len(windows) == clips == len(range(4, frames, 8))
    assert [windows.frames(clip)[4] for clip in range(clips)] == list(range(4, frames, 8))


@pytest.mark.parametrize(
    ("frames", "clips"), [(1412, 88), (19_936, 1246), (19_999, 1249), (20_045, 1253), (36_017, 2252)]
)
def test_vadclip_keeps_the_tail_only_for_long_videos(frames, clips):
    assert clip_count(frames, 16, 16, "repeat-long") == len(clip_windows(frames, 16, 16, "repeat-long")) == clips


@pytest.mark.parametrize(
    ("frames", "length", "stride", "clips"), [(355, 64, 64, 5), (453, 24, 24, 18), (272, 24, 12, 21), (64, 64, 64, 0)]
)
def test_video_features_needs_one_frame_more_than_a_clip(frames, length, stride, clips):
    assert clip_count(frames, length, stride, "one-more") == clips


@given(st.integers(0, 400), st.integers(1, 40), st.integers(1, 40), st.sampled_from(TAILS))
def test_windows_match_the_count_length_and_video_bounds(frames, length, stride, tail):
    windows = clip_windows(frames, length, stride, tail)
    assert len(windows) == clip_count(frames, length, stride, tail)
    assert (np.diff(windows.start) >= 0).all() and (np.diff(windows.stop) >= 0).all()
    for clip in range(len(windows)):
        indices = windows.frames(clip)
        assert len(indices) == length and indices[0] == windows.start[clip] and indices[-1] == windows.stop[clip] - 1
        assert 0 <= indices.min() <= indices.max() < frames
        assert len(set(indices.tolist())) == windows.valid[clip]


@given(st.integers(1, 400), st.integers(1, 40), st.sampled_from(["drop", "drop-last", "one-more"]))
def test_rules_that_drop_the_tail_repeat_no_frame(frames, length, tail):
    assert (clip_windows(frames, length, length, tail).valid == length).all()


@given(st.integers(1, 400), st.integers(1, 40))
def test_repeating_the_last_frame_leaves_no_frame_out(frames, length):
    windows = clip_windows(frames, length, length, "repeat")
    assert windows.stop[-1] == frames and windows.start[-1] < frames


def test_extra_clip_contains_only_the_last_frame():
    windows = clip_windows(32, 16, 16, "repeat-extra")
    assert (windows.start.tolist(), windows.stop.tolist(), windows.valid.tolist()) == (
        [0, 16, 31],
        [16, 32, 32],
        [16, 16, 1],
    )
    assert windows.frames(2).tolist() == [31] * 16


class TestClipsWithoutALength:
    def test_whole_is_one_clip_of_all_frames(self):
        windows = clip_windows(250, None, None, "whole")
        assert (windows.start.tolist(), windows.stop.tolist(), len(windows.frames(0))) == ([0], [250], 250)
        assert clip_count(0, None, None, "whole") == 0

    @pytest.mark.parametrize("frames", [1, 1600])
    def test_long_is_one_clip_up_to_1600_frames(self, frames):
        assert clip_windows(frames, None, None, "long").stop.tolist() == [frames]

    @pytest.mark.parametrize(
        ("frames", "expected"),
        [
            (1601, [(1, 1600)]),
            (1658, [(1, 1657), (1553, 1657)]),
            (4000, [(1, 1657), (1553, 3257), (3153, 3999)]),
        ],
    )
    def test_longer_video_is_split_with_overlap_as_in_the_reference(self, frames, expected):
        # piergiaj/pytorch-i3d, extract_features.py: for start in range(1, t - 56, 1600)
        windows = clip_windows(frames, None, None, "long")
        assert list(zip(windows.start.tolist(), windows.stop.tolist(), strict=True)) == expected
        assert [len(windows.frames(clip)) for clip in range(len(windows))] == [
            after - first for first, after in expected
        ]


def clips_of(frames, segment=None, **options):
    """Divide a video of 20 fps into clips, after `frames: {every: 2}` has left this many frames."""
    index = VideoIndex("ab" * 32, "pyav", 2 * frames, 48, 64, 0, tuple(np.arange(2 * frames) / 20), (0,))
    video = VideoInput(Video("a", Path("a.mp4"), "test"), index, Sampling("every", every=2), {}, None, segment=segment)
    return split_into_clips(View(resize=PRESETS["rtfm"].view["resize"], **options), video)


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({}, [[0, 2, 4], [8, 10, 12], [16, 18, 18]]),
        ({"shown": (0, 2)}, [[0, 4], [8, 12], [16, 18]]),
        ({"segment": Segment(7, 15, (), 20)}, [[1, 3, 5]]),
    ],
    ids=["all frames", "some frames", "a segment"],
)
def test_clips_resample_the_frames_that_were_already_sampled(options, expected):
    clips = clips_of(20, fps=5, length=3, stride=4, tail="repeat", **options)
    assert [clips.frames(clip).tolist() for clip in range(len(clips))] == expected
    assert np.flatnonzero(clips.shown(20)).tolist() == np.unique(expected).tolist()


def test_a_single_clip_has_at_most_2000_frames():
    whole = {"length": None, "stride": None, "tail": "whole"}
    assert clips_of(2000, **whole).length(0) == 2000
    with pytest.raises(SourceError, match="2001 frames are too many for one clip"):
        clips_of(2001, **whole)
