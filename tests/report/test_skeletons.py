"""People drawn as skeletons."""

import numpy as np
import pytest

from features.datasets.people import make_people
from features.report.colours import GREY, HEAT_COLOURS, ID_COLOURS, score_colour, score_colour_indices
from features.report.drawing import (
    MAX_LABELS,
    draw_colour_bar,
    draw_ids,
    draw_people,
    draw_scores,
    id_colour,
    label_position,
    people_at,
    visible_keypoints,
)
from features.report.media.text import BLACK, WHITE, Pen, contrast_colour, draw_label
from tests.report.sample import walkers

GROUND = np.full((180, 320, 3), 90, np.uint8)
LARGE = np.full((720, 1280, 3), 90, np.uint8)
LEFT_ANKLE, LEFT_KNEE = 15, 13


def large():
    """Return the keypoints of a person scaled to the large image."""
    keypoints = walkers(1).keypoints.copy()
    keypoints[..., :2] *= 4
    return keypoints


def red_mask(picture):
    """Return the mask of red pixels."""
    return (picture[..., 0] > 200) & (picture[..., 1:] < 60).all(axis=2)


def test_bones_connect_visible_joints():
    (body,) = large()
    image = red_mask(draw_people(LARGE, body[None], [(255, 0, 0)]))
    for joint in ((body[LEFT_KNEE] + body[LEFT_ANKLE]) / 2, body[LEFT_ANKLE]):
        assert image[round(joint[1]), round(joint[0])]


@pytest.mark.parametrize(
    "joint",
    [(0, 0, 0), (244, 640, 0.29), (np.nan, 640, 0.9), (244, 640, np.nan)],
    ids=["missing", "weak", "no place", "no score"],
)
def test_joints_that_are_missing_or_weak_are_left_out(joint):
    keypoints = large()
    keypoints[0, LEFT_ANKLE] = joint
    image = red_mask(draw_people(LARGE, keypoints, [(255, 0, 0)]))
    assert visible_keypoints(keypoints).sum() == 16
    assert not image[600:680, 210:280].any()
    assert not image[:20, :20].any()


@pytest.mark.parametrize(("limit", "shown"), [(0.0, 16), (0.5, 9), (1.1, 0)])
def test_joint_score_threshold_is_configurable(limit, shown):
    keypoints = walkers(1).keypoints.copy()
    keypoints[0, :, 2] = np.arange(17) / 16  # the first joint is missing
    assert visible_keypoints(keypoints, limit).sum() == shown


def test_input_frame_is_not_modified():
    draw_ids(GROUND, walkers(3))
    assert (GROUND == 90).all()


def test_frame_without_people_is_unchanged():
    np.testing.assert_array_equal(draw_ids(GROUND, walkers(0)), GROUND)


def test_colour_depends_only_on_the_track_id():
    assert id_colour(3) == ID_COLOURS[3] == id_colour(3 + len(ID_COLOURS))
    assert id_colour(-1) == GREY
    both, alone = draw_ids(GROUND, walkers(2)), draw_ids(GROUND, walkers(1))
    np.testing.assert_array_equal(both[:, :80], alone[:, :80])


def test_tracked_people_are_labelled_next_to_the_head():
    people = walkers(2)
    named = draw_ids(GROUND, people)
    colours = [id_colour(person) for person in people.ids.tolist()]
    written = (named != draw_people(GROUND, people.keypoints, colours)).any(axis=2)
    columns, rows = np.nonzero(written)[::-1]
    assert rows.max() < 45 and set(np.unique(columns // 90)) == {0, 1}
    nameless = make_people(people.frames, np.full(2, -1), people.keypoints)
    np.testing.assert_array_equal(draw_ids(GROUND, nameless), draw_people(GROUND, people.keypoints, [GREY, GREY]))


@pytest.mark.parametrize(("hidden", "beside"), [((), (58, 38)), ((0, 1, 2, 3, 4), (64, 55))], ids=["head", "no head"])
def test_label_falls_back_to_the_highest_joint(hidden, beside):
    (body,) = walkers(1).keypoints
    shown = np.array([joint not in hidden for joint in range(17)])
    assert label_position(body, shown) == beside


def test_colours_of_scores_rise_evenly_in_lightness():
    linear = (np.array(HEAT_COLOURS) / 255) ** 2.2
    lightness = 116 * np.cbrt(linear @ [0.2126, 0.7152, 0.0722]) - 16
    assert (np.diff(lightness) > 4).all()


@pytest.mark.parametrize(
    ("score", "colour"),
    [
        (0, HEAT_COLOURS[0]),
        (-9, HEAT_COLOURS[0]),
        (1.3, HEAT_COLOURS[1]),
        (7.99, HEAT_COLOURS[-1]),
        (8, HEAT_COLOURS[-1]),
        (99, HEAT_COLOURS[-1]),
        (np.nan, GREY),
    ],
)
def test_scores_map_to_the_colour_scale(score, colour):
    assert score_colour(score, 0, 8) == colour


def test_zero_width_scale_uses_the_highest_colour():
    assert score_colour_indices(np.array([2.0, np.nan]), 2, 2).tolist() == [len(HEAT_COLOURS) - 1, -1]


def test_highest_score_is_drawn_on_top():
    keypoints = np.repeat(walkers(1).keypoints, 2, axis=0)
    people = make_people(np.zeros(2), np.arange(2), keypoints)
    place = tuple(np.rint(keypoints[0, LEFT_ANKLE, 1::-1]).astype(int))
    assert draw_scores(GROUND, people, np.array([8.0, 1.0]), 0, 8)[place].tolist() == list(HEAT_COLOURS[-1])


def test_narrow_scale_gets_enough_decimals(monkeypatch):
    written = []
    monkeypatch.setattr("features.report.drawing.draw_label", lambda picture, text, *rest: written.append(text))
    keypoints = np.repeat(walkers(1).keypoints, 2, axis=0)
    people = make_people(np.zeros(2), np.arange(2), keypoints)
    draw_scores(GROUND, people, np.array([12.9871, 13.0127]), 12.9, 13.1)
    assert written == ["12.987", "13.013"]


def test_only_the_highest_scores_are_labelled_in_a_crowd():
    count = MAX_LABELS + 3
    keypoints = np.repeat(walkers(1).keypoints, count, axis=0)
    keypoints[..., 0] += 35 * np.arange(count)[:, None]
    people = make_people(np.zeros(count), np.arange(count), keypoints)
    scores = np.arange(count) / 10
    bare = draw_people(GROUND, keypoints, [score_colour(score, 0, 1) for score in scores])
    written = (draw_scores(GROUND, people, scores, 0, 1) != bare).any(axis=(0, 2))
    assert not written[: 35 * 2].any() and written[35 * 4 :].any()


def test_colour_bar_is_drawn_in_a_corner_if_it_fits():
    image = draw_colour_bar(GROUND, 0, 8)
    changed = np.argwhere((image != GROUND).any(axis=2))
    assert changed.min(axis=0)[0] > 150 and changed.min(axis=0)[1] > 200
    for colour in HEAT_COLOURS:
        assert (image == colour).all(axis=2).any()
    tiny = np.zeros((20, 30, 3), np.uint8)
    np.testing.assert_array_equal(draw_colour_bar(tiny, 0, 8), tiny)


def test_the_people_of_one_frame():
    people = make_people(np.array([0, 2, 2]), np.array([5, 6, 7]), np.zeros((3, 17, 3)))
    assert [people_at(people, frame).ids.tolist() for frame in range(4)] == [[5], [], [6, 7], []]


def test_lines_and_text_scale_with_the_image():
    pens = [Pen.of(np.zeros((side, 2 * side, 3), np.uint8)) for side in (180, 480, 720, 1080, 4000)]
    for name in ("line", "dot", "edge", "font"):
        sizes = [getattr(pen, name) for pen in pens]
        assert sizes == sorted(sizes) and sizes[0] < sizes[-1]
    assert pens[0].height <= 180 / 20 and pens[-1].font == 1.2


@pytest.mark.parametrize("at", [(-20, -20), (400, 400), (100, 50)])
def test_label_stays_inside_the_image(at):
    image = GROUND.copy()
    draw_label(image, "12", at, (255, 0, 0), Pen.of(image))
    assert (image == (255, 0, 0)).all(axis=2).sum() > 20


@pytest.mark.parametrize(("colour", "letters"), [((240, 228, 66), BLACK), ((106, 0, 168), WHITE), ((0, 0, 0), WHITE)])
def test_text_colour_contrasts_with_the_background(colour, letters):
    assert contrast_colour(colour) == letters
