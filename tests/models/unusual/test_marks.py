"""Events that users mark as normal count as usual at that location and up to that magnitude."""

import numpy as np
import pytest

from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.unusual.marks import CameraFeedback, Mark, cover_with_areas, merge_marks
from features.models.unusual.recipe import UnusualRecipe

HERE = Mark(camera="c", speeds=((0.0, 0.0, 0.5, 1.0, 0.3),), name="a", since=3, until=5)


def test_mark_covers_only_its_area_and_speed() -> None:
    speeds = np.array([[[0.3, 0.3], [0.4, 0.01]]])
    result = CameraFeedback.before(["b", "c"], [HERE]).times(speeds * 10, speeds)
    np.testing.assert_allclose(result, [[[1, 3], [4, 0.1]]])


def test_mark_applies_only_to_its_camera() -> None:
    assert CameraFeedback.before(["b"], [HERE]) == CameraFeedback()


def test_only_the_marked_reasons_count_as_usual() -> None:
    feedback = CameraFeedback(persons=((0.0, 0.5, 1.0, 1.0, 2.0, 0.0, 1.0),))
    rarity = np.array([[2, 3, 0.5], [2, 3, 0.5]], np.float32)
    feet = np.array([[0.5, 1.2], [0.5, 0.2]])  # one is cut off by the bottom edge, the other is elsewhere
    np.testing.assert_array_equal(feedback.rarity(rarity, feet), [[0, 3, 0], [2, 3, 0.5]])


def test_areas_cover_the_locations_and_their_neighbours() -> None:
    places, speeds = np.array([[0.11, 0.5], [0.13, 0.5], [0.9, 0.97]]), np.array([[0.2], [0.5], [0.1]])
    areas = cover_with_areas(places, speeds)
    assert areas[:3] == ((0.05, 0.45, 0.2, 0.5, 0.5), (0.05, 0.5, 0.2, 0.55, 0.5), (0.05, 0.55, 0.2, 0.6, 0.5))
    assert areas[3:] == ((0.85, 0.9, 1.0, 0.95, 0.1), (0.85, 0.95, 1.0, 1.0, 0.1))


def test_merged_mark_covers_each_original() -> None:
    first, second = (
        Mark(camera="c", speeds=cover_with_areas(np.array([[x, 0.5]]), np.array([[x]])), times=x) for x in (0.3, 0.4)
    )
    both, grid = merge_marks([first, second]), np.full((1, 40, 40), 0.35)
    assert both.times == 0.4 and len(both.speeds) == 3
    apart = [CameraFeedback.before("c", [mark]).times(grid * 9, grid) == 1 for mark in (first, second)]
    assert ((CameraFeedback.before("c", [both]).times(grid * 9, grid) == 1) >= np.any(apart, axis=0)).all()


def test_keys_depend_on_mark_content_and_not_on_its_name() -> None:
    plain, marked = (UnusualRecipe(use=("speed",), normal=marks) for marks in ((), (HERE,)))
    assert "normal" not in plain.content()["parameters"] and marked.digest != plain.digest
    renamed = HERE.model_copy(update={"name": "b", "since": 1.0})
    assert UnusualRecipe(use=("speed",), normal=(renamed,)).digest == marked.digest
    assert validate_options(UnusualRecipe, "model", {"use": ["speed"], "normal": [HERE.data()]}) == marked


def test_invalid_mark_in_a_config_is_named() -> None:
    with pytest.raises(ConfigError, match="model unusual: normal"):
        validate_options(
            UnusualRecipe, "model unusual", {"use": ["speed"], "normal": [{"camera": "c", "speeds": [[0, 0, 1]]}]}
        )
