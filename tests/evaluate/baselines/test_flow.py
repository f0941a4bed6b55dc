"""One pass over the flow gives, bit for bit, what the baselines' definitions give frame by frame."""

import numpy as np
import pytest

from features.evaluate.baselines.flow import measure_flow
from features.store.arrays.table import Table

# A fractional, a clipped, an empty and a large box, with the pixels that each covers.
BOXES = np.array([[2.2, 3.5, 20, 9.1], [-5, 80, 30, 200], [9, 9, 4, 30], [1, 1, 129, 89]], np.float32)
PIXELS = [np.s_[4:10, 3:20], np.s_[80:, :30], None, np.s_[1:89, 1:129]]


def table_of(counts):
    values = np.concatenate([BOXES[:count] for count in counts])
    return Table(values=values, frame_offsets=np.cumsum([0, *counts]), columns=("x1", "y1", "x2", "y2"))


@pytest.mark.parametrize(("fields", "frames"), [(16, 17), (19, 20), (19, 19)])
def test_means_of_frames_and_boxes(fields, frames):
    flow = np.random.default_rng(0).normal(size=(fields, 2, 90, 130)).astype(np.float32)
    flow[3, 1, 5:7] = np.nan
    flow[7] = np.nan
    counts = [frame % 5 for frame in range(frames)]
    means = measure_flow(flow, frames, table_of(counts))

    of_boxes = []
    for frame, count in enumerate(counts):
        length = np.hypot(*flow[min(frame, fields - 1)])
        assert means.of_frames[frame] == (0 if frame == 7 else np.nanmean(length, dtype=np.float64))
        of_boxes += [np.nan_to_num(length)[pixels].mean() if pixels else 0 for pixels in PIXELS[:count]]
    np.testing.assert_array_equal(means.of_boxes, of_boxes)


def test_a_single_frame_has_no_motion():
    means = measure_flow(np.zeros((0, 2, 90, 130), np.float32), 1, table_of([2]))
    assert (means.of_frames.tolist(), means.of_boxes.tolist()) == ([0], [0, 0])


@pytest.mark.parametrize("size", [(1, 1), (3, 7), (72, 96), (91, 131), (300, 857)])
def test_values_of_any_magnitude_keep_the_bits_of_hypot_on_whole_blocks(size):
    random = np.random.default_rng(0)
    shape = (4, 2, *size)
    flow = (random.normal(size=shape) * 10 ** random.uniform(-6, 4, shape)).astype(np.float32)
    expected = np.hypot(flow[:, 0], flow[:, 1]).reshape(4, -1).sum(axis=1, dtype=np.float64) / np.prod(size)
    np.testing.assert_array_equal(measure_flow(flow, 4).of_frames, expected)
