"""A run with a user's detector: retrained weights, no detections, implausible values."""

import numpy as np
import pytest

from features.errors import StoreError
from features.extract.boxes.recipe import BoxesRecipe
from features.store.arrays.invariants import Invariant
from features.store.store import Store
from tests.extract.onnx_models import CELLS, one_row, save_mmdeploy, save_network
from tests.support.lab import Lab, computed, write_video


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "videos/a.mp4", frames=3)
    return Lab(tmp_path)


def run(lab, **boxes):
    return lab.run(features={"boxes": {"detector": "net.onnx", **boxes}}, models=[], weights=lab.folder)


def save_detector(lab, score):
    box = one_row(CELLS, [30, 30, 20, 20, score]).T
    save_network(lab.folder / "net.onnx", np.zeros_like(box), background=box, external=True)


def test_retrained_external_data_is_computed_again(lab):
    for score in (0.9, 0.6):
        save_detector(lab, score)
        assert list(computed(run(lab))["boxes"]) == ["a"]
    assert "No detections" not in (lab.folder / "work/summary.txt").read_text(encoding="utf-8")


def test_a_detector_that_finds_nothing_gets_a_warning_even_with_motion_boxes(lab):
    save_mmdeploy(lab.folder / "net.onnx", stem_channels=3)
    run(lab, detector={"backend": "onnx", "weights": "net.onnx", "names": "coco"}, motion="gradient")
    for page in ("summary.txt", "report.html"):
        text = (lab.folder / "work" / page).read_text(encoding="utf-8")
        assert "net.onnx found nothing for boxes in 1 video" in text
        assert "to those of its training" in text


def test_a_broken_invariant_fails_the_video_and_stores_nothing(lab, monkeypatch):
    monkeypatch.setattr(BoxesRecipe, "invariants", (Invariant("boxes", ("score",), high=0.5),))
    save_detector(lab, 0.9)
    with pytest.raises(StoreError, match=r"a: implausible boxes were not stored: .*score is 0\.9, expected"):
        run(lab)
    assert "boxes" not in {stored.kind for stored in Store(lab.folder / "store").artifacts()}
