"""Detector preprocessing, output decoding and non-maximum suppression."""

import cv2
import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from features.extract.boxes.decode import (
    decode_nanodet,
    decode_raw_yolox,
    letterbox,
    non_max_suppression,
    to_bgr_input,
    yolox_grid,
)
from features.utils.iou import box_iou


@pytest.mark.parametrize(
    ("height", "width", "filled"),
    [
        (208, 416, (208, 416)),
        (416, 208, (416, 208)),
        (100, 200, (208, 416)),
        (433, 769, (234, 416)),
        (1, 999, (1, 416)),
    ],
)
def test_letterbox_pads_with_grey_at_the_bottom_and_right(height, width, filled):
    (canvas,), (ratio,), _ = letterbox([np.full((height, width, 3), 7, np.uint8)], 416, 416)
    assert canvas.shape == (416, 416, 3) and ratio == min(416 / height, 416 / width)
    is_image = (canvas == 7).all(axis=2)
    assert is_image[: filled[0], : filled[1]].all() and is_image.sum() == filled[0] * filled[1]
    assert (canvas[~is_image] == 114).all()


def test_input_is_bgr():
    canvas = np.zeros((1, 4, 4, 3), np.uint8)
    canvas[..., 0] = 200
    assert to_bgr_input(canvas, None, None)[0, :, 0, 0].tolist() == [0, 0, 200]
    normalised = to_bgr_input(canvas, np.array([1, 2, 3]), np.array([1, 2, 4]))
    assert normalised[0, :, 0, 0].tolist() == [-1, -1, 49.25]


def test_grid_is_ordered_by_stride_then_row():
    cells, strides = yolox_grid(64, 32)
    assert len(cells) == 8 * 4 + 4 * 2 + 2
    assert cells[:5].tolist() == [[0, 0], [1, 0], [2, 0], [3, 0], [0, 1]]
    assert strides[[0, 31, 32, 39, 40], 0].tolist() == [8, 8, 16, 16, 32]


def test_raw_yolox_row_holds_offset_log_size_and_probabilities():
    output = np.zeros((42, 7), np.float32)
    output[33] = [0.5, 0.25, np.log(2), 0, 0.9, 0.5, 0.8]
    (boxes,) = decode_raw_yolox(output[None], 64, 32, 0.4)
    # Cell 33: stride 16, column 1, row 0; centre (24, 4), 32 x 16.
    np.testing.assert_allclose(boxes, [[8, -4, 40, 12, 0.45, 0], [8, -4, 40, 12, 0.72, 1]], atol=1e-5)


def bins_of(distances, count):
    """Return log-probabilities (4 x count) with these distances as means, each split between two adjacent bins."""
    low, fractions = np.divmod(np.asarray(distances, float), 1)
    probabilities = np.full((4, count), 1e-9)
    for side, (index, fraction) in enumerate(zip(low.astype(int), fractions, strict=True)):
        probabilities[side, index], probabilities[side, index + 1] = 1 - fraction + 1e-9, fraction + 1e-9
    return np.log(probabilities).ravel()


def test_nanodet_measures_in_bins_from_the_centre_and_nanodet_plus_from_the_corner():
    """The canvas is 96 x 160, so cells of stride 64 extend past its border."""
    outputs = {
        stride: (np.zeros((count, 3)), np.zeros((count, 44))) for stride, count in ((8, 240), (16, 60), (32, 15))
    }
    scores, bins = outputs[32]
    scores[7, 1], bins[7] = 0.9, bins_of([1.5, 0.25, 2, 1], 11)
    boxes = decode_nanodet([part for pair in outputs.values() for part in reversed(pair)], 96, 160, 0.5)
    # Cell 7 of stride 32: column 2, row 1; centre (80, 48).
    np.testing.assert_allclose(boxes, [[80 - 48, 48 - 8, 80 + 64, 48 + 32, 0.9, 1]], atol=1e-3)

    joined = np.zeros((240 + 60 + 15 + 6, 3 + 32))
    joined[240 + 60 + 7] = [0, 0.9, 0, *bins_of([1.5, 0.25, 2, 1], 8)]
    joined[240 + 60 + 15 + 5] = [0, 0, 0.8, *bins_of([1, 1, 0, 0], 8)]
    boxes = decode_nanodet([joined], 96, 160, 0.5)
    # The last cell of stride 64: column 2, row 1; corner (128, 64).
    expected = [[64 - 48, 32 - 8, 64 + 64, 32 + 32, 0.9, 1], [64, 0, 128, 64, 0.8, 2]]
    np.testing.assert_allclose(boxes, expected, atol=1e-3)


def table(rows):
    return np.array(rows, np.float32).reshape(-1, 6)


@pytest.mark.parametrize(
    ("rows", "kept"),
    [
        ([[0, 0, 10, 10, 0.5, 0], [0, 0, 10, 9, 0.9, 0]], [1]),
        ([[0, 0, 10, 10, 0.5, 0], [0, 0, 10, 9, 0.9, 1]], [1, 0]),
        ([[0, 0, 10, 10, 0.5, 0], [20, 0, 30, 10, 0.9, 0]], [1, 0]),
        ([[0, 0, 10, 10, 0.9, 0], [4, 0, 14, 10, 0.8, 0], [8, 0, 18, 10, 0.7, 0]], [0, 1, 2]),
        ([[0, 0, 10, 10, 0.9, 0], [3, 0, 13, 10, 0.8, 0], [6, 0, 16, 10, 0.7, 0]], [0, 2]),
        ([], []),
    ],
    ids=["the better stays", "of two classes both", "apart", "below the threshold", "gone boxes suppress none", "none"],
)
def test_non_max_suppression(rows, kept):
    np.testing.assert_array_equal(non_max_suppression(table(rows), 0.45, 100), table([rows[row] for row in kept]))


def test_non_max_suppression_respects_the_limit():
    rows = [[20 * index, 0, 20 * index + 10, 10, index / 10, 0] for index in range(9)]
    assert non_max_suppression(table(rows), 0.45, 2)[:, 4].tolist() == pytest.approx([0.8, 0.7])


@given(st.integers(0, 2**32 - 1), st.integers(0, 25))
def test_non_max_suppression_is_idempotent_and_leaves_low_iou(seed, count):
    random = np.random.default_rng(seed)
    corners = random.uniform(0, 40, (count, 2))
    boxes = np.concatenate([corners, corners + random.uniform(1, 30, (count, 2)), random.uniform(0, 1, (count, 1))], 1)
    boxes = np.concatenate([boxes, random.integers(0, 2, (count, 1))], 1)
    kept = non_max_suppression(boxes, 0.45, 100)
    overlapping = (box_iou(kept, kept) > 0.45) & (kept[:, None, 5] == kept[None, :, 5])
    assert (np.diff(kept[:, 4]) <= 0).all() and not np.triu(overlapping, 1).any()
    np.testing.assert_array_equal(non_max_suppression(kept, 0.45, 100), kept)


def test_raw_yolox_gives_each_image_of_a_batch_its_own_boxes():
    outputs = np.random.default_rng(0).random((5, 42, 8), np.float32)
    outputs[[0, 2, 4], :, 4] = 0  # nothing in the first, the middle and the last image
    tables = decode_raw_yolox(outputs, 64, 32, 0.4)
    assert [len(table) > 0 for table in tables] == [False, True, False, True, False]
    np.testing.assert_equal(tables, [decode_raw_yolox(output[None], 64, 32, 0.4)[0] for output in outputs])


def test_raw_yolox_keeps_the_product_of_two_negative_values():
    output = np.zeros((1, 42, 6), np.float32)
    output[0, 3, 4:] = -0.1, -5
    assert decode_raw_yolox(output, 64, 32, 0.4)[0][:, 4].tolist() == [0.5]


def test_a_centred_letterbox_resizes_each_frame_into_the_middle():
    frames = [np.random.default_rng(0).integers(0, 256, (*size, 3), np.uint8) for size in ((30, 100), (100, 30))]
    canvases, ratios, offsets = letterbox(frames, 50, 50, centred=True)
    assert (ratios, offsets.tolist()) == ([0.5, 0.5], [[0, 17, 0, 17], [17, 0, 17, 0]])
    np.testing.assert_array_equal(canvases[0, 17:32], cv2.resize(frames[0], (50, 15)))
    np.testing.assert_array_equal(canvases[1, :, 17:32], cv2.resize(frames[1], (15, 50)))
    assert (np.delete(canvases[1], slice(17, 32), axis=1) == 114).all()
