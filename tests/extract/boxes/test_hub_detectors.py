"""Hugging Face detectors: small random models compared with transformers, and pretrained DETR."""

from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.errors import ConfigError
from features.extract.adapters import huggingface
from features.extract.boxes.backend import BoxBackend
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.boxes.transformers import TransformersDetector, TransformersDetectorRecipe, processor_size
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import BoxesConformance, walkers
from tests.extract.hub_weights import pretrained_folder
from tests.support.hub_folders import saved

FLOOR = 0.3  # the random network below scores a black frame lower, and a frame with walkers higher


def recipe(folder: Path, **parameters: Any) -> TransformersDetectorRecipe:
    context = Context("plaza", (folder,), {"frames": FramesRecipe()})
    return TransformersDetectorRecipe.configured({"model": "tiny/detr", **parameters}, context)


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("weights")
    saved(path, "detr", seed=13, init_std=0.3)
    return path


class TestTransformers(BoxesConformance):
    @pytest.fixture(autouse=True, scope="class")
    def _recipe(self, request: pytest.FixtureRequest, folder: Path) -> None:
        request.cls.load = staticmethod(cache(recipe(folder, floor=FLOOR).load))

    def backend(self, machine: Machine) -> BoxBackend:
        return self.load(machine)

    def test_walkers_are_found_in_every_frame(self) -> None:
        assert all(len(table) > 0 for table in self.tables(walkers()))


def test_boxes_match_transformers(folder: Path) -> None:
    library, model_dir = huggingface.import_transformers(), folder / "tiny/detr"
    network = library.AutoModelForObjectDetection.from_pretrained(model_dir).eval()
    processor = library.AutoImageProcessor.from_pretrained(model_dir, backend="pil")
    detector: TransformersDetector = recipe(folder, floor=0).load(Machine(batch=2))
    for frame, boxes in zip(walkers(3), detector.detect(list(walkers(3))), strict=True):
        with torch.inference_mode():
            results = network(**processor(images=frame, return_tensors="pt"))
            (expected,) = processor.post_process_object_detection(results, threshold=0, target_sizes=[frame.shape[:2]])
        order = expected["scores"].argsort(descending=True, stable=True)
        np.testing.assert_allclose(boxes[:, :4], expected["boxes"][order], atol=1e-3)
        np.testing.assert_allclose(boxes[:, 4], expected["scores"][order], atol=1e-5)
        np.testing.assert_array_equal(boxes[:, 5], expected["labels"][order])


def test_side_resizes_the_input_and_boxes_stay_in_frame_coordinates(folder: Path) -> None:
    small = recipe(folder, side=32, floor=0).load(Machine())
    assert small.size == {"shortest_edge": 32, "longest_edge": 64}
    (table,) = small.detect([walkers(1)[0]])
    assert len(table) == 8 and (table[:, 2:4] > 32).all()
    assert processor_size({"height": 640, "width": 640}, 320) == {"height": 320, "width": 320}
    assert processor_size({"shortest_edge": 800, "longest_edge": None}, None) == {"shortest_edge": 800}


def test_only_requested_classes_are_kept(folder: Path) -> None:
    """The random network labels everything as a cat."""
    saved(folder / "cats", "detr", seed=13, init_std=0.3, id2label={0: "cat", 1: "person", 2: "dog"})
    counts = [
        len(recipe(folder / "cats", floor=0, only=only).load(Machine()).detect([walkers(1)[0]])[0])
        for only in ([], ["cat"], ["person", "dog"])
    ]
    assert counts == [8, 8, 0]
    with pytest.raises(ConfigError, match=r"tiny/detr has no class 'persn' \(did you mean 'person'\?\); available"):
        recipe(folder / "cats", only=["persn"])


def test_recipe_finds_the_person_label(folder: Path, tmp_path: Path) -> None:
    assert recipe(folder).person == 1
    saved(tmp_path, "detr", id2label={0: "cat", 1: "dog"})
    assert recipe(tmp_path).person is None


def test_model_can_be_nested_under_detector_or_top_level(folder: Path) -> None:
    context = Context("plaza", (folder,), {"frames": FramesRecipe()})
    entry = {"backend": "transformers", "model": "tiny/detr"}
    top_level, nested = BoxesRecipe.resolve(entry, context), BoxesRecipe.resolve({"detector": entry}, context)
    assert top_level == nested and isinstance(top_level.detector, TransformersDetectorRecipe) and top_level.uses_gpu


def test_only_stays_in_the_key_of_the_detector(folder: Path) -> None:
    context = Context("plaza", (folder,), {"frames": FramesRecipe()})
    entry = {"backend": "transformers", "model": "tiny/detr"}
    beside = BoxesRecipe.resolve({"detector": entry, "only": ["person"]}, context)
    assert beside == BoxesRecipe.resolve(entry | {"only": ["person"]}, context)
    assert (beside.only, beside.detector) == (None, recipe(folder, only=["person"]))


def test_random_weights_depend_on_the_seed(folder: Path) -> None:
    recipes = [recipe(folder, weights="random", seed=seed, floor=0) for seed in (1, 1, 2)]
    assert all(one.untrained for one in recipes) and not recipe(folder).untrained
    first, again, other = (one.load(Machine()).detect([walkers(1)[0]])[0] for one in recipes)
    np.testing.assert_array_equal(first, again)
    assert not np.array_equal(first, other)


def test_network_for_another_task_is_rejected(tmp_path: Path) -> None:
    saved(tmp_path, "dinov2")
    with pytest.raises(ConfigError, match=r"^boxes backend 'transformers': tiny/dinov2 is a Dinov2Model, .*; choose a"):
        recipe(tmp_path, model="tiny/dinov2")


@pytest.mark.shared
def test_detr_finds_the_person_in_the_golden_frame(shared: Path) -> None:
    """The box agrees with those of YOLOX-nano and NanoDet."""
    import cv2

    frame = cv2.imread(str(shared / "golden/onnx/frame300.png"))[..., ::-1]
    detr = recipe(pretrained_folder("facebook/detr-resnet-50"), model="facebook/detr-resnet-50", side=320, floor=0.7)
    (table,) = detr.load(Machine()).detect([frame])
    persons = table[table[:, 5] == detr.person]
    np.testing.assert_allclose(persons[0, :4], [383, 8, 546, 374], atol=12)
    assert huggingface.read_class_names(detr.model)[detr.person] == "person"
