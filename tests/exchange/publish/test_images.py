"""`publish` copies a feature with images only if it is named, and follows what each feature declares."""

from typing import ClassVar

import numpy as np
import pytest

from features.cli import main
from features.extract.cells.recipe import CellsRecipe
from features.recipe import Recipe
from features.registry import BUILTIN, find
from features.store.arrays.specs import ArraySpec
from features.store.manifest import new_manifest
from features.store.sharing.copying import CopyResult
from features.store.store import Store

SOURCE, KEY = "11" * 32, "22" * 32


def store_one(folder, kind, array):
    """Store a dataset whose only artifact has one array."""
    recipe = type("Mock", (Recipe,), {"__module__": __name__, "kind": kind, "backend": "mock"})()
    store = Store(folder / "store", create=True)
    with store.create(kind, KEY, recipe=recipe, inputs={"source": SOURCE}, names=["a"]) as out:
        out.add(ArraySpec(array, "uint8", (4,)))
        out.append(array, np.zeros((2, 4), np.uint8))
    manifest = new_manifest(folder, {"lobby": {"a": SOURCE}}, {"lobby": {kind: {SOURCE: KEY}}}, {})
    store.write_manifest(manifest.name, manifest)


@pytest.mark.parametrize(
    ("kind", "array", "status"),
    [
        ("things", "picture", 2),
        ("frames", "frames", 2),
        ("frames", "data", 2),
        ("cubes", "cubes", 2),
        ("motion", "view", 2),
        ("faces", "crops", 2),  # a plug-in that is not installed
        ("motion", "motion", 0),
        ("cells", "cells", 0),
    ],
)
def test_a_feature_that_may_have_images_must_be_named(tmp_path, capsys, monkeypatch, kind, array, status):
    def publish(*names):
        return main(["publish", str(tmp_path / "set"), *names, "--store", str(tmp_path / "store")])

    monkeypatch.setattr("features.cli.publish.publish", lambda *_: CopyResult())  # copying needs a whole dataset
    store_one(tmp_path, kind, array)
    assert publish("lobby") == status
    assert capsys.readouterr().err.endswith(f"add: lobby/{kind}\n") == bool(status)
    assert publish("lobby", f"lobby/{kind}") == publish(f"lobby/{kind}") == 0
    assert (f"are part of: {kind}" in capsys.readouterr().err) == bool(status and kind != "faces")


@pytest.mark.parametrize("kind", BUILTIN["feature"])
def test_every_built_in_feature_declares_its_images(kind):
    assert isinstance(find("feature", kind).image_arrays, tuple)


def test_a_new_feature_does_not_inherit_the_declaration_of_another():
    class Portraits(CellsRecipe):
        kind: ClassVar[str] = "portraits"

    assert (CellsRecipe.image_arrays, Portraits.image_arrays) == ((), None)
