"""The baseline "largest mean flow in a box" on a worked example."""

import numpy as np

from features.evaluate.baselines.catalogue import BASELINES
from features.extract.boxes.backend import COLUMNS
from features.extract.objects.recipe import to_box_rows
from features.store.arrays.table import Table

FLOW = BASELINES["largest mean flow in a box"]


class Stored(dict[str, np.ndarray]):
    """A mock artifact with a table of boxes."""

    def table(self, name: str) -> Table:
        return Table(self[name], COLUMNS, self["frame_offsets"])


def test_score_is_that_of_the_fastest_box() -> None:
    flow = np.zeros((2, 2, 10, 20), np.float32)
    flow[0, :, :, 10:] = [[[3]], [[4]]]
    flow[1, 0, :, :10] = np.nan
    boxes = to_box_rows(np.array([[0, 0, 10, 10], [5, 0, 15, 10], [30, 0, 40, 10], [0, 0, 10, 10]]))
    stored = {"flow": {"flow": flow}, "boxes": Stored(boxes=boxes, frame_offsets=np.array([0, 3, 4, 4]))}
    assert FLOW.compute(stored, 3).tolist() == [2.5, 0, 0]
    assert FLOW.objects is not None
    assert FLOW.objects(stored)[:, [0, 5]].tolist() == [[0, 0], [0, 2.5], [0, 0], [1, 0]]
