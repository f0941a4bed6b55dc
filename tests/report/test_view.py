"""Visualisations of boxes, flow and cubes, and writing clips."""

import colorsys

import cv2
import numpy as np
import pytest

from features.errors import ConfigError
from features.report.view import (
    DETECTOR_BLUE,
    IMPORTED_GREEN,
    MOTION_ORANGE,
    add_flow_legend,
    contact_sheet,
    draw_boxes,
    flow_limit,
    flow_to_rgb,
    tile_images,
    wheel_legend,
    write_clip,
)


@pytest.fixture
def frame():
    return np.full((60, 80, 3), 90, np.uint8)


@pytest.mark.parametrize(("origin", "colour"), enumerate([DETECTOR_BLUE, MOTION_ORANGE, IMPORTED_GREEN]))
def test_boxes_are_drawn_in_the_colour_of_their_origin(frame, origin, colour):
    image = draw_boxes(frame, np.array([[10.2, 20.4, 40, 50, 0.5, 1, origin]]))
    assert image[20, 10].tolist() == image[50, 40].tolist() == list(colour)


def test_input_frame_is_not_modified(frame):
    draw_boxes(frame, np.array([[10, 20, 40, 50]]))
    assert (frame == 90).all()


def test_frame_without_boxes_is_unchanged(frame):
    np.testing.assert_array_equal(draw_boxes(frame, np.empty((0, 7))), frame)


@pytest.mark.parametrize("top", [30, 0], ids=["above the box", "inside at the upper edge"])
def test_labels_are_next_to_their_box_and_inside_the_image(frame, top):
    box = np.array([[5, top, 50, top + 20]])
    written = (draw_boxes(frame, box, ["0.9"]) != draw_boxes(frame, box)).any(axis=2)
    rows = np.nonzero(written)[0]
    assert len(rows) > 20 and abs(rows.mean() - top) < 14


@pytest.mark.parametrize(
    ("vector", "hue"), [((4, 0), 0), ((0, 4), 90), ((-4, 0), 180), ((0, -4), 270)], ids=["right", "down", "left", "up"]
)
def test_hue_is_direction(vector, hue):
    red, green, blue = flow_to_rgb(np.full((2, 2, 2), vector, np.float32), 4.0)[0, 0] / 255
    actual_hue, saturation, value = colorsys.rgb_to_hsv(red, green, blue)
    assert (actual_hue * 360, saturation, value) == (pytest.approx(hue, abs=1), 1, 1)


def test_zero_flow_is_white_and_missing_flow_is_grey():
    flow = np.zeros((1, 2, 2), np.float32)
    flow[0, 1] = np.nan
    assert flow_to_rgb(flow, 1.0).tolist() == [[[255] * 3, [128] * 3]]


@pytest.mark.parametrize(("value", "limit"), [(3.0, 3.0), (0.01, 0.5), (np.nan, 0.5)])
def test_flow_limit_is_the_99th_percentile_with_a_noise_floor(value, limit):
    assert flow_limit(np.array([[[value, 0]]])) == pytest.approx(limit)


def test_the_legend_shows_all_directions_and_its_rim():
    legend = wheel_legend(64, 2.5)
    assert legend.shape == (80, 64, 3)
    assert legend[32, 62].tolist() == pytest.approx([255, 0, 0], abs=16)
    assert legend[31, 31].min() > 240 and (legend[64:] < 128).any()


def test_small_images_get_no_legend(frame):
    assert add_flow_legend(frame, 1.0) is frame
    large = np.zeros((240, 360, 3), np.uint8)
    assert (add_flow_legend(large, 1.0)[-60:, -48:] != 0).any()


def test_a_contact_sheet_shows_every_patch_in_order():
    cubes = np.random.default_rng(0).integers(0, 256, (5, 3, 8, 8, 3), np.uint8)
    sheet = contact_sheet(cubes, columns=2, zoom=2)
    assert sheet.shape == (3 * (16 + 20), 2 * (48 + 8), 3)
    np.testing.assert_array_equal(sheet[16 : 16 + 16 : 2, 4 : 4 + 16 : 2], cubes[0, 0])
    np.testing.assert_array_equal(sheet[16 : 16 + 16 : 2, 56 + 4 + 32 : 56 + 4 + 48 : 2], cubes[1, 2])
    np.testing.assert_array_equal(sheet[72 + 16 : 72 + 32 : 2, 4 : 4 + 16 : 2], cubes[4, 0])
    assert (sheet[72:, 56:] == 255).all()


def test_flow_is_drawn_below_its_cube_on_one_scale():
    cubes = np.zeros((2, 3, 8, 8, 3), np.uint8)
    flow = np.zeros((2, 3, 2, 8, 8), np.float32)
    flow[0, :, 0], flow[1, :, 0] = 4, 2
    sheet = contact_sheet(cubes, flow, columns=2, zoom=1)
    full, half = sheet[16 + 8 + 4, 4 + 4], sheet[16 + 8 + 4, 32 + 4 + 4]
    assert full.tolist() == [255, 0, 0] and half[1] == pytest.approx(128, abs=2)


@pytest.mark.parametrize("caption", ["", "frame 12"])
def test_captions_are_above_their_strip(caption):
    sheet = contact_sheet(np.zeros((1, 3, 8, 8, 3), np.uint8), captions=[caption], columns=1)
    assert (sheet[:14] < 128).any() == bool(caption)


def test_empty_contact_sheet_is_white():
    assert (contact_sheet(np.zeros((0, 5, 32, 32, 3), np.uint8)) == 255).all()


@pytest.mark.parametrize(("count", "shape"), [(1, (6, 9)), (3, (6, 27)), (5, (12, 36))])
def test_stills_fill_rows_of_four(count, shape):
    assert tile_images([np.zeros((6, 9, 3), np.uint8)] * count).shape == (*shape, 3)


def moving(count=10, height=61, width=81):
    frames = np.full((count, height, width, 3), 40, np.uint8)
    for number, frame in enumerate(frames):
        frame[20:40, 4 * number : 4 * number + 20] = (220, 60, 20)
    return frames


def test_an_mp4_plays_back_the_frames_at_their_rate(tmp_path):
    import av

    path = tmp_path / "clip.mp4"
    write_clip(path, iter(moving()), 12.5)
    with av.open(str(path)) as file:
        assert float(file.streams.video[0].average_rate) == 12.5
        shown = [frame.to_ndarray(format="rgb24") for frame in file.decode(video=0)]
    assert len(shown) == 10 and shown[0].shape == (62, 82, 3)
    difference = np.abs(np.int16(shown)[:, :61, :81] - moving())
    assert difference.mean() < 4


def test_a_gif_shows_the_frames_at_their_rate(tmp_path):
    from PIL import Image

    path = tmp_path / "clip.gif"
    write_clip(path, iter(moving()), 10)
    with Image.open(path) as image:
        assert (image.n_frames, image.info["duration"], image.size) == (10, 100, (81, 61))


def test_a_png_holds_all_frames_side_by_side(tmp_path):
    path = tmp_path / "clip.png"
    write_clip(path, iter(moving(4)), 10)
    image = cv2.imread(str(path))[..., ::-1]
    np.testing.assert_array_equal(image, np.concatenate(moving(4), axis=1))


@pytest.mark.parametrize("suffix", [".mp4", ".gif", ".png"])
@pytest.mark.parametrize(("height", "width", "fps"), [(20_000, 10, 25), (1, 70_000, 25), (1, 1, 0.0001), (3, 2, 1e9)])
def test_frames_of_any_shape_and_rate_make_a_clip(tmp_path, suffix, height, width, fps):
    frames = (np.full((height, width, 3), grey, np.uint8) for grey in (90, 200))
    write_clip(tmp_path / f"clip{suffix}", frames, fps)
    assert [path.name for path in tmp_path.iterdir()] == [f"clip{suffix}"]


def test_overlong_gif_frame_is_rejected(tmp_path):
    with pytest.raises(ConfigError, match=r"frame cannot last longer than 655 seconds; use \.mp4"):
        write_clip(tmp_path / "clip.gif", np.zeros((3, 2, 2, 3), np.uint8), 1 / 300)


@pytest.mark.parametrize(
    ("name", "frames", "message"),
    [("clip.avi", 1, "the file name must end in one of .mp4, .gif, .png"), ("clip.mp4", 0, "has no frames")],
)
def test_invalid_output_is_rejected(tmp_path, name, frames, message):
    with pytest.raises(ConfigError, match=message):
        write_clip(tmp_path / name, iter(moving(frames)), 10)
    assert not list(tmp_path.iterdir())
