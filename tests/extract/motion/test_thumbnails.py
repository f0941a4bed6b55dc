"""The thumbnails of the `motion` feature."""

from pathlib import Path

import cv2
import numpy as np
import pytest

from features.config.defaults import choices_to_keep, default_features
from features.errors import ConfigError
from features.exchange.export.contents import read_contents
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionRecipe
from features.extract.motion.thumbnails import has_thumbnails, read_thumbnails
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.library import Library
from features.store.store import Store
from tests.extract.conformance import ArrayVideo, panned

FRAMES = panned(40, 64, 96, (1, 0))  # at 25 frames per second


def resolve(**options: object) -> MotionRecipe:
    return MotionRecipe.resolve({"size": 32, **options}, Context("folder", (), {"frames": FramesRecipe()}))


def extract(folder: Path, recipe: MotionRecipe) -> Artifact:
    store, key = Store(folder, create=True), "0" * 64
    with store.create("motion", key, recipe=recipe, inputs={}) as out:
        recipe.load(Machine()).extract(ArrayVideo(FRAMES), out, lambda done: None)
    return store.open("motion", key)


def test_thumbnails_show_the_first_frame_of_each_half_second(tmp_path: Path) -> None:
    plain, artifact = extract(tmp_path / "a", resolve()), extract(tmp_path / "b", resolve(thumbnails=48))
    assert has_thumbnails(artifact) and not has_thumbnails(plain)
    assert np.array_equal(plain["motion"][:], artifact["motion"][:])
    frames, images = read_thumbnails(artifact, slice(1, 38))
    assert frames.tolist() == [13, 25]
    for frame, image in zip(frames, images, strict=True):
        assert cv2.absdiff(image, cv2.resize(FRAMES[frame], (72, 48), interpolation=cv2.INTER_AREA)).mean() < 8
    assert read_thumbnails(artifact)[0].tolist() == [0, 13, 25, 38]
    assert read_thumbnails(artifact, slice(1, 13))[1].shape == (0, 48, 72, 3)


def test_thumbnails_are_exported_as_images(tmp_path: Path) -> None:
    artifact = extract(tmp_path, resolve(thumbnails=48))
    contents = read_contents(Library(tmp_path), artifact)
    assert not contents.table and set(contents.arrays) == {"motion", "view", "thumbnails", "thumbnail_frames"}
    for name, expected in zip(("thumbnail_frames", "thumbnails"), read_thumbnails(artifact), strict=True):
        assert contents.arrays[name].shape == expected.shape
        assert np.array_equal(contents.arrays[name].read(1, 3), expected[1:3])


def test_the_option_is_validated_and_counts_in_the_key_and_the_estimate_only_if_set() -> None:
    assert "thumbnails" not in resolve().model_dump()
    added = resolve(thumbnails=120).estimated_bytes(90_000, 480, 640) - resolve().estimated_bytes(90_000, 480, 640)
    assert 30e6 < added < 70e6
    with pytest.raises(ConfigError, match="thumbnails"):
        resolve(thumbnails=True)


def test_a_project_keeps_its_motion_recipe_and_gains_new_networks() -> None:
    defaults = default_features([])
    former = {"features": defaults | {"motion": "dis"}, "models": ["unusual"]}
    new = {"features": defaults | {"boxes": "yolo"}, "models": ["unusual"]}
    assert choices_to_keep(new, former, features_given=False)["features"] == former["features"] | {"boxes": "yolo"}


def test_a_project_that_differs_in_more_than_motion_gains_nothing() -> None:
    former = {"features": {"frames": {"fps": 5}, "motion": "dis", "boxes": "motion"}, "models": ["unusual"]}
    new = {"features": former["features"] | {"frames": {"fps": 10}, "poses": "rtmo"}, "models": ["unusual"]}
    assert choices_to_keep(new, former, features_given=False) == former
