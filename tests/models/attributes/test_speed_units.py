"""AI-VAD's options for velocity: `speed: scene`, `speed: persons` and `slow`."""

from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest

from features.errors import ConfigError
from features.evaluate.scores import Scores
from features.extract.boxes.backend import COLUMNS, DETECTOR, IMPORTED
from features.extract.objects.recipe import ObjectsRecipe, to_box_rows
from features.models.attributes.memory import convert_velocities
from features.models.attributes.recipe import AttributesRecipe
from features.models.base import Features
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from tests.models.training import score, train

pytestmark = pytest.mark.integration

FRAMES, FOOT, RUNNER, STANDING = 200, 10, 20, 30


def recipe(**options):
    return AttributesRecipe(use=("velocity",), directions=1, components=1, **options)


def video(store, number, split="train", camera="", slope=0.5):
    """One walker per frame, whose height is `slope` times the row of the feet. A test video has three odd frames."""
    random = np.random.default_rng(number)
    feet = random.uniform(40, 200, FRAMES)
    heights = slope * feet
    speeds = heights * random.normal(0.1, 0.01, FRAMES)
    if split == "test":
        heights[FOOT] /= 6
        speeds[[RUNNER, STANDING]] = 0.18 * heights[RUNNER], 0
    key = f"{number:02x}" * 32
    with store.create("objects", key, recipe=recipe(), inputs={}) as out:
        table = TableWriter(out, "boxes", COLUMNS)
        for foot, height in zip(feet, heights, strict=True):
            table.frame(to_box_rows(np.array([[10, foot - height, 30, foot]])))
        table.close()
        out.add(ArraySpec("velocity", "float32", (8,)))
        out.append("velocity", speeds[:, None] * np.eye(8)[0])
        out.note(frames_per_second=10.0)
    return Features(key, FRAMES, 240, 320, split, partial(store.open, key=key), id=str(number), camera=camera)


def run(store, tmp_path, chosen, normal, new):
    model = train(store, "a", chosen, normal, tmp_path / "resume")
    return model.meta["statistics"], Scores(score(store, "b", model, chosen, new))


@pytest.mark.parametrize(
    ("options", "outliers"),
    [
        ({}, [FOOT, STANDING, RUNNER]),
        ({"speed": "scene"}, [STANDING, RUNNER]),
        ({"speed": "scene", "slow": False}, [RUNNER]),
    ],
)
def test_which_objects_are_anomalous(store, tmp_path, options, outliers):
    new = video(store, 9, "test")
    _, scores = run(store, tmp_path, recipe(**options), [video(store, number) for number in range(3)], [new])
    frames = scores.frames(new.source)
    assert [frame for frame in np.argsort(-frames) if frames[frame] > 3] == outliers


def test_each_camera_has_its_own_line(store, tmp_path):
    normal = [
        video(store, number, camera=camera, slope=slope) for number, camera, slope in ((0, "a", 0.5), (1, "b", 0.2))
    ]
    new = [video(store, 8, "test", "b", 0.2), video(store, 9, "test", "unseen", 0.9)]
    statistics, scores = run(store, tmp_path, recipe(speed="scene", slow=False), normal, new)
    lines = statistics["height_lines"]
    np.testing.assert_allclose([lines["a 320x240"][:2], lines["b 320x240"][:2]], [[0.5, 0], [0.2, 0]], atol=1e-3)
    assert [scores.frames(each.source).argmax() for each in new] == [RUNNER, FOOT]
    assert "of 1 video, so speeds there are in box heights" in scores.remarks[-1]


def resolve(detector, people=None, **options):
    boxes = detector and SimpleNamespace(detector=detector, people=people)
    objects = ObjectsRecipe.model_construct(boxes=boxes, flow=True, tracks=True, poses=None, look=None)
    return AttributesRecipe.resolve({"name": "attributes", **options}, Context("folder", (), {"objects": objects}))


@pytest.mark.parametrize(("origin", "person"), [(DETECTOR, 0), (DETECTOR, 1), (IMPORTED, -1), (None, -1)])
def test_persons_scales_the_people_of_any_source(origin, person):
    chosen = resolve(None if origin is None else SimpleNamespace(origin=origin, person=person), speed="persons")
    boxes = np.float32([[0, 0, 20, 50, 0.9, person, DETECTOR], [0, 0, 20, 50, 0.9, 3, DETECTOR]])
    speeds = convert_velocities(np.float32([np.eye(8)[0]] * 2), boxes, 25, chosen).sum(axis=1)
    assert speeds == pytest.approx([0.02, 1])
    assert ("person_label" in chosen.content()["parameters"]) == (
        person != 0
    )  # results that were right keep their keys


def test_persons_scales_every_class_that_is_named_person():
    chosen = resolve(SimpleNamespace(origin=DETECTOR, person=0), people=(0, 2), speed="persons")
    boxes = np.float32([[0, 0, 20, 50, 0.9, label, DETECTOR] for label in range(3)])
    speeds = convert_velocities(np.float32([np.eye(8)[0]] * 3), boxes, 25, chosen).sum(axis=1)
    assert speeds == pytest.approx([0.02, 1, 0.02])


def test_defaults_keep_their_keys_and_scene_needs_boxes():
    assert not {"slow", "person_label"} & resolve(None).content()["parameters"].keys()
    with pytest.raises(ConfigError, match="with poses alone, set speed: heights"):
        resolve(None, speed="scene")
