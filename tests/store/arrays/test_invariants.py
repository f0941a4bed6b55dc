"""Implausible values are rejected on commit and by `features verify`; legitimate ones pass."""

import json

import numpy as np
import pytest

from features.cli import main
from features.errors import Transient
from features.extract.boxes.backend import COLUMNS
from features.extract.boxes.imported import BoxImportRecipe
from features.extract.boxes.onnx import OnnxDetectorRecipe
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.checked_writer import CheckedWriter
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses import table
from features.extract.poses.recipe import PosesRecipe
from features.extract.poses.rtmo import RtmoRecipe
from features.recipe import Context, Weights
from features.store.arrays.invariants import NO_INFINITY, Invariant, find_violation
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.store import Store

KEY, SIDE = "a" * 64, 100
WEIGHTS = Weights(name="net.onnx", sha256="0" * 64)
DETECTED = BoxesRecipe(
    frames=FramesRecipe(),
    detector=OnnxDetectorRecipe(weights=WEIGHTS, names=("head", "person")),
    motion=None,
    keep=None,
)
IMPORTED = DETECTED.model_copy(update={"detector": BoxImportRecipe()})
VALID = [[-20, 5, 130, 60, 1, 1, 0], [1, 2, 3, 4, np.nan, -1, 1]]
IMPLAUSIBLE = {
    "x2 is inf, expected a coordinate in or near the frame": [0, 0, np.inf, 9, 0.9, 0, 0],
    "y1 is nan": [0, np.nan, 9, 9, 0.9, 0, 0],
    "x2 is 6.5e+11": [0, 0, 6.5e11, 9, 0.9, 0, 0],
    "score is 57600, expected a finite number from 0 up to 1": [0, 0, 9, 9, 57600, 0, 0],
    "label is 2, expected a whole number from -1 up to 1": [0, 0, 9, 9, 0.9, 2, 0],
    "label is 0.5": [0, 0, 9, 9, 0.9, 0.5, 0],
}


def write_boxes(store, rows, recipe=DETECTED, checked=True):
    with store.create("boxes", KEY, recipe=recipe, inputs={"source": KEY}) as out:
        table = TableWriter(CheckedWriter(out, recipe.invariants, SIDE) if checked else out, "boxes", COLUMNS)
        table.frame(np.array(rows))
        table.close()


def verify(store, capsys):
    status = main(["verify", "--store", str(store.path), "--json"])
    return status, json.loads(capsys.readouterr().out)


@pytest.mark.parametrize("message", IMPLAUSIBLE)
def test_implausible_boxes_are_not_committed_and_verify_finds_stored_ones(tmp_path, capsys, message):
    store, rows = Store(tmp_path, create=True), [*VALID, IMPLAUSIBLE[message]]
    with pytest.raises(Transient) as error:
        write_boxes(store, rows)
    assert message in str(error.value)
    assert not store.has("boxes", KEY)
    write_boxes(store, rows, checked=False)
    status, result = verify(store, capsys)
    assert status == 1
    assert message in result["findings"][0]["what"]


@pytest.mark.parametrize(("recipe", "rows"), [(DETECTED, VALID), (IMPORTED, [[0, 0, 5000, 9, np.nan, -1, 2]])])
def test_legitimate_boxes_pass(tmp_path, capsys, recipe, rows):
    write_boxes(store := Store(tmp_path, create=True), rows, recipe)
    status, result = verify(store, capsys)
    assert (status, result["artifacts"], result["unknown recipes"]) == (0, 1, 0)


def test_boxes_must_be_near_the_frame(tmp_path):
    with pytest.raises(Transient, match="x2 is 900"):
        write_boxes(Store(tmp_path, create=True), [[0, 0, 9 * SIDE, 9, 0.9, 0, 0]])


def test_verify_counts_what_it_cannot_check(tmp_path, capsys, monkeypatch):
    write_boxes(store := Store(tmp_path, create=True), VALID)
    monkeypatch.setattr(BoxesRecipe, "version", 99)
    status, result = verify(store, capsys)
    assert (status, result["unknown recipes"]) == (0, 1)


def test_only_estimated_poses_need_box_scores_up_to_one():
    spec = ArraySpec("poses", "float32", (len(table.COLUMNS),), columns=table.COLUMNS)
    imported = PosesRecipe.resolve("import", Context("d", (), {"frames": FramesRecipe()}))
    estimated = PosesRecipe(frames=FramesRecipe(), estimator=RtmoRecipe(weights=WEIGHTS))
    rows = np.array([[0, 0, 9, 9, 0.9, 1.2, np.nan, np.nan, 0, *[5, 5, 1.3] * 16]], np.float32)
    assert find_violation(estimated.invariants, spec, rows, SIDE) == ""
    rows[0, 4] = 90
    assert find_violation(estimated.invariants, spec, rows, SIDE).startswith("box_score is 90")
    assert find_violation(imported.invariants, spec, rows, SIDE) == ""


@pytest.mark.parametrize(
    ("invariant", "spec", "value", "valid"),
    [
        (NO_INFINITY, ArraySpec("a", "int16", (), scale_factor=0.5, fill_value=-32768), np.float32(np.nan), True),
        (NO_INFINITY, ArraySpec("a", "float16", ()), np.float32(1e6), False),
        (Invariant("a"), ArraySpec("a", "float32", ()), np.float32(np.nan), False),
        (Invariant("b"), ArraySpec("a", "float32", ()), np.float32(np.nan), True),
        (Invariant("a", high=3), ArraySpec("a", "int16", (), scale_factor=0.5), np.int16(6), True),
        (Invariant("a", high=3), ArraySpec("a", "int16", (), scale_factor=0.5), np.int16(7), False),
    ],
    ids=["missing flow", "overflow", "NaN", "another array", "scaled", "scaled too high"],
)
def test_invariants_apply_to_physical_values_as_they_are_stored(invariant, spec, value, valid):
    assert (find_violation([invariant], spec, np.array([value]), SIDE) == "") == valid
