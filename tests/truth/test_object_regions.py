"""Where a dataset knows its objects, a region is an object, and a track is a line of UBnormal's list."""

import json
from pathlib import Path

import cv2
import numpy as np
import pytest
from scipy import ndimage

import features
from features.evaluate.evaluation import Evaluation
from features.evaluate.metrics.object_regions import NOTE, object_regions
from tests.support.lab import Lab

FRAMES = 30
MODEL = """\
import numpy as np


class Chosen:
    reads = ("poses", "tracks")

    def __init__(self, people, until):
        self.people, self.until = people, until

    def score(self, video):
        frames, ids = video.open("poses").table("poses").frame_numbers(), video.open("tracks")["ids"][:]
        return {"poses": 1.0 * (np.isin(ids, self.people) & (frames < self.until))}
"""
# Person -> the left edge of a body of 20 x 60 pixels. The abnormal people 2 and 3 touch, and 1 is normal.
LEFT = {1: 40, 2: 200, 3: 220}
LINES = "2,0,9\n3,0,9\n2,20,29\n"


def pose(left):
    points = np.column_stack([left + 20 * (np.arange(17) % 2), np.linspace(100, 160, 17), np.ones(17)])
    return {"keypoints": points.ravel().tolist(), "scores": 1.0}


def write_clip(split, name):
    folder = Path(f"videos/Scene1/{name}_annotations")
    folder.mkdir(parents=True)
    instances = np.zeros((180, 320), np.uint8)
    for person, left in LEFT.items():
        instances[100:160, left : left + 20] = person
        instances[90:93, left + 5 : left + 8] = person  # a raised hand, whose arm is hidden
    for frame in range(FRAMES):
        cv2.imwrite(f"{folder}/{name}_{frame:04}_gt.png", instances)
    if name.startswith("abnormal"):
        (folder / f"{name}_tracks.txt").write_text(LINES)

    present = {1: range(FRAMES), 2: [*range(10), *range(20, 30)], 3: range(10)}
    poses = {person: {f"{frame:04}": pose(left) for frame in present[person]} for person, left in LEFT.items()}
    Path(f"videos/pose/{split}").mkdir(parents=True)
    Path(f"videos/pose/{split}/{name}_alphapose_tracked_person.json").write_text(json.dumps(poses))


@pytest.mark.integration
def test_loose_pieces_and_touching_people_in_ubnormals_layout(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_clip("train", "normal_scene_1_scenario_1")
    write_clip("test", "abnormal_scene_1_scenario_1")
    Path("chosen.py").write_text(MODEL)
    choices = {"all": ([2, 3], FRAMES), "one person": ([2], FRAMES), "first interval": ([2, 3], 10)}
    models = [
        {"name": "chosen.py:Chosen", "label": label, "people": people, "until": until}
        for label, (people, until) in choices.items()
    ]
    Lab(tmp_path).run(dataset="ubnormal", features={"poses": "import", "tracks": "import"}, models=models)

    with features.open("store").read_named("ubnormal", "evaluation") as artifact:
        evaluation = Evaluation.from_json(artifact.meta["statistics"]["result"])
    values = {each.system: (each.metrics["rbdc"].value, each.metrics["tbdc"].value) for each in evaluation.places}
    # Two of three tracks, of ten regions each, are found at once. The third comes with one false positive per frame.
    partly = pytest.approx((5 / 6, 5 / 6))
    assert values == {"all": (1, 1), "one person": partly, "first interval": partly}
    assert evaluation.places_note == NOTE


@pytest.mark.parametrize("seed", range(5))
def test_a_region_is_the_largest_box_of_an_objects_pieces(seed):
    objects = np.random.default_rng(seed).random((4, 30, 50)) < np.array([0.1, 0, 0.3, 0.5])[:, None, None]
    boxes, indices = object_regions(objects)
    assert indices.tolist() == [0, 2, 3]
    for box, mask in zip(boxes.tolist(), objects[indices], strict=True):
        pieces = ndimage.find_objects(ndimage.label(mask, np.ones((3, 3)))[0])
        areas = {(x.start, y.start, x.stop, y.stop): mask[y, x].size for y, x in pieces}
        assert areas[tuple(box)] == max(areas.values())
