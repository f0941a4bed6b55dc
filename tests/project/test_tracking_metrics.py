"""CLEAR MOT and IDF1 on small worked examples."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.support.tracking_metrics import TrackingCounts, Trajectories, count_tracking_errors
from features.utils.iou import box_iou

PLACES = {"a": 0, "b": 100, "c": 200, "nowhere": 300}


def trajectories(*frames: dict[int, object]) -> Trajectories:
    """Build trajectories of 10-pixel squares from one mapping per frame, of ID to location name or x."""
    listed = [
        (number, who, *([x := PLACES.get(place, place), 0, x + 10, 10]))
        for number, frame in enumerate(frames)
        for who, place in frame.items()
    ]
    values = np.array(listed, float).reshape(-1, 6)
    return Trajectories(values[:, 0].astype(int), values[:, 1].astype(int), values[:, 2:])


def test_perfect_tracker_with_different_ids():
    truth = trajectories(*[{1: "a", 2: "b"}] * 5)
    predicted = trajectories(*[{7: "b", 4: "a"}] * 5)
    counted = count_tracking_errors(truth, predicted)
    assert counted == TrackingCounts(truth=10, found=10, identified=10)
    assert (counted.mota.value, counted.idf1.value) == (1.0, 1.0)


def test_nothing_found():
    counted = count_tracking_errors(trajectories(*[{1: "a"}] * 4), trajectories())
    assert counted == TrackingCounts(truth=4, missed=4)
    assert (counted.mota.value, counted.idf1.value) == (0.0, 0.0)


def test_errors_can_outnumber_true_boxes():
    counted = count_tracking_errors(trajectories({1: "a"}), trajectories({1: "b", 2: "c"}))
    assert counted == TrackingCounts(truth=1, found=2, missed=1, false=2)
    assert counted.mota.value == -2.0


def test_undefined_metrics_give_a_reason():
    counted = count_tracking_errors(trajectories(), trajectories({1: "a"}))
    assert (counted.mota.value, counted.mota.reason) == (None, "no ground-truth boxes")
    assert counted.idf1.value == 0
    assert (TrackingCounts().idf1.value, TrackingCounts().idf1.reason) == (None, "no ground-truth or predicted boxes")


def test_id_change_is_one_switch():
    """The ID changes after four of six frames: MOTA loses 1/6, and 4 of 6 + 6 boxes are identified."""
    counted = count_tracking_errors(trajectories(*[{1: "a"}] * 6), trajectories(*[{1: "a"}] * 4, *[{2: "a"}] * 2))
    assert counted == TrackingCounts(truth=6, found=6, switches=1, identified=4)
    assert counted.mota.value == pytest.approx(5 / 6)
    assert counted.idf1.value == pytest.approx(2 * 4 / 12)


def test_id_swap_is_two_switches():
    truth = trajectories(*[{1: "a", 2: "b"}] * 4)
    predicted = trajectories(*[{1: "a", 2: "b"}] * 2, *[{2: "a", 1: "b"}] * 2)
    assert count_tracking_errors(truth, predicted) == TrackingCounts(truth=8, found=8, switches=2, identified=4)


def test_only_a_new_id_after_a_gap_is_a_switch():
    truth = trajectories(*[{1: "a"}] * 5)
    back = [{1: "a"}, {1: "a"}, {}, {}, {1: "a"}]
    assert count_tracking_errors(truth, trajectories(*back)) == TrackingCounts(truth=5, found=3, missed=2, identified=3)
    assert count_tracking_errors(truth, trajectories(*back[:-1], {2: "a"})).switches == 1


def test_match_persists_while_it_overlaps_despite_a_better_candidate():
    """Bernardin & Stiefelhagen, section 2.1.3: at x = 3 the first still overlaps by 7 / 13, at x = 4 by 6 / 14."""
    truth = trajectories({1: "a"}, {1: "a"}, {1: "a"})
    predicted = trajectories({1: 0}, {1: 3, 2: 0}, {1: 4, 2: 0})
    assert count_tracking_errors(truth, predicted) == TrackingCounts(
        truth=3, found=5, false=2, switches=1, identified=2
    )


def test_matching_maximises_the_number_of_pairs_first():
    """Greedily taking the best pair would leave one box on each side unmatched."""
    truth, predicted = trajectories({1: 0, 2: 3}), trajectories({1: 0.5, 2: -2.5})
    assert count_tracking_errors(truth, predicted).missed == 0


@pytest.mark.parametrize(("shift", "missed"), [(3.0, 0), (3.4, 1)])
def test_iou_threshold_is_one_half(shift, missed):
    """Squares of 10 pixels that are 10/3 apart have an IoU of one half."""
    assert count_tracking_errors(trajectories({1: 0}), trajectories({1: shift})).missed == missed


def test_rows_without_an_id_count_as_missed():
    assert count_tracking_errors(trajectories({1: "a"}), trajectories({-1: "a"})) == TrackingCounts(truth=1, missed=1)


def test_identity_is_chosen_over_the_whole_video():
    """The longest match wins: person 1 is ID 5 for six frames, so the four frames of ID 4 do not count."""
    truth = trajectories(*[{1: "a"}] * 10)
    predicted = trajectories(*[{4: "a"}] * 4, *[{5: "a"}] * 6)
    assert count_tracking_errors(truth, predicted).identified == 6


def test_counts_are_additive():
    one, other = TrackingCounts(4, 3, 1, 0, 0, 3), TrackingCounts(6, 7, 0, 1, 2, 4)
    assert one + other == TrackingCounts(10, 10, 1, 1, 2, 7)
    assert (one + other).mota.value == pytest.approx(1 - 4 / 10)
    assert (one + other).idf1.value == pytest.approx(14 / 20)


def test_iou_uses_continuous_coordinates():
    boxes = np.array([[0.0, 0, 10, 10], [20, 20, 20, 20]])
    assert box_iou(boxes, np.array([[5.0, 5, 15, 15], [0, 0, 10, 5]])).tolist() == [[25 / 175, 0.5], [0, 0]]


tracks = st.lists(
    st.dictionaries(st.integers(1, 4), st.sampled_from([0, 3, 5, 8, 100, 103]), max_size=4), min_size=1, max_size=8
)


@pytest.mark.integration
@given(truth=tracks, found=tracks)
def test_counts_are_consistent(truth, found):
    counted = count_tracking_errors(trajectories(*truth), trajectories(*found))
    matched = counted.truth - counted.missed
    assert matched == counted.found - counted.false >= max(counted.switches, 0)
    assert 0 <= counted.identified <= min(counted.truth, counted.found)


def test_global_id_matching_can_exceed_per_frame_matching():
    # Per-frame matching keeps the pair (2, 3) from the first frame, so ID 3 is unavailable to the third person.
    truth = trajectories({1: 0, 2: 0}, {1: 0, 2: 0, 3: 5})
    counted = count_tracking_errors(truth, trajectories({1: 0, 2: 3, 3: 0}, {1: 0, 3: 3, 2: 0}))
    assert (counted.truth - counted.missed, counted.identified) == (4, 5)


@pytest.mark.integration
@given(truth=tracks, found=tracks)
def test_id_values_do_not_matter(truth, found):
    renamed = [{9 - who: place for who, place in frame.items()} for frame in found]
    one, other = (count_tracking_errors(trajectories(*truth), trajectories(*tracks)) for tracks in (found, renamed))
    assert one.identified == other.identified
