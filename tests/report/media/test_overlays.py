"""Preview overlays: scored boxes, and the tracked unusual object."""

import numpy as np
import pytest

from features.evaluate.events.ranking import DescribedEvent
from features.models.events import AnomalyEvent
from features.report.media.overlays import (
    DEFAULT_COLOUR,
    HIGHLIGHT_COLOUR,
    MAX_GAP_FRAMES,
    boxes_overlay,
    event_overlay,
    track_box,
)

GREY = np.full((180, 320, 3), 128, np.uint8)


def walk(frames: range, left: float, step: float, score: float = 1.0) -> list[list[float]]:
    """Return the rows of a 20 x 40 pixel object that moves `step` pixels per frame."""
    return [
        [frame, left + step * (frame - frames[0]), 60, left + 20 + step * (frame - frames[0]), 100, score]
        for frame in frames
    ]


def table(*rows: list[list[float]]) -> np.ndarray:
    return np.array(sorted(row for part in rows for row in part), float)


def coloured(picture: np.ndarray, colour: tuple[int, int, int]) -> np.ndarray:
    return (picture == colour).all(axis=2)


def test_the_highest_box_of_a_frame_has_its_own_colour():
    rendered = boxes_overlay(table(walk(range(3), 20, 0, 0.2), walk(range(3), 200, 0, 0.9)))(GREY, 1, 1.0)
    assert coloured(rendered, DEFAULT_COLOUR)[:, :100].any() and coloured(rendered, HIGHLIGHT_COLOUR)[:, 150:].any()
    assert not coloured(rendered, HIGHLIGHT_COLOUR)[:, :100].any() and (GREY == 128).all()


def test_boxes_are_scaled_with_the_image():
    rendered = boxes_overlay(table(walk(range(1), 200, 0)))(GREY, 0, 0.5)
    assert np.nonzero(coloured(rendered, HIGHLIGHT_COLOUR))[1].mean() == pytest.approx(105, abs=2)


def test_frame_without_objects_is_unchanged():
    np.testing.assert_array_equal(boxes_overlay(np.zeros((0, 6)))(GREY, 0, 1.0), GREY)


@pytest.mark.parametrize("box", [[-50, -50, 20, 20], [310, 170, 900, 900], [100, 100, 100, 100], [90, 90, 50, 50]])
def test_out_of_bounds_boxes_do_not_crash(box):
    boxes_overlay(np.array([[0, *box, 1.0]], float))(GREY, 0, 1.0)


def test_object_is_tracked_past_others_and_over_gaps():
    there = [row for row in walk(range(20), 20, 3) if row[0] not in (7, 8)]
    places = track_box(table(there, walk(range(20), 200, 0)), 10, np.array([50, 60, 70, 100]))
    assert sorted(places) == list(range(20))
    assert places[0][0] == 20 and places[19][0] == 77


def test_track_ends_at_a_long_gap():
    there = [row for row in walk(range(40), 20, 0) if not 10 <= row[0] <= 10 + MAX_GAP_FRAMES]
    assert max(track_box(table(there), 0, np.array([20, 60, 40, 100]))) == 9


def test_event_overlay_draws_only_the_unusual_object():
    objects = table(walk(range(9), 20, 0), walk(range(9), 200, 0))
    draw = event_overlay(objects, DescribedEvent(AnomalyEvent(2, 6, 4, 1.0), "too fast", (200, 60, 220, 100), 4))
    columns = np.nonzero(coloured(draw(GREY, 6, 1.0), HIGHLIGHT_COLOUR))[1]
    assert columns.min() > 190
    np.testing.assert_array_equal(
        event_overlay(objects, DescribedEvent(AnomalyEvent(2, 6, 4, 1.0)))(GREY, 4, 1.0), GREY
    )
