"""The default filter and those of the chain configs, which are for arbitrary videos, against those of the papers."""

import numpy as np
import pytest

from features.config.schema import read_config_keys
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import allow_missing_weights
from features.installation import find_config_file
from features.recipe import Context

PERSON, CAR, TRUCK, BED = 0, 2, 7, 59
PERSON_ON_BED = [(10, 30, 90, 90, 0.8, BED), (25, 45, 65, 65, 0.9, PERSON)]


def kept_labels(entry, boxes):
    with allow_missing_weights():
        keep = BoxesRecipe.resolve(entry, Context("folder", (), {"frames": FramesRecipe()})).keep
    return sorted(keep.choose([np.array(boxes, np.float32).reshape(-1, 6)], 100, 100)[0][:, 5].tolist())


CHAINS = [
    read_config_keys(find_config_file(name))["features"]["boxes"] for name in ("chain", "chain-small", "chain-hub")
]


@pytest.mark.parametrize("entry", ["yolo", "best.onnx", {"preset": "yolo", "per_class": True}, *CHAINS])
@pytest.mark.parametrize(
    ("boxes", "labels"),
    [
        ([], []),
        (PERSON_ON_BED, [PERSON, BED]),
        ([(10, 10, 60, 50, 0.9, CAR), (10, 10, 60, 50, 0.75, TRUCK)], [CAR]),
        ([(10, 10, 60, 50, 0.75, CAR), (11, 10, 60, 49, 0.9, TRUCK)], [TRUCK]),
    ],
)
def test_covered_people_and_the_stronger_class_are_kept(entry, boxes, labels):
    assert kept_labels(entry, boxes) == labels


@pytest.mark.parametrize("preset", ["lbrspr", "vec", "hf2vad"])
def test_papers_keep_their_rule(preset):
    assert kept_labels({"preset": preset, "detector": "yolox_s.onnx", "motion": "off"}, PERSON_ON_BED) == [BED]
