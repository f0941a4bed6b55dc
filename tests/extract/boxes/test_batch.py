"""Each frame of a block gets the boxes that it gets alone."""

import numpy as np
import pytest

from features.extract.boxes.batch import BoxBatch, group_tables, padded_iou
from features.extract.boxes.crowds import suppress_overlaps
from features.extract.boxes.decode import non_max_suppression
from features.extract.boxes.select import DetectionFilter
from features.utils.iou import box_iou


def random_tables(*counts):
    """Return tables with many ties of score and area."""
    rng = np.random.default_rng(0)
    tables = []
    for count in counts:
        corners = rng.integers(-5, 80, (count, 2)) / 3
        columns = [corners, corners + rng.integers(8, 12, (count, 2)), rng.integers(1, 9, count) / 10]
        tables.append(np.column_stack([*columns, rng.integers(0, 3, count)]).astype(np.float32))
    return tables


TABLES = random_tables(0, 1, 300, 0, 20, 129, 0)


def test_a_batch_splits_into_the_tables_that_it_joined():
    np.testing.assert_equal(BoxBatch.join(TABLES).split(), TABLES)


def test_padded_iou_has_the_bits_of_box_iou():
    columns = BoxBatch.join(TABLES).padded()
    for table, iou in zip(TABLES, padded_iou(columns, columns), strict=True):
        assert iou[: len(table), : len(table)].tobytes() == box_iou(table, table).tobytes()
        assert np.isnan(iou[len(table) :]).all()


@pytest.mark.parametrize(("limit", "candidates"), [(None, None), (5, None), (None, 150), (60, 200)])
def test_suppression_does_not_cross_frames(limit, candidates):
    expected = [non_max_suppression(table, 0.45, limit, candidates) for table in TABLES]
    np.testing.assert_equal(suppress_overlaps(BoxBatch.join(TABLES), 0.45, limit, candidates).split(), expected)


@pytest.mark.parametrize("options", [{}, {"per_class": True, "best_class": True}, {"clip": False, "cover": 0.9}])
def test_the_filter_does_not_cross_frames(options):
    keep = DetectionFilter(score=0.2, min_area=90, **options)
    np.testing.assert_equal(keep.choose(TABLES, 90, 90), [keep.choose([table], 90, 90)[0] for table in TABLES])


@pytest.mark.parametrize(
    ("tables", "counts"),
    [
        pytest.param(TABLES, [7], id="a block is one batch"),
        pytest.param(random_tables(3000, 1, 1, 1, 1), [2, 2, 1], id="a crowd pads few other frames"),
        pytest.param([*TABLES[:2], np.zeros((0, 6)), *TABLES[2:]], [2, 1, 5], id="float64 promotes no other frame"),
        pytest.param([], [], id="no frames"),
    ],
)
def test_tables_are_grouped_in_order(tables, counts):
    batches = list(group_tables(tables))
    assert [batch.count for batch in batches] == counts
    np.testing.assert_equal([table for batch in batches for table in batch.split()], tables)
