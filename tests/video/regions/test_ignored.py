"""Ignore regions: accepted formats, and rejection of ambiguous ones."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.errors import ConfigError
from features.video.regions.ignored import (
    FILL_GRAY,
    fill_ignored,
    ignored_pixels,
    outline_ignored,
    parse_region,
    resize_mask,
)


@pytest.mark.parametrize("text", ["0,0 50,0 50,40 0,40", "0%,0% 50%,0 50%,100% 0%,100%", "0,0  50%,0 50.0,40 0,100%"])
def test_polygon_in_pixels_or_percent(text: str) -> None:
    mask = ignored_pixels([parse_region(text)], 40, 100)
    assert mask is not None and mask[:, :50].all() and not mask[:, 51:].any()


def test_region_is_filled_for_models_and_faded_for_display() -> None:
    mask = ignored_pixels([parse_region("0,0 20,0 20,80 0,80"), parse_region("80,0 100,0 100,80 80,80")], 80, 100)
    frames = np.random.default_rng(0).integers(0, 256, (3, 40, 50, 3), np.uint8)
    filled, outlined = fill_ignored(frames, mask), outline_ignored(frames, mask)
    assert (filled[:, :, :10] == FILL_GRAY).all() and (filled[:, :, 40:] == FILL_GRAY).all()
    np.testing.assert_array_equal(filled[:, :, 12:38], frames[:, :, 12:38])
    np.testing.assert_array_equal(outlined[:, :, 12:38], frames[:, :, 12:38])
    assert np.corrcoef(outlined[:, 1:-1, 1:9].ravel(), frames[:, 1:-1, 1:9].ravel())[0, 1] > 0.99
    assert fill_ignored(frames, None) is frames and outline_ignored(frames, None) is frames


def paint(path: Path, left: tuple[int, ...], right: tuple[int, ...], size: tuple[int, int] = (100, 40)) -> str:
    """Write an image with two differently coloured halves."""
    image = Image.new("RGBA" if len(left) == 4 else "RGB", size, right)
    image.paste(left, (0, 0, size[0] // 2, size[1]))
    image.save(path)
    return str(path)


BLACK, WHITE, GREEN, CLEAR = (0, 0, 0), (255, 255, 255), (0, 200, 0), (0, 0, 0, 0)


@pytest.mark.parametrize(("left", "right"), [(BLACK, WHITE), (CLEAR, (*WHITE, 255)), ((*BLACK, 255), (*WHITE, 255))])
def test_black_or_transparent_pixels_are_ignored(tmp_path: Path, left: tuple[int, ...], right: tuple[int, ...]) -> None:
    mask = ignored_pixels([parse_region(paint(tmp_path / "mask.png", left, right))], 400, 1000)
    assert mask is not None and mask[:, :500].all() and not mask[:, 505:].any()
    assert resize_mask(mask, 40, 100)[:, :50].all()


@pytest.mark.parametrize(
    ("left", "right", "message"),
    [
        (GREEN, WHITE, "colours other than black"),
        (WHITE, WHITE, "nothing is ignored"),
        ((*BLACK, 255), CLEAR, "nothing is monitored"),
    ],
)
def test_ambiguous_mask_is_rejected(
    tmp_path: Path, left: tuple[int, ...], right: tuple[int, ...], message: str
) -> None:
    with pytest.raises(ConfigError, match=message):
        parse_region(paint(tmp_path / "mask.png", left, right))


@pytest.mark.parametrize(
    ("text", "message"),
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
def test_invalid_region_is_rejected(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, message: str) -> None:
    monkeypatch.chdir(tmp_path)
    Path("text.png").write_text("not a valid image")
    paint(Path("square.png"), BLACK, WHITE, (40, 40))
    with pytest.raises(ConfigError, match=message):
        ignored_pixels([parse_region(text)], 40, 100)
