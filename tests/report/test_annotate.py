"""Annotating a frame with detections, scores and alarms."""

import numpy as np
import pytest

from features.report.annotate import (
    PANEL_COLOUR,
    TARGET_SHORT_SIDE,
    annotate_frame,
    detection_colour,
    detection_label,
    resample_scores,
)
from features.report.colours import GREY
from features.report.frame_info import FrameDetection, FrameInfo, ScoreCurve
from features.report.media.overlays import DEFAULT_COLOUR, HIGHLIGHT_COLOUR
from features.report.media.text import Pen
from tests.report.sample import walkers

FRAME = np.full((480, 640, 3), 90, np.uint8)
SCORES = np.array([0.0, 0.5, 3.0, 0.2])
CURVE = ScoreCurve(SCORES, 1.0)
BOX = (100, 100, 200, 300)


def has(picture, colour):
    """Return whether a colour fills a region of the image."""
    return (picture == colour).all(axis=2).sum() > 200


def test_frame_without_annotations_is_unchanged():
    np.testing.assert_array_equal(annotate_frame(FRAME, FrameInfo()), FRAME)


def test_input_frame_is_not_modified():
    annotate_frame(FRAME, FrameInfo([FrameDetection(BOX, walkers(1).keypoints[0])], "0:01.0", "model", CURVE))
    assert (FRAME == 90).all()


@pytest.mark.parametrize("size", [(240, 360), (96, 128), (480, 856), (1080, 1920), (854, 480)])
def test_text_is_readable_at_any_frame_size(size):
    image = annotate_frame(np.zeros((*size, 3), np.uint8), FrameInfo())
    assert min(image.shape[:2]) >= 0.75 * TARGET_SHORT_SIDE and Pen.of(image).height >= 9
    assert image.shape[0] * size[1] == image.shape[1] * size[0]


@pytest.mark.parametrize("size", [(1, 1), (1, 20_000), (20_000, 10), (5, 3)])
def test_a_frame_of_any_shape_is_annotated(size):
    image = annotate_frame(
        np.zeros((*size, 3), np.uint8), FrameInfo([FrameDetection(BOX)], "0:01.0", "model", CURVE, now=2)
    )
    assert max(image.shape[:2]) <= max(*size, 4 * TARGET_SHORT_SIDE) * 1.2 and image.shape[0] > size[0]


def test_boxes_are_enlarged_with_the_frame():
    image = annotate_frame(np.zeros((240, 360, 3), np.uint8), FrameInfo([FrameDetection((50, 60, 90, 200))]))
    assert image[300, 100].tolist() == image[300, 180].tolist() == list(DEFAULT_COLOUR)


@pytest.mark.parametrize(("now", "filled"), enumerate([False, False, True, False]))
def test_the_alarm_bar_is_filled_while_the_score_is_above_the_threshold(now, filled):
    bar = annotate_frame(FRAME, FrameInfo(clock="0:01.0", curve=CURVE, now=now))[480:490]
    assert has(bar, HIGHLIGHT_COLOUR) == filled and has(bar, PANEL_COLOUR) != filled


def test_a_model_without_a_threshold_gives_no_alarm():
    known = FrameInfo(curve=ScoreCurve(SCORES), now=2)
    assert not known.alarm and not has(annotate_frame(FRAME, known), HIGHLIGHT_COLOUR)


def test_curve_shows_future_alarms():
    curve = annotate_frame(FRAME, FrameInfo(curve=CURVE, now=0))[-60:]
    strong = (curve[..., 0] > 1.5 * curve[..., 2]) & (curve[..., 0] > 90)
    assert np.flatnonzero(strong.any(axis=0)).min() > 0 and strong.any()


@pytest.mark.parametrize("scores", [[0, 1, 1e6], [0, 0, 0.1], [5, 6, 7], [np.nan, 0, 2], [-np.inf] * 3])
def test_any_scores_can_be_plotted(scores):
    image = annotate_frame(FRAME, FrameInfo(curve=ScoreCurve(np.array(scores, np.float64), 1.0), now=1))
    assert image.shape[0] > 540


def test_threshold_stays_visible_with_very_high_scores():
    low, high = ScoreCurve(np.array([0.0, 1e6]), 1.0).scale
    assert 0.2 <= (1 - low) / (high - low) <= 0.7


@pytest.mark.parametrize(("threshold", "top"), [(0.5, 1.0), (1.5, 2.25), (2.5, 1.0), (-1.0, 1.0)])
def test_curve_stays_visible_with_a_very_high_threshold(threshold, top):
    assert ScoreCurve(np.array([0.0, 1.0]), threshold).scale == (0, top)


def test_unusual_detection_is_highlighted():
    detections = [
        FrameDetection(BOX, score=0.2),
        FrameDetection((300, 100, 400, 300), score=3.0, reason="too fast", unusual=True),
    ]
    image = annotate_frame(FRAME, FrameInfo(detections))
    assert image[200, 300].tolist() == list(HIGHLIGHT_COLOUR) and image[200, 100].tolist() == list(DEFAULT_COLOUR)


@pytest.mark.parametrize("unusual", [False, True])
def test_a_person_is_a_skeleton_and_only_the_unusual_one_has_a_box(unusual):
    person = FrameDetection(BOX, walkers(1).keypoints[0], track=3, unusual=unusual)
    image = annotate_frame(FRAME, FrameInfo([person]))
    assert (image[290, 100].tolist() == list(HIGHLIGHT_COLOUR)) == unusual
    assert (image != FRAME).any()


def test_an_untracked_skeleton_is_grey_unless_it_is_anomalous():
    joints = np.ones((17, 3))
    assert detection_colour(FrameDetection(joints=joints)) == GREY
    assert GREY not in {detection_colour(FrameDetection(joints=joints, track=track)) for track in range(20)}
    assert detection_colour(FrameDetection(joints=joints, unusual=True)) == HIGHLIGHT_COLOUR
    assert detection_colour(FrameDetection(box=(0, 0, 9, 9))) == DEFAULT_COLOUR


def test_no_track_uses_the_highlight_colour():
    assert HIGHLIGHT_COLOUR not in {detection_colour(FrameDetection(track=track)) for track in range(20)}


@pytest.mark.parametrize(
    ("thing", "text"),
    [
        (FrameDetection(name="car"), "car"),
        (FrameDetection(track=3, score=0.5), "3 · 0.5"),
        (FrameDetection(name="person", track=3, score=2.0, reason="too fast", unusual=True), "person 3 · too fast · 2"),
        (FrameDetection(name="person", reason="too fast"), "person"),
        (FrameDetection(), ""),
    ],
)
def test_detection_label_shows_the_known_fields(thing, text):
    assert detection_label(thing, 0, 1) == text


@pytest.mark.parametrize("count", [5, 1000])
def test_resampling_keeps_peaks(count):
    scores = np.zeros(count)
    scores[count // 2] = 1
    assert resample_scores(scores, 101).shape == (101,) and resample_scores(scores, 101).max() == 1


@pytest.mark.parametrize("width", [270, 480, 640])
def test_a_long_reason_stays_between_the_clock_and_the_edge(width):
    frame = FRAME[:, :width]
    clock = annotate_frame(frame, FrameInfo(clock="0:01.0"))
    both = annotate_frame(frame, FrameInfo(clock="0:01.0", reason="alarms off: " + "camera covered " * 9))
    clock_columns = np.flatnonzero((clock[-12:] != PANEL_COLOUR).any((0, 2)))
    reason_columns = np.flatnonzero((both != clock).any((0, 2)))
    assert clock_columns[-1] < reason_columns[0] < both.shape[1] // 2 < reason_columns[-1] < both.shape[1] - 1
