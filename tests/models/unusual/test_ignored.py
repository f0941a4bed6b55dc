"""Ignored regions: their stored form, and what the cues see of them."""

from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.datasets.people import make_people
from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.unusual.blocks import Block, Samples
from features.models.unusual.cue import CueContext
from features.models.unusual.cues.appearance_cue import AppearanceCue
from features.models.unusual.cues.stationary_cue import StationaryCue
from features.models.unusual.ignored import without_regions
from features.models.unusual.recipe import UnusualRecipe
from features.video.regions.stored import stored_mask, to_stored_region

LEFT = "0%,0% 49%,0% 49%,100% 0%,100%"


@pytest.mark.parametrize("shape", [(240, 360), (480, 720)])
def test_cues_see_nothing_in_a_region_at_any_resolution(shape: tuple[int, int]) -> None:
    joints = np.ones((2, 17, 3)) * [[[0.2 * shape[1], 50, 1]], [[0.8 * shape[1], 50, 1]]]
    block = Block(
        0,
        np.zeros(1),
        10.0,
        shape,
        motion=np.ones((1, 2, 4, 6), np.float32),
        people=make_people(np.zeros(2), np.array([1, 2]), joints),
        samples={"thumbnails": Samples(np.zeros(1, np.int64), np.full((1, 4, 6, 3), 9, np.uint8))},
    )
    seen = without_regions(block, (LEFT,))
    assert seen.motion.max(axis=(0, 1, 2)).tolist() == [0, 0, 0, 1, 1, 1] and block.motion.all()
    assert seen.thumbnails.values.max(axis=(0, 1, 3)).tolist() == [0, 0, 0, 9, 9, 9] and block.thumbnails.values.all()
    assert seen.people.ids.tolist() == [2]


def still_scene(name: str, images: np.ndarray, regions: tuple[str, ...]) -> Block:
    """Return a block without motion that has one sample per frame, two per second."""
    count = len(images)
    motion, samples = np.zeros((count, 2, 32, 48), np.float32), {name: Samples(np.arange(count), images)}
    return without_regions(Block(0, np.arange(count) / 2, 2.0, (120, 180), motion=motion, samples=samples), regions)


@pytest.mark.parametrize(("left", "found"), [(30, False), (150, True)])
def test_only_objects_outside_a_region_are_stationary_when_the_light_changes(left: int, found: bool) -> None:
    ground = np.random.default_rng(0).integers(140, 160, (120, 180, 3))
    images = np.repeat(ground[None], 60, axis=0)
    images[20:, 60:72, left : left + 14] = 20
    images[10:] = images[10:] * 0.6
    block = still_scene("thumbnails", images.astype(np.uint8), ("0%,0% 70%,0% 70%,100% 0%,100%",))
    cue = StationaryCue(StationaryCue.learn([block.part(0, 10)], True), CueContext(600.0))
    boxes = cue.measure(block).objects.boxes
    assert bool(len(boxes)) == found and (boxes[:, 0] > 140).all()


@pytest.mark.parametrize(("column", "found"), [(1, False), (6, True)])
def test_only_patches_outside_a_region_are_novel(column: int, found: bool) -> None:
    tokens = np.zeros((8, 6, 8, 4), np.float32)
    tokens[..., 0] = 1
    tokens[4:, 2, column] = (0, 1, 0, 0)
    block = still_scene("patches", tokens, (LEFT,))
    cue = AppearanceCue(AppearanceCue.learn([block.part(0, 4)], True), CueContext(600.0))
    assert cue.measure(block).amounts.max() == pytest.approx(float(found), abs=0.01)


def test_a_stored_mask_keeps_its_holes_without_its_file(tmp_path: Path) -> None:
    image = np.zeros((480, 640), np.uint8)
    image[120:240, 160:480] = 255
    Image.fromarray(image).save(tmp_path / "mask.png")
    region = to_stored_region(str(tmp_path / "mask.png"), lambda: (240, 320))
    (tmp_path / "mask.png").unlink()
    assert np.array_equal(stored_mask((region,), 120, 160), image[::4, ::4] == 0) and len(region) < 200


def test_regions_change_the_key_only_if_there_are_any() -> None:
    plain, ignoring = (UnusualRecipe(use=("speed",), ignore=regions) for regions in ((), (LEFT,)))
    assert "ignore" not in plain.content()["parameters"] and ignoring.digest != plain.digest


@pytest.mark.parametrize(("region", "reason"), [("0,0 9,0 9,9", "in per cent"), ("mask:8x8:AAAA", "is damaged")])
def test_invalid_region_in_a_config_is_named(region: str, reason: str) -> None:
    with pytest.raises(ConfigError, match=f"model unusual: ignore.*{reason}"):
        validate_options(UnusualRecipe, "model unusual", {"use": ["speed"], "ignore": [region]})
