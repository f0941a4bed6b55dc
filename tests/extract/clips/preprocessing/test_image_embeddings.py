"""Resizing, cropping and flow quantisation, compared with the reference preprocessing."""

from pathlib import Path

import cv2
import numpy as np
import pytest
import torch

from features.extract.clips.preprocessing.streams import quantise_flow
from features.extract.clips.preprocessing.transforms import make_crops, pad_to_multiple, resize_image, target_size
from features.extract.clips.preprocessing.view import CROP_COUNTS, FlowView, Resize
from features.video.reading import make_index, read_blocks
from features.video.sampling import Sampling
from tests.extract.conformance import texture

TORCH = ("torch-bilinear", "torch-antialiased")


def shorter(size, how="pil-bilinear"):
    return Resize(rule="shorter", size=size, filter=how)


@pytest.fixture
def golden(project: Path):
    with np.load(project / "tests" / "golden" / "clips" / "crops_and_flow.npz") as arrays:
        return dict(arrays)


class TestSizes:
    @pytest.mark.parametrize(
        ("resize", "picture", "expected"),
        [
            (Resize(rule="none"), (240, 320), (240, 320)),
            (Resize(rule="exact", size=(256, 340)), (240, 320), (256, 340)),
            (shorter(256), (240, 320), (256, 341)),
            (shorter(256), (320, 240), (341, 256)),
            (shorter(256), (256, 999), (256, 999)),
            (shorter(224), (480, 856), (224, 399)),
            (Resize(rule="at-least", size=226), (240, 320), (240, 320)),
            (Resize(rule="at-least", size=226), (158, 238), (226, 340)),
        ],
    )
    def test_output_size_of_each_rule(self, resize, picture, expected):
        assert target_size(resize, *picture)[:2] == expected
        assert resize_image(np.zeros((*picture, 3), np.uint8), resize).shape == (*expected, 3)

    def test_image_of_the_target_size_is_returned_unchanged(self):
        image = texture(256, 340)
        assert resize_image(image, Resize(rule="exact", size=(256, 340), filter="pil-lanczos")) is image

    @pytest.mark.parametrize("how", ["pil-bilinear", "pil-bicubic", "pil-lanczos", "cv2-bilinear", *TORCH])
    @pytest.mark.parametrize("dtype", [np.uint8, np.float32])
    def test_every_filter_preserves_constant_images_and_flow(self, how, dtype):
        constant = np.full((40, 60, 2), 7, dtype)
        resized = resize_image(constant, Resize(rule="exact", size=(30, 80), filter=how))
        assert resized.shape == (30, 80, 2)
        assert resized.dtype == (np.float32 if how in TORCH else dtype)
        np.testing.assert_allclose(resized, 7, atol=1e-5)

    def test_filters_differ_markedly_when_downscaling(self):
        image = np.random.default_rng(0).integers(0, 256, (240, 320, 3), np.uint8)
        pillow, opencv = (resize_image(image, shorter(112, name)) for name in ("pil-bilinear", "cv2-bilinear"))
        assert np.abs(pillow.astype(int) - opencv).mean() > 20

    def test_torch_filter_resizes_by_scale_factor(self):
        # v-iashin/video_features, models/transforms.py: Resize(224) of a 240 x 321 image
        image = texture(240, 321)
        planes = torch.from_numpy(image).permute(2, 0, 1).float()[None]
        expected = torch.nn.functional.interpolate(
            planes, scale_factor=224 / 240, mode="bilinear", align_corners=False, recompute_scale_factor=False
        )
        resized = resize_image(image, shorter(224, "torch-bilinear"))
        assert np.array_equal(resized, expected[0].permute(1, 2, 0).numpy())

    def test_antialiasing_averages_all_pixels_when_downscaling(self):
        image = np.zeros((128, 128, 3), np.uint8)
        image[::8] = 255  # every eighth line is white
        resized = resize_image(image, Resize(rule="exact", size=(16, 16), filter="torch-antialiased"))
        np.testing.assert_allclose(resized[1:-1], 255 / 8, rtol=0.02)

    def test_upscaling_matches_opencv(self):
        image = texture(158, 238)
        scale = 1 + (226 - 158) / 158
        resized = resize_image(image, Resize(rule="at-least", size=226))
        assert np.array_equal(resized, cv2.resize(image, None, fx=scale, fy=scale))

    @pytest.mark.parametrize(("rule", "size"), [("none", 256), ("exact", 256), ("shorter", (2, 2)), ("shorter", None)])
    def test_size_incompatible_with_the_rule_is_rejected(self, rule, size):
        with pytest.raises(ValueError, match="size"):
            Resize(rule=rule, size=size)


class TestCrops:
    @pytest.mark.parametrize(
        ("order", "name"), [("gowtham", "gowtham_corners"), ("torchvision", "torchvision_tencrop_corners")]
    )
    def test_ten_crop_positions_match_the_reference(self, golden, order, name):
        numbered = 1000 * np.arange(256)[:, None] + np.arange(340)
        crops = [crop.of(numbered) for crop in make_crops(order, 256, 340, 224)]
        corners = [[crop[0, 0], crop[0, -1], crop[-1, 0], crop[-1, -1]] for crop in crops]
        assert np.array_equal(corners, golden[name])

    @pytest.mark.parametrize(
        ("order", "middle"),
        [("torchvision", 4), ("gowtham", 2), ("centre-first", 0), ("vadclip", 0), ("centre-corners", 0)],
    )
    def test_centre_crop_index_in_each_order(self, order, middle):
        crop = make_crops(order, 256, 340, 224)[middle]
        assert (crop.top, crop.left, crop.mirrored) == (16, 58, False)

    @pytest.mark.parametrize("order", CROP_COUNTS)
    def test_crop_count_of_each_order(self, order):
        crops = make_crops(order, 256, 341, None if order == "whole" else 224)
        assert len(crops) == CROP_COUNTS[order] == len(set(crops))

    def test_odd_margins_are_rounded_as_each_source_does(self):
        down, nearest = (make_crops(order, 227, 343, 224)[0] for order in ("centre", "centre-rounded"))
        assert ((down.top, down.left), (nearest.top, nearest.left)) == ((1, 59), (2, 60))

    def test_mirrored_crop_equals_the_crop_of_the_mirrored_image(self):
        image = texture(30, 50).transpose(2, 0, 1)
        plain, mirrored = make_crops("torchvision", 30, 50, 20)[0], make_crops("torchvision", 30, 50, 20)[5]
        assert np.array_equal(mirrored.of(image), plain.of(image[:, :, ::-1]))

    @pytest.mark.parametrize("size", [(256, 341), (360, 640)])
    def test_vadclip_cuts_five_crops_and_mirrors_each(self, size):
        height, width = size
        image = texture(*size).transpose(2, 0, 1)
        top, left = (height - 224) // 2, (width - 224) // 2
        corners = [(0, 0), (0, width - 224), (height - 224, 0), (height - 224, width - 224)]
        cut = [image[:, y : y + 224, x : x + 224] for y, x in [(top, left), *corners]]
        crops = [crop.of(image) for crop in make_crops("vadclip", *size, 224)]
        assert all(
            np.array_equal(*pair) for pair in zip(crops, [*cut, *(crop[..., ::-1] for crop in cut)], strict=True)
        )

    def test_image_smaller_than_the_crop_is_rejected(self):
        with pytest.raises(ValueError, match="a crop of 224 x 224 does not fit an image of 320 x 200"):
            make_crops("centre", 200, 320, 224)


class TestLevels:
    def test_float_levels_match_video_features(self, golden):
        view = FlowView(levels="float")
        levels = quantise_flow(golden["flow_in"], view)
        assert np.array_equal(levels, golden["flow_video_features_quantised"])
        scaled = (levels - np.float32(view.mean)) / np.float32(view.std)
        np.testing.assert_allclose(scaled, golden["flow_video_features_scaled"], atol=2e-7)

    @pytest.mark.parametrize(
        ("kind", "expected"), [("rounded", [0, 0, 128, 134, 255, 255]), ("float", [0, 0, 128, 134, 256, 256])]
    )
    def test_no_motion_is_128_and_the_bound_is_the_last_level(self, kind, expected):
        levels = quantise_flow(np.float32([-30, -20, 0, 1, 20, 30]), FlowView(levels=kind))
        assert levels.tolist() == expected

    def test_nan_flow_counts_as_no_motion(self):
        assert quantise_flow(np.float32([np.nan]), FlowView()).tolist() == [128]


def test_padding_replicates_the_border_like_raft():
    image = np.arange(5 * 11, dtype=np.uint8).reshape(5, 11, 1)
    padded = pad_to_multiple(image, 8)
    assert padded.shape == (8, 16, 1)
    assert np.array_equal(padded[1:6, 2:13], image)
    assert (padded[:2, 2:13] == image[0]).all() and (padded[6:, 2:13] == image[-1]).all()
    assert pad_to_multiple(image[:, :8], 1).shape == (5, 8, 1)


@pytest.mark.integration
@pytest.mark.shared
def test_real_frames_match_the_reference_bit_for_bit(shared: Path):
    folder = shared / "golden" / "video_features"
    reference = np.load(folder / "preprocess_v_GGSY1Qvo990.npz")
    path = folder / "v_GGSY1Qvo990.mp4"
    frames = np.concatenate(list(read_blocks(path, make_index(path), Sampling(), 64)))
    for number in (0, 63, 64, 200, 354):
        image = resize_image(frames[number], shorter(256))
        crop = make_crops("centre", *image.shape[:2], 224)[0].of(image.transpose(2, 0, 1))
        assert np.array_equal(crop, reference[f"crop224_frame{number}"])
    means = frames.reshape(len(frames), -1, 3).mean(axis=1)
    np.testing.assert_allclose(means, reference["frame_mean_rgb"], atol=1e-3)
