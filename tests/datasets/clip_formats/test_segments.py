"""Pooling clips into segments, compared with the reference code's output on a ramp."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.extract.clips.segments import (
    SEGMENT_RULES,
    SEGMENTS,
    arnet_bounds,
    average_segments,
    l2_normalise,
    sultani_bounds,
    sultani_segments,
)
from tests.support.paths import GOLDEN_DIR

GOLDEN = GOLDEN_DIR / "sampling" / "sampling.npz"
RULES: dict[str, Callable[[np.ndarray], np.ndarray]] = {
    "deepmil_rtfm_32": average_segments,
    "urdmu_32": average_segments,
    "sultani_32": sultani_segments,
}


def ramp(clips: int) -> np.ndarray:
    return np.arange(clips, dtype=np.float32)[:, None]


def golden(rule: str) -> Iterator[tuple[int, np.ndarray]]:
    with np.load(GOLDEN) as file:
        for name in file.files:
            if name.startswith(f"{rule}/n"):
                yield int(name.rpartition("n")[2]), file[name]


@pytest.mark.parametrize("rule", RULES)
def test_ramps_match_reference_code(rule: str) -> None:
    lengths = []
    for clips, expected in golden(rule):
        result = RULES[rule](ramp(clips))
        assert result.dtype == np.float32
        np.testing.assert_array_equal(result[:, 0], expected)
        lengths.append(clips)
    assert {1, 31, 32, 33, 1000} <= set(lengths)


@given(clips=st.integers(1, 2000), rule=st.sampled_from(sorted(SEGMENT_RULES)))
def test_segments_are_ordered_and_non_empty(clips: int, rule: str) -> None:
    start, stop = SEGMENT_RULES[rule](clips, SEGMENTS)
    assert len(start) == SEGMENTS
    assert start[0] == 0 and (np.diff(start) >= 0).all()
    assert (stop > start).all() and stop[-1] <= clips


@given(clips=st.integers(SEGMENTS, 5000))
def test_linspace_rule_covers_every_clip(clips: int) -> None:
    start, stop = SEGMENT_RULES["linspace"](clips, SEGMENTS)
    np.testing.assert_array_equal(start[1:], stop[:-1])
    assert stop[-1] == clips


@given(clips=st.integers(SEGMENTS + 1, 5000))
def test_sultani_rule_drops_the_last_clip(clips: int) -> None:
    assert sultani_bounds(clips)[1][-1] == clips - 1


@pytest.mark.parametrize("clips", [1, 2, 9, 30, 31, 32, 33, 100])
def test_arnet_segment_starts_match_reference_files(clips: int) -> None:
    kept = max(1, clips - 1)
    expected = np.minimum(np.round(1 + np.arange(SEGMENTS) * kept / SEGMENTS) - 1, kept - 1)
    np.testing.assert_array_equal(arnet_bounds(clips)[0], expected)


@pytest.mark.shared
def test_reference_segments_repeat_where_the_rule_repeats_a_clip(shared: Path) -> None:
    folder = shared / "data" / "shanghaitech_i3d"
    split = json.loads((folder / "weak_split.json").read_text())["test"]
    short = {video["name"]: (video["frames"] - 1) // 16 for video in split if video["frames"] <= 16 * SEGMENTS}
    with np.load(folder / "features_32seg_test.npz") as file:
        for name, clips in short.items():
            repeated = (file[name][1:] == file[name][:-1]).all(axis=1)
            np.testing.assert_array_equal(repeated, np.diff(arnet_bounds(clips)[0]) == 0)
    assert len(short) > 50


def test_crop_axis_is_preserved() -> None:
    clips = np.random.default_rng(0).random((40, 10, 3), np.float32)
    assert average_segments(clips).shape == (32, 10, 3)
    np.testing.assert_array_equal(average_segments(clips)[:, 4], average_segments(clips[:, 4]))


def test_l2_normalise_keeps_zero_vectors() -> None:
    result = l2_normalise(np.array([[3.0, 4.0], [0.0, 0.0]]))
    assert result.tolist() == [[0.6, 0.8], [0.0, 0.0]]


def test_a_video_without_clips_has_no_segments() -> None:
    with pytest.raises(ValueError, match="without clips"):
        average_segments(np.empty((0, 4)))
