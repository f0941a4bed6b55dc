"""Hugging Face pose models with random weights, compared with transformers."""

from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.datasets.keypoints import COCO17
from features.errors import ConfigError, WeightsError
from features.extract.adapters import huggingface
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.feature import Machine
from features.extract.poses.backend import PoseBackend
from features.extract.poses.table import COLUMNS
from features.extract.poses.transformers import TransformersPoseRecipe, TransformersTopDown
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.poses_conformance import Boxes, PosesConformance, spot_box, spots
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES, MOTION_BOXES
from tests.support.hub_folders import saved

# Joint names as pretrained models spell them.
PRETRAINED_JOINT_NAMES = [name.replace("left", "L").replace("right", "R").title() for name in COCO17]


def recipe(folder: Path, boxes: BoxesRecipe | None = DETECTOR_BOXES, **parameters: Any) -> TransformersPoseRecipe:
    context = Context("plaza", (folder,), {"frames": FRAMES} | ({"boxes": boxes} if boxes else {}))
    return TransformersPoseRecipe.configured({"model": "tiny/vitpose", **parameters}, context)


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("weights")
    saved(path, "vitpose", seed=4, initializer_range=0.5)  # gives heatmaps with clear peaks
    return path


class TestTransformers(PosesConformance):
    @pytest.fixture(autouse=True, scope="class")
    def _recipe(self, request: pytest.FixtureRequest, folder: Path) -> None:
        request.cls.load = staticmethod(cache(recipe(folder).load))

    def backend(self, machine: Machine) -> PoseBackend:
        return self.load(machine)

    def video(self, pixels: np.ndarray) -> ArrayVideo:
        boxes = [[spot_box(number)] if frame.any() else [] for number, frame in enumerate(pixels)]
        return ArrayVideo(pixels, upstream={"boxes": Boxes(boxes)})


@pytest.mark.parametrize("experts", [1, 3])
def test_joints_match_transformers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, experts: int) -> None:
    """Includes ViTPose+, which has one expert per dataset. The three people take two batches."""
    monkeypatch.setattr("features.extract.poses.transformers.CROPS_PER_FRAME", 2)
    model_dir = saved(tmp_path, "vitpose", **({"num_experts": experts, "part_features": 8} if experts > 1 else {}))
    library = huggingface.import_transformers()
    network = library.AutoModelForPoseEstimation.from_pretrained(model_dir).eval()
    processor = library.AutoImageProcessor.from_pretrained(model_dir, backend="pil")
    frames = np.random.default_rng(0).integers(0, 255, (2, 120, 160, 3), np.uint8)
    boxes = [np.float32([[10, 20, 60, 110], [40, 5, 150, 100]]), np.float32([[0, 0, 30, 90]])]
    backend: TransformersTopDown = recipe(tmp_path).load(Machine(batch=1))
    extra_inputs = {"dataset_index": torch.tensor([0])} if experts > 1 else {}
    for frame, rows, persons in zip(frames, boxes, backend.persons(frames, boxes), strict=True):
        for (x1, y1, x2, y2), joints in zip(rows.tolist(), persons, strict=True):
            box = [[[x1, y1, x2 - x1, y2 - y1]]]
            with torch.inference_mode():
                results = network(**processor(frame, boxes=box, return_tensors="pt"), **extra_inputs)
                ((expected,),) = processor.post_process_pose_estimation(results, boxes=box)
            np.testing.assert_allclose(joints[:, :2], expected["keypoints"], atol=1e-2)
            np.testing.assert_allclose(joints[:, 2], expected["scores"], atol=1e-5)


def test_persons_are_selected_by_the_detectors_person_label(tmp_path: Path) -> None:
    """A person has the label 1 in DETR, and 0 in most other detectors."""
    for name in ("vitpose", "detr"):
        saved(tmp_path, name)
    context = Context("plaza", (tmp_path,), {"frames": FRAMES})
    detected = BoxesRecipe.resolve({"backend": "transformers", "model": "tiny/detr"}, context)
    person, other = spot_box(0), [*spot_box(0)[:5], 0, 0]
    person[COLUMNS.index("box_score") + 1] = 1
    video = ArrayVideo(spots(1), upstream={"boxes": Boxes([[person, other]])})
    for boxes, label in ((detected, 1), (DETECTOR_BOXES, 0)):
        ((rows, _),) = recipe(tmp_path, boxes).load(Machine()).poses(video)
        assert len(rows) == 1, label
    saved(tmp_path, "detr", id2label={0: "cat", 1: "dog"})
    cats = BoxesRecipe.resolve({"backend": "transformers", "model": "tiny/detr"}, context)
    with pytest.raises(ConfigError, match="the box detector has no person class; use one that has"):
        recipe(tmp_path, cats)


def test_min_score_selects_the_boxes(folder: Path) -> None:
    boxes = [[10, 20, 60, 90, score, 0, 0] for score in (0.5, 0.75)]
    video = ArrayVideo(spots(1), upstream={"boxes": Boxes([boxes])})
    ((rows, _),) = recipe(folder, min_score=0.6).load(Machine()).poses(video)
    assert rows[:, :5].tolist() == [boxes[1][:5]]


def test_joint_names_are_validated_in_pretrained_spelling(tmp_path: Path) -> None:
    saved(tmp_path, "vitpose", id2label=dict(enumerate(PRETRAINED_JOINT_NAMES)))
    assert "L_Eye" in PRETRAINED_JOINT_NAMES and recipe(tmp_path).load(Machine())
    saved(tmp_path, "vitpose", id2label=dict(enumerate(PRETRAINED_JOINT_NAMES[::-1])))
    with pytest.raises(WeightsError, match=r"tiny/vitpose has 17 joints: right_ankle, .*; use a network for"):
        recipe(tmp_path).load(Machine())
    saved(tmp_path, "vitpose", id2label={number: f"LABEL_{number}" for number in range(16)})
    with pytest.raises(WeightsError, match=r"tiny/vitpose has 16 joints; use a network"):
        recipe(tmp_path).load(Machine())


def test_invalid_config_entry_is_rejected(folder: Path) -> None:
    saved(folder, "detr")
    for boxes, parameters, message in (
        (None, {}, "'poses' needs 'boxes'; add it under 'features'"),
        (
            MOTION_BOXES,
            {},
            "poses backend 'transformers': no boxes come from detector, which 'origins' lists; available: motion",
        ),
        (
            DETECTOR_BOXES,
            {"model": "tiny/detr"},
            "tiny/detr is a DetrForObjectDetection, which is for another task; choose",
        ),
        (DETECTOR_BOXES, {"min_scor": 1}, "no parameter 'min_scor'"),
    ):
        with pytest.raises(ConfigError, match=message):
            recipe(folder, boxes, **parameters)
    assert recipe(folder, MOTION_BOXES, origins="motion").reads == ("boxes",)
