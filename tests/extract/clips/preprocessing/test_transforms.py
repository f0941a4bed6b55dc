"""Resizing, padding and cropping of images that are not square."""

from typing import get_args

import numpy as np
import pytest

from features.extract.clips.preprocessing.transforms import (
    Crop,
    make_crops,
    pad_to_multiple,
    resize_image,
    target_size,
)
from features.extract.clips.preprocessing.view import Resize, ResizeFilter


@pytest.mark.parametrize(
    ("rule", "size", "shorter", "longer", "scale"),
    [
        ("shorter", 50, 50, 83, 1.25),
        ("shorter", 40, 40, 67, None),
        ("shorter", 32, 32, 53, 0.8),
        ("at-least", 50, 50, 84, 1.25),
        ("at-least", 32, 40, 67, None),
    ],
)
def test_landscape_and_portrait_images_keep_their_aspect_ratio(rule, size, shorter, longer, scale):
    resize = Resize(rule=rule, size=size)
    assert target_size(resize, 40, 67) == (shorter, longer, scale)
    assert target_size(resize, 67, 40) == (longer, shorter, scale)


@pytest.mark.parametrize("method", get_args(ResizeFilter))
def test_every_filter_gives_the_exact_size_for_frames_and_flow(method):
    resize = Resize(rule="exact", size=(32, 48), filter=method)
    for side, channels, dtype in ((32, 3, np.uint8), (48, 2, np.uint8), (40, 3, np.float32)):
        assert resize_image(np.zeros((side, side, channels), dtype), resize).shape == (32, 48, channels)


def test_an_odd_line_of_padding_goes_last():
    padded = pad_to_multiple(np.arange(40).reshape(8, 5, 1), 8)
    assert padded.shape == (8, 8, 1) and padded[0, :, 0].tolist() == [0, 0, 1, 2, 3, 4, 4, 4]


@pytest.mark.parametrize(
    ("order", "corners"),
    [
        ("centre", [(1, 3)]),
        ("centre-rounded", [(2, 4)]),
        ("centre-corners", [(2, 4), (0, 0), (0, 7), (3, 0), (3, 7)]),
    ],
)
def test_crops_are_placed_along_each_side(order, corners):
    assert list(make_crops(order, 13, 17, 10)) == [Crop(top, left, top + 10, left + 10) for top, left in corners]


@pytest.mark.parametrize("size", [(9, 17), (17, 9)])
def test_a_crop_must_fit_both_sides(size):
    with pytest.raises(ValueError, match="does not fit"):
        make_crops("centre", *size, 10)
