"""RBDC, TBDC and the pixel-level criterion."""

from pathlib import Path

import numpy as np
import pytest

from features.evaluate.metrics.frame_level import LabelledFrames, auc
from features.evaluate.metrics.localisation import RegionBoxes, pixel_level_score, rbdc_tbdc, score_map
from features.utils.iou import inclusive_iou

GOLDEN = np.load(Path(__file__).parents[2] / "golden/lbrspr/rbdc_tbdc.npz")


def regions(rows: np.ndarray, boxes_from: int) -> RegionBoxes:
    frame = rows[:, boxes_from - 1].astype(np.int64)
    return RegionBoxes(rows[:, 0].astype(np.int64), frame, rows[:, boxes_from : boxes_from + 4])


@pytest.mark.parametrize(("alpha", "beta"), [(0.1, 0.1), (0.5, 0.5)])
@pytest.mark.parametrize("frames", [10, 120])
def test_matches_the_reference_script(alpha: float, beta: float, frames: int) -> None:
    truth, detections = GOLDEN["gt"], GOLDEN["det"]
    result = rbdc_tbdc(
        regions(truth, 3), truth[:, 1].astype(int), regions(detections, 2), detections[:, 6], frames, alpha, beta
    )
    assert result == pytest.approx(GOLDEN[f"a{alpha}_b{beta}_n{frames}"], abs=1e-12)


def one(video: int, frame: int, *box: float) -> RegionBoxes:
    return RegionBoxes(np.array([video]), np.array([frame]), np.array([box], float))


@pytest.mark.parametrize(
    ("detection", "expected"),
    [
        pytest.param(one(0, 3, 0, 0, 9, 9), (1, 1), id="found at once"),
        pytest.param(one(0, 4, 0, 0, 9, 9), (0, 0), id="another frame"),
        pytest.param(one(1, 3, 0, 0, 9, 9), (0, 0), id="another video"),
        pytest.param(one(0, 3, 50, 50, 59, 59), (0, 0), id="another place"),
    ],
)
def test_one_region_and_one_detection(detection: RegionBoxes, expected: tuple[float, float]) -> None:
    result = rbdc_tbdc(one(0, 3, 0, 0, 9, 9), np.array([0]), detection, np.array([1.0]), frames=5)
    assert result == pytest.approx(expected)


def test_without_detections_nothing_is_found() -> None:
    nothing = RegionBoxes(np.zeros(0, int), np.zeros(0, int), np.zeros((0, 4)))
    assert rbdc_tbdc(one(0, 0, 0, 0, 9, 9), np.array([0]), nothing, np.zeros(0), frames=5) == (0, 0)


def test_without_regions_it_is_undefined() -> None:
    nothing = RegionBoxes(np.zeros(0, int), np.zeros(0, int), np.zeros((0, 4)))
    with pytest.raises(ValueError, match="undefined"):
        rbdc_tbdc(nothing, np.zeros(0, int), one(0, 0, 0, 0, 9, 9), np.array([1.0]), frames=5)


def test_iou_includes_both_end_pixels() -> None:
    assert inclusive_iou(
        np.array([0, 0, 9, 9.0]), np.array([[0, 0, 4, 9], [9, 9, 9, 9], [10, 0, 12, 9.0]])
    ).tolist() == [
        0.5,
        0.01,
        0.0,
    ]


def test_frame_is_detected_once_40_percent_of_its_mask_is_covered() -> None:
    rendered, mask = np.arange(10.0).reshape(1, 10), np.zeros((1, 10), bool)
    mask[0, :5] = True  # scores 0..4; two of five pixels are marked from threshold 3 down
    assert pixel_level_score(rendered, mask) == 3
    assert pixel_level_score(rendered, ~np.ones((1, 10), bool)) == 9


def test_pixel_level_roc_requires_the_correct_location() -> None:
    """Both cases have the same frame scores, but one marks the abnormal frame in the wrong location."""
    mask = np.zeros((20, 20), bool)
    mask[:5, :5] = True
    right = score_map(np.array([[0, 0, 5, 5, 2.0]]), 20, 20, -20)
    wrong = score_map(np.array([[10, 10, 15, 15, 2.0]]), 20, 20, -20)
    normal = score_map(np.array([[0, 0, 5, 5, 1.0]]), 20, 20, -20)
    empty = np.zeros((20, 20), bool)
    for rendered, expected in ((right, 1.0), (wrong, 0.0)):
        scores = np.array([pixel_level_score(rendered, mask), pixel_level_score(normal, empty)])
        assert auc(LabelledFrames(np.array([1, 0]), scores)).value == expected


def test_a_score_map_holds_the_highest_score_and_rounds_corners_up() -> None:
    rendered = score_map(np.array([[0.2, 0, 3, 2, 1.0], [2, 1, 9, 9, 5.0]]), 3, 4, -20)
    assert rendered.tolist() == [[-20, 1, 1, -20], [-20, 1, 5, 5], [-20, -20, 5, 5]]
