"""The cues `stationary`, `surge`, `presence` and `glimpse`, on synthetic blocks."""

from itertools import pairwise

import cv2
import numpy as np
import pytest

from features.models.events import find_events, median_smooth
from features.models.unusual.blocks import Block, Samples
from features.models.unusual.cue import CueContext, Detections
from features.models.unusual.cues.glimpse_cue import MAX_RATIO, GlimpseCue
from features.models.unusual.cues.presence_cue import PresenceCue
from features.models.unusual.cues.stationary_cue import StationaryCue
from features.models.unusual.cues.surge_cue import SurgeCue
from features.models.unusual.measurements.background import ABSORB_SECONDS
from features.models.unusual.video_scores import _backdated

FPS, GRID, SHAPE = 2, (32, 40), (72, 90)
TEXTURE = cv2.GaussianBlur(np.random.default_rng(0).normal(0, 1, (*SHAPE, 3)), (0, 0), 1.5)
SCENE = 130 + 14 * TEXTURE / TEXTURE.std()
BAG, OTHER_BAG = np.s_[40:50, 20:30], np.s_[10:20, 65:75]


def at(start, stop=None):
    """Return the frames from `start` to `stop` seconds."""
    return slice(start * FPS, stop and stop * FPS)


def scene(seconds):
    return np.repeat(SCENE[None], seconds * FPS, axis=0)


def still(seconds):
    return np.zeros((seconds * FPS, 2, *GRID), np.float32)


def block(images=None, motion=None):
    """Return a block with a thumbnail of every frame, with sensor noise."""
    motion, samples = still(len(images) // FPS) if motion is None else motion, {}
    if images is not None:
        noisy = np.clip(images + np.random.default_rng(1).integers(-2, 3, images.shape), 0, 255)
        samples["thumbnails"] = Samples(np.arange(len(images)), noisy.astype(np.uint8))
    return Block(0, np.arange(len(motion)) / FPS, FPS, SHAPE, motion=motion, samples=samples, gated=True)


def start(cue, footage, normal=None):
    """Return a cue that has learned from `normal`, or else from the footage itself."""
    statistics = cue.learn([normal or footage], normal is not None)
    return cue(statistics, CueContext(normal.frames / FPS if normal else 0))


def measure(cue, footage, normal=None):
    return start(cue, footage, normal).measure(footage)


def left_bag(seconds=20, place=BAG):
    images = scene(seconds)
    images[at(5), *place] = 30
    return images


def walkers(seconds, rows=slice(20, 28)):
    """Return the motion of a group that walks to and fro in some rows."""
    motion = still(seconds)
    for frame, field in enumerate(motion):
        field[0, rows, 2 * (frame % 14) :][:, :12] = 0.1
    return motion


def test_a_left_bag_is_found_with_its_box_age_and_arrival():
    found = measure(StationaryCue, block(left_bag()))
    assert not found.amounts[at(0, 6)].any()
    assert (np.diff(found.amounts[at(7)]) > 0).all()
    assert found.objects.boxes[-1] == pytest.approx([20, 40, 30, 50], abs=1.5)
    assert found.objects.values[-1] == 14.5
    assert found.objects.since[-1] == 4 * FPS


def test_a_bag_keeps_its_age_when_people_pass_and_the_exposure_changes():
    images = left_bag()
    images[at(10, 12), 25:60, 15:35] = 220, 40, 40
    images[at(14)] *= 0.7
    assert measure(StationaryCue, block(images)).objects.values[-1] == 12.5


@pytest.mark.integration
def test_an_object_is_absorbed_and_leaves_no_trace():
    images = left_bag(145)
    images[at(135)] = SCENE
    found = measure(StationaryCue, block(images))
    assert found.objects.values.max() == pytest.approx(ABSORB_SECONDS, abs=1)
    assert not found.amounts[at(126)].any()


def removed(images):
    images[at(0, 5), *BAG] = 30


def lamp(images):
    images[at(5), 20:50, 20:60] *= 1.6


def night(images):
    images *= np.linspace(1, 0.05, len(images))[:, None, None, None]
    images += np.random.default_rng(2).normal(0, 6, images.shape)


def covered(images):
    images[:, :36] *= 0.3
    images[at(5, 12)] = 10


def nudged(images):
    images[:, *BAG] = 30
    images[at(5)] = np.roll(images[at(5)], 3, axis=2)


def shaken(images):
    images[:, *BAG] = 30
    for image, shift in zip(images, np.random.default_rng(3).integers(-2, 3, (len(images), 2)), strict=True):
        image[:] = np.roll(image, shift, axis=(0, 1))


@pytest.mark.parametrize("change", [removed, lamp, night, covered, nudged, shaken])
def test_other_changes_are_not_objects(change):
    images = scene(20)
    change(images)
    assert not measure(StationaryCue, block(images)).amounts.any()


def test_a_bag_is_found_after_the_view_has_changed():
    images = scene(25)
    images[at(0, 4), :36] *= 0.1
    images[at(10), *BAG] = 30
    assert measure(StationaryCue, block(images)).objects.values[-1] == 14.5


def test_scenery_under_a_travelling_camera_is_not_an_object():
    """The camera flies along a road, and a kerb slides into view."""
    images, motion = np.full_like(scene(20), 130), still(20)
    motion[:, 0] = 2 * FPS / SHAPE[0]
    for frame, image in enumerate(images):
        image[40:48, : 2 * frame] = 30
    assert measure(StationaryCue, block(images)).amounts.any()
    assert not measure(StationaryCue, block(images, motion)).amounts.any()


def test_a_bag_is_found_under_a_swaying_mast():
    shifts = np.resize([0, 1, 1, 0], 20 * FPS)
    images = np.stack([np.roll(image, shift, axis=1) for image, shift in zip(left_bag(), shifts, strict=True)])
    motion = still(20)
    motion[1:, 0] = np.diff(shifts)[:, None, None] * FPS / SHAPE[0]
    assert measure(StationaryCue, block(images, motion)).objects.values[-1] == 14.5


def test_a_bag_is_found_once_the_camera_has_stopped():
    motion = still(20)
    motion[at(0, 4), 0] = 0.3
    assert measure(StationaryCue, block(left_bag(), motion)).objects.values[-1] == 14.5


def test_a_standing_figure_counts_less_than_a_lying_one():
    standing, lying = (left_bag(place=place) for place in (np.s_[20:50, 30:40], np.s_[40:50, 20:50]))
    assert 0 < measure(StationaryCue, block(standing)).amounts[-1] < measure(StationaryCue, block(lying)).amounts[-1]


def test_stays_are_learned_by_location():
    normal = block(left_bag())
    usual, elsewhere = (
        measure(StationaryCue, block(left_bag(place=place)), normal).amounts[-1] for place in (BAG, OTHER_BAG)
    )
    assert usual == 0
    assert elsewhere > 2.8


def test_a_stay_that_fills_the_video_is_an_event_at_its_start():
    found = measure(StationaryCue, block(left_bag(30)))
    scores = found.amounts.copy()
    earlier = _backdated(found.objects, scores, FPS, None)
    scores[earlier.frames] = earlier.amounts
    assert next(find_events(median_smooth(scores, FPS), FPS)).peak == 6 * FPS


def surge():
    motion = walkers(20)
    motion[at(15)] *= 3
    return motion


def test_a_surge_is_measured_against_the_last_minute():
    found = measure(SurgeCue, block(motion=surge()))
    assert found.amounts[at(0, 15)].max() < 0.1
    assert found.objects.values[found.objects.frames == 15 * FPS] == pytest.approx([9], rel=0.1)


def test_a_surge_that_normal_footage_has_is_none():
    assert measure(SurgeCue, block(motion=surge()), block(motion=surge())).amounts.max() < 0.1


def test_the_first_movement_in_an_empty_scene_is_no_surge():
    motion = surge()
    motion[at(0, 15)] = 0
    assert not measure(SurgeCue, block(motion=motion)).amounts.any()


def intrusion(seconds=10):
    motion = walkers(10)
    motion[at(0, seconds), 1, 2:6, 30:34] = 0.1
    return motion


def test_presence_finds_movement_away_from_the_usual_paths():
    normal = block(motion=walkers(200))
    assert not measure(PresenceCue, block(motion=walkers(10)), normal).amounts.any()
    found = measure(PresenceCue, block(motion=intrusion()), normal)
    assert PresenceCue.prior(found.amounts[-1]) > 10
    assert found.objects.boxes[-1] / 2.25 == pytest.approx([30, 2, 34, 6], abs=2)


def test_presence_ignores_a_bird_and_needs_normal_footage():
    assert not measure(PresenceCue, block(motion=intrusion(1)), block(motion=walkers(200))).amounts.any()
    assert not measure(PresenceCue, block(motion=intrusion())).amounts.any()
    assert PresenceCue.prior(measure(PresenceCue, block(motion=intrusion()), block(motion=walkers(10))).amounts[-1]) < 2


def test_a_glimpse_of_a_small_fast_object_is_held_but_needs_normal_footage():
    motion = walkers(10)
    motion[10, 0, 12, 30] = 1
    found = measure(GlimpseCue, block(motion=motion), block(motion=walkers(60)))
    assert found.amounts[10:12].tolist() == [MAX_RATIO] * 2
    assert np.delete(found.amounts, [10, 11]).max() < 1.2
    assert found.objects.boxes[found.objects.frames == 11] / 2.25 == pytest.approx(np.array([[30, 12, 31, 13]]))
    assert not measure(GlimpseCue, block(motion=motion)).amounts.any()


@pytest.mark.parametrize("cue", [StationaryCue, SurgeCue, PresenceCue, GlimpseCue])
def test_results_do_not_depend_on_the_blocks(cue):
    motion = surge()
    motion[at(8), 1, 2:6, 30:34] = 0.1
    footage, normal = block(left_bag(place=np.s_[5:15, 10:20]), motion), block(scene(10), walkers(10))
    whole, streaming = measure(cue, footage, normal), start(cue, footage, normal)
    parts = [streaming.measure(footage.part(*cut)) for cut in pairwise([0, 1, 2, 13, 17, 31, 40])]
    assert whole.amounts.any()
    assert np.concatenate([part.amounts for part in parts]) == pytest.approx(whole.amounts)
    objects = Detections.joined([part.objects for part in parts])
    assert objects.since.tolist() == whole.objects.since.tolist()
    assert objects.boxes == pytest.approx(whole.objects.boxes)
