"""Regions that are left out: what they may look like, and what can be meant in two ways."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.errors import ConfigError
from features.video.ignore_regions import (
    FILL_GRAY,
    fill_ignored,
    ignored_pixels,
    outline_ignored,
    parse_region,
    resize_mask,
)


@pytest.mark.parametrize("text", ["0,0 50,0 50,40 0,40", "0%,0% 50%,0 50%,100% 0%,100%", "0,0  50%,0 50.0,40 0,100%"])
def test_a_polygon_in_pixels_or_per_cent(text: str) -> None:
    mask = ignored_pixels([parse_region(text)], 40, 100)
    assert mask is not None and mask[:, :50].all() and not mask[:, 51:].any()


def test_models_see_nothing_there_and_people_see_it_paler() -> None:
    mask = ignored_pixels([parse_region("0,0 20,0 20,80 0,80"), parse_region("80,0 100,0 100,80 80,80")], 80, 100)
    pictures = np.random.default_rng(0).integers(0, 256, (3, 40, 50, 3), np.uint8)
    seen, shown = fill_ignored(pictures, mask), outline_ignored(pictures, mask)
    assert (seen[:, :, :10] == FILL_GRAY).all() and (seen[:, :, 40:] == FILL_GRAY).all()
    np.testing.assert_array_equal(seen[:, :, 12:38], pictures[:, :, 12:38])
    np.testing.assert_array_equal(shown[:, :, 12:38], pictures[:, :, 12:38])
    assert np.corrcoef(shown[:, 1:-1, 1:9].ravel(), pictures[:, 1:-1, 1:9].ravel())[0, 1] > 0.99
    assert fill_ignored(pictures, None) is pictures and outline_ignored(pictures, None) is pictures


def paint(path: Path, left: tuple[int, ...], right: tuple[int, ...], size: tuple[int, int] = (100, 40)) -> str:
    """A picture with two halves."""
    image = Image.new("RGBA" if len(left) == 4 else "RGB", size, right)
    image.paste(left, (0, 0, size[0] // 2, size[1]))
    image.save(path)
    return str(path)


BLACK, WHITE, GREEN, CLEAR = (0, 0, 0), (255, 255, 255), (0, 200, 0), (0, 0, 0, 0)


@pytest.mark.parametrize(("left", "right"), [(BLACK, WHITE), (CLEAR, (*WHITE, 255)), ((*BLACK, 255), (*WHITE, 255))])
def test_black_or_transparent_is_left_out(tmp_path: Path, left: tuple[int, ...], right: tuple[int, ...]) -> None:
    mask = ignored_pixels([parse_region(paint(tmp_path / "mask.png", left, right))], 400, 1000)
    assert mask is not None and mask[:, :500].all() and not mask[:, 505:].any()
    assert resize_mask(mask, 40, 100)[:, :50].all()


@pytest.mark.parametrize(
    ("left", "right", "said"),
    [
        (GREEN, WHITE, "colours other than black"),
        (WHITE, WHITE, "nothing is ignored"),
        ((*BLACK, 255), CLEAR, "nothing is monitored"),
    ],
)
def test_a_mask_that_can_be_read_in_two_ways_is_refused(
    tmp_path: Path, left: tuple[int, ...], right: tuple[int, ...], said: str
) -> None:
    with pytest.raises(ConfigError, match=said):
        parse_region(paint(tmp_path / "mask.png", left, right))


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("0,0 10,10", "expected 'x,y"),
        ("0 0 10 10 20 20", "expected 'x,y"),
        ("1,2,3 4,5 6,7", "expected 'x,y"),
        ("nowhere.png", "no such file"),
        ("text.png", "not a valid image"),
        ("0,0 101,0 50,20", "extends beyond the frame, which is 100 x 40"),
        ("-1,0 10,0 5,20", "extends beyond the frame"),
        ("0,0 110%,0 50,20", "extends beyond the frame"),
        ("0,0 100,0 100,40 0,40", "covers the whole frame"),
        ("square.png", "the mask is 40 x 40 pixels, but the frame is 100 x 40"),
    ],
)
def test_mistakes_are_one_line(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, said: str) -> None:
    monkeypatch.chdir(tmp_path)
    Path("text.png").write_text("not a valid image")
    paint(Path("square.png"), BLACK, WHITE, (40, 40))
    with pytest.raises(ConfigError, match=said):
        ignored_pixels([parse_region(text)], 40, 100)
