"""Mapping rows of precomputed files to frame spans."""

from typing import get_args

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.errors import SourceError
from features.extract.clips.segments import SEGMENT_RULES
from features.extract.clips.spans import (
    SEGMENT_TAILS,
    TAILS,
    ClipRule,
    SegmentRule,
    clip_spans,
    even_spans,
    segment_spans,
    to_sampled_spans,
)
from features.video.windows import TailPolicy, clip_windows

BY_SIXTEEN = ClipRule(16, 16, "auto")


@pytest.mark.parametrize(
    ("frames", "clips", "rule"),
    [
        (764, 48, "repeat"),  # ShanghaiTech 01_001, RTFM's file
        (764, 47, "drop"),
        (1056, 67, "repeat-extra"),  # 01_047: one clip more than whole ones, RTFM issue 53
        (1056, 66, "drop"),
        (1056, 65, "drop-last"),
        (8096, 505, "drop-last"),  # UCF-Crime Assault006, UR-DMU issue 13
    ],
)
def test_auto_picks_first_rule_with_matching_clip_count(frames: int, clips: int, rule: TailPolicy) -> None:
    spans = clip_spans("v.npy", clips, frames, BY_SIXTEEN, spread=False)
    cut = clip_windows(frames, 16, 16, rule)
    assert spans.rule == rule
    np.testing.assert_array_equal(spans.start, cut.start)
    np.testing.assert_array_equal(spans.stop, cut.stop)
    np.testing.assert_array_equal(spans.valid, cut.valid)


@pytest.mark.parametrize(
    ("cut", "clips", "message"),
    [
        (
            ClipRule(16, 16, "drop"),
            31,
            r"v\.npy has 31 clips, but the video has 481 frames \(16 frames, one every 16\): tail 'drop' gives 30; "
            r"'repeat' or 'repeat-extra' gives 31; set the tail",
        ),
        (
            ClipRule(16, 16, "drop"),
            25,
            r"tail 'drop' gives 30; no tail rule gives 25 \(drop 30, repeat 31, repeat-extra 31, drop-last 30, "
            r"one-more 30\); set length: N and stride: N to the frames that the extractor used, "
            r"check whether the video is different, trimmed or re-timed, "
            r"or set counts: spread to stretch the clips over it",
        ),
        (BY_SIXTEEN, 25, r"481 frames \(16 frames, one every 16\): no tail rule gives 25 \(drop 30, "),
        (BY_SIXTEEN, 32, r"\(for 32 segments, set layout: segments\)"),
    ],
)
def test_clip_count_mismatch_names_both_rules_and_counts(cut: ClipRule, clips: int, message: str) -> None:
    with pytest.raises(SourceError, match=message):
        clip_spans("v.npy", clips, 481, cut, spread=False)


def test_mismatched_clips_are_spread_on_request() -> None:
    spans = clip_spans("v.npy", 25, 481, BY_SIXTEEN, spread=True)
    assert (spans.rule, spans.start[0], spans.stop[-1]) == ("even", 0, 481)
    assert clip_spans("v.npy", 30, 481, BY_SIXTEEN, spread=True).rule == "drop"


def test_even_segments_partition_the_frames() -> None:
    spans = segment_spans("v.npy", 4, 10, BY_SIXTEEN, "even")
    assert spans.start.tolist() == [0, 2, 5, 7]
    assert spans.stop.tolist() == [2, 5, 7, 10]


@pytest.mark.parametrize("rule", sorted(SEGMENT_RULES))
def test_other_segment_rules_follow_clip_bounds(rule: SegmentRule) -> None:
    spans = segment_spans("v.npy", 32, 16 * 50 + 1, BY_SIXTEEN, rule)
    first, after = SEGMENT_RULES[rule](50, 32)
    np.testing.assert_array_equal(spans.start, 16 * first)
    np.testing.assert_array_equal(spans.stop, 16 * after)


def test_arnet_segments_use_its_own_tail_rule() -> None:
    assert segment_spans("v.npy", 32, 16 * 50, BY_SIXTEEN, "arnet").stop[-1] == 16 * 48
    assert segment_spans("v.npy", 32, 16 * 50, ClipRule(16, 16, "drop"), "arnet").stop[-1] == 16 * 49


def test_video_shorter_than_a_clip_needs_even_segments() -> None:
    with pytest.raises(SourceError, match=r"a video of 12 frames has no clips .*set rule: even"):
        segment_spans("v.npy", 32, 12, BY_SIXTEEN, "linspace")
    assert segment_spans("v.npy", 32, 12, BY_SIXTEEN, "even").stop[-1] == 12


@given(rows=st.integers(1, 200), frames=st.integers(1, 3000), kept=st.integers(1, 7))
def test_every_row_covers_a_sampled_frame(rows: int, frames: int, kept: int) -> None:
    numbers = np.arange(0, frames, kept)
    spans = to_sampled_spans(even_spans(rows, frames), numbers)
    assert (spans.start >= 0).all() and (spans.start < spans.stop).all() and (spans.stop <= len(numbers)).all()
    assert (np.diff(spans.start) >= 0).all() and (np.diff(spans.stop) >= 0).all()


def test_spans_when_every_second_frame_is_sampled() -> None:
    spans = to_sampled_spans(clip_spans("v.npy", 3, 48, BY_SIXTEEN, spread=False), np.arange(0, 48, 2))
    assert spans.start.tolist() == [0, 8, 16]
    assert spans.stop.tolist() == [8, 16, 24]
    assert spans.valid.tolist() == [16, 16, 16]


def test_the_rules_are_complete() -> None:
    assert set(SEGMENT_TAILS) == set(SEGMENT_RULES) == set(get_args(SegmentRule)) - {"even"}
    assert set(TAILS) < set(get_args(TailPolicy))
