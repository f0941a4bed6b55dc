"""A stall between two images of a slow camera shares their velocity, and other pauses stay."""

import numpy as np
import pytest

from features.extract.motion._repeats import Step, spread_stalls


def spread(speeds, elapsed=None):
    spans = elapsed or [0.1] * len(speeds)
    steps = (Step(np.float32([speed]), frame / 10, spans[frame]) for frame, speed in enumerate(speeds))
    return np.ravel(list(spread_stalls(steps))).tolist()


def test_a_stall_shares_the_next_displacement():
    assert spread([30, 0, 30, 3, 0, 42]) == pytest.approx([30, 15, 15, 15, 15, 15])


def test_exact_repeats_within_a_stall_count_once():
    assert spread([45, 45, 0, 45], [0.1, 0, 0.2, 0.1]) == pytest.approx([45, 15, 15, 15])


def test_an_exact_repeat_after_a_stall_copies_its_mean():
    assert spread([30, 0, 30, 30, 15], [0.1, 0.1, 0.1, 0, 0.2]) == pytest.approx([30, 15, 15, 15, 15])


def test_a_single_image_between_stalls_joins_the_second():
    assert spread([30, 0, 30, 30, 0, 30]) == pytest.approx([30, 15, 15, 20, 20, 20])


@pytest.mark.parametrize("speeds", [[1, 0, -1, 0, 1], [1, *[0] * 8, 1], [1, 10, 1, 1, 1], [0, 0, 1, 0, 0]])
def test_swaying_stops_and_spikes_are_unchanged(speeds):
    assert spread(speeds) == speeds
