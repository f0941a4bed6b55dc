"""Filtering detections by score, area and coverage."""

from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.extra.numpy import arrays

from features.extract.boxes import select
from features.extract.boxes.batch import BoxBatch
from features.extract.boxes.presets import LBRSPR_THRESHOLDS
from features.extract.boxes.select import DetectionFilter, box_areas

GOLDEN = Path(__file__).parents[2] / "golden/lbrspr/boxes.npz"
DATASETS = ["UCSDped1", "UCSDped2", "avenue", "ShanghaiTech"]

SIDES = st.integers(0, 60)


def rows(boxes, scores=None):
    table = np.zeros((len(boxes), 6), np.float32)
    table[:, :4] = boxes
    table[:, 4] = 1 if scores is None else scores
    return table


def filter_by_score_and_area(table, *thresholds):
    return select.filter_by_score_and_area(BoxBatch.join([table]), *thresholds).boxes


def drop_covered(table, threshold):
    return select.drop_covered(BoxBatch.join([table]), threshold).boxes


@st.composite
def tables(draw):
    corners = draw(arrays(np.int64, st.tuples(st.integers(0, 12), st.just(2)), elements=st.integers(0, 50)))
    sides = draw(arrays(np.int64, corners.shape, elements=SIDES))
    return rows(np.concatenate([corners, corners + sides], axis=1))


@pytest.mark.parametrize("dataset", DATASETS)
def test_score_and_area_filter_matches_the_reference(dataset):
    golden, thresholds = np.load(GOLDEN), LBRSPR_THRESHOLDS[dataset.lower()]
    detections = rows(golden[f"{dataset}_det_boxes"], golden[f"{dataset}_det_scores"])
    kept = filter_by_score_and_area(detections, thresholds.score, thresholds.min_area)
    np.testing.assert_array_equal(kept[:, :4], golden[f"{dataset}_after_score_area"])


@pytest.mark.parametrize("dataset", DATASETS)
def test_drop_covered_matches_the_reference_including_order(dataset):
    golden = np.load(GOLDEN)
    kept = drop_covered(golden[f"{dataset}_after_score_area"], LBRSPR_THRESHOLDS[dataset.lower()].cover)
    np.testing.assert_array_equal(kept, golden[f"{dataset}_after_cover"])


@pytest.mark.parametrize(
    ("box", "score", "kept"),
    [
        ([0, 0, 9, 9], 0.21, True),
        ([0, 0, 9, 9], 0.2, False),
        ([0, 0, 9, 8], 0.9, False),
    ],
    ids=["10 x 10 with both borders", "a score at the threshold", "too small"],
)
def test_thresholds(box, score, kept):
    assert len(filter_by_score_and_area(rows([box], [score]), 0.2, 100)) == kept


@pytest.mark.parametrize(("clip", "corner"), [(True, 0.0), (False, -3.5)])
def test_negative_corners_are_clipped_by_lbrspr_but_not_by_vec(clip, corner):
    assert filter_by_score_and_area(rows([[-3.5, 2, 30, 30]]), 0.2, 100, clip)[0, 0] == corner


def test_input_is_not_modified():
    table = rows([[-3.5, 2, 30, 30]])
    filter_by_score_and_area(table, 0.2, 100)
    assert table[0, 0] == -3.5


@pytest.mark.parametrize(
    ("boxes", "kept"),
    [
        ([[0, 0, 9, 9], [0, 0, 99, 99]], [1]),
        ([[0, 0, 9, 9], [5, 0, 99, 99]], [0, 1]),
        ([[0, 0, 9, 9], [4, 0, 99, 99]], [0, 1]),
        ([[0, 0, 9, 9], [3, 0, 99, 99]], [1]),
        ([[0, 0, 9, 9], [0, 0, 9, 9]], [1]),
    ],
    ids=["inside a larger one", "half covered", "six tenths exactly", "seven tenths", "twice the same"],
)
def test_box_is_dropped_when_a_larger_one_covers_over_60_percent(boxes, kept):
    np.testing.assert_array_equal(drop_covered(rows(boxes), 0.6)[:, :4], np.array(boxes)[kept])


def test_empty_input_gives_empty_output():
    assert drop_covered(filter_by_score_and_area(rows(np.empty((0, 4))), 0.2, 100), 0.6).shape == (0, 6)


@pytest.mark.integration
@given(tables())
def test_kept_boxes_are_sorted_by_area(table):
    assert (np.diff(box_areas(drop_covered(table, 0.6))) >= 0).all()


@pytest.mark.integration
@given(tables())
def test_the_largest_box_is_always_kept(table):
    kept = drop_covered(table, 0.6)
    assert len(table) == 0 or box_areas(kept).max() == box_areas(table).max()


@pytest.mark.integration
@given(tables())
def test_drop_covered_is_idempotent(table):
    once = drop_covered(table, 0.6)
    np.testing.assert_array_equal(drop_covered(once, 0.6), once)


@pytest.mark.integration
@given(tables(), st.randoms(use_true_random=False))
def test_the_order_of_detections_does_not_matter(table, random):
    order = list(range(len(table)))
    random.shuffle(order)
    assert as_set(drop_covered(table[order], 0.6)) == as_set(drop_covered(table, 0.6)) or has_ties(table)


@pytest.mark.integration
@given(tables(), st.floats(0.1, 0.9), st.floats(0.1, 0.9))
def test_higher_threshold_keeps_a_superset(table, one, other):
    low, high = sorted((one, other))
    assert as_set(drop_covered(table, low)) <= as_set(drop_covered(table, high))


def as_set(table):
    return {tuple(row) for row in table[:, :4].tolist()}


def has_ties(table):
    """Return whether two boxes have equal area. As in the reference code, the later one then counts as larger."""
    return len(np.unique(box_areas(table))) < len(table)


@pytest.mark.parametrize(
    ("options", "kept"),
    [
        ({}, [0, 2]),
        ({"cover": 0.4}, [2]),
        ({"per_class": True}, [0, 1, 2]),
        ({"best_class": True}, [0, 1]),
        ({"score": 0.65}, [0, 1]),
        ({"min_area": 0.02}, [2]),
    ],
)
def test_each_option_of_the_filter_changes_the_selection(options, kept):
    """Boxes 1 and 2 show one object as two classes, and cover half of box 0."""
    boxes = np.float32([[45, 20, 54, 39, 0.7, 0], [10, 6, 49, 64, 0.9, 1], [10, 5, 49, 64, 0.6, 2]])
    chosen = DetectionFilter(**{"score": 0.1, "min_area": 0, **options}).choose([boxes], 90, 140)[0]
    np.testing.assert_array_equal(chosen, boxes[kept])
