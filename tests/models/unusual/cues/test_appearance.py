"""The appearance cue, on synthetic patch tokens."""

from dataclasses import replace

import numpy as np
import pytest

from features.config.defaults import with_appearance
from features.extract.patches.stored import unit_vectors
from features.models.unusual.blocks import Block, Samples
from features.models.unusual.cue import CueContext, Statistics
from features.models.unusual.cues import appearance_cue
from features.models.unusual.cues.appearance_cue import AppearanceCue
from features.models.unusual.views.alignment import Alignment

SCENE = np.random.default_rng(0).normal(size=(12, 16, 64))
BAG = np.random.default_rng(1).normal(size=64)


def footage(seconds: int, bag: slice = slice(0), scene: np.ndarray = SCENE) -> Block:
    """Return a block at 2 frames per second. In the seconds `bag`, two patches show something else."""
    tokens = scene + np.random.default_rng(2).normal(0, 0.1, (seconds, *scene.shape))
    tokens[bag, 3, 4:6] = BAG
    samples = {"patches": Samples(2 * np.arange(seconds), unit_vectors(tokens))}
    motion = np.zeros((2 * seconds, 2, 12, 16), np.float32)
    return Block(0, np.arange(2 * seconds) / 2, 2, (120, 160), motion=motion, samples=samples)


def novel_seconds(block: Block, statistics: Statistics | None = None) -> list[int]:
    amounts = AppearanceCue(statistics or {}, CueContext(0)).measure(block).amounts
    return np.flatnonzero(amounts[::2] > 0.3).tolist()


def test_something_is_new_from_its_second_image_until_the_recent_past_has_it() -> None:
    block = footage(30, slice(12, None))
    assert novel_seconds(block) == list(range(13, 22))
    objects = AppearanceCue({}, CueContext(0)).measure(block).objects
    top = objects.amounts.argmax()
    assert objects.boxes[top] == pytest.approx([40, 30, 60, 40]) and objects.since[top] == objects.frames[top] - 2
    assert novel_seconds(footage(30, slice(12, 13))) == []
    assert novel_seconds(footage(6, slice(3, None))) == [4, 5]


def test_normal_footage_decides_what_is_new_wherever_it_is() -> None:
    assert AppearanceCue.learn([footage(3)], normal=False) == {}
    without, with_bag = (AppearanceCue.learn([footage(3, bag)], normal=True) for bag in (slice(0), slice(1, 2)))
    assert novel_seconds(footage(4, slice(None)), without) == [1, 2, 3]
    elsewhere = footage(4, slice(None)).aligned(Alignment((120, 160), (120, 160), (1, 0, 0.25, 0, 1, 0)))
    assert AppearanceCue(without, CueContext(0)).measure(elsewhere).objects.boxes[-1] == pytest.approx(
        [80, 30, 100, 40]
    )
    assert novel_seconds(elsewhere, AppearanceCue.merge(without, with_bag)) == []


def test_a_change_of_light_or_a_moving_camera_is_nothing_new() -> None:
    statistics = AppearanceCue.learn([footage(3)], normal=True)
    assert novel_seconds(footage(5, scene=SCENE + BAG), statistics) == []
    panning = footage(5, slice(None))
    assert novel_seconds(replace(panning, motion=panning.motion + 0.1), statistics) == []


def test_the_memory_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(appearance_cue, "MAX_MEMORY", 50)
    one, other = (AppearanceCue.learn([footage(2, scene=scene)], normal=True) for scene in (SCENE, -SCENE))
    assert AppearanceCue.merge(one, other)["memory"].shape == (50, 64)


@pytest.mark.integration
def test_results_do_not_depend_on_the_cuts_or_the_distant_past() -> None:
    block, cue = footage(90, slice(80, None)), AppearanceCue({}, CueContext(0))
    expected = AppearanceCue({}, CueContext(0)).measure(block).amounts
    parts = [cue.measure(block.part(start, start + 7)).amounts for start in range(20, block.frames, 7)]
    np.testing.assert_allclose(np.concatenate(parts)[-30:], expected[-30:], atol=1e-6)


def test_the_option_adds_thumbnails_only_if_there_are_none() -> None:
    assert with_appearance({"motion": "dis"}) == {"motion": {"backend": "dis", "thumbnails": 120}, "patches": "dinov2"}
    assert with_appearance({"motion": {"thumbnails": 168}})["motion"] == {"thumbnails": 168}
