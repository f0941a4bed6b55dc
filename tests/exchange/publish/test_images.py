"""`publish` names the features that contain images, from what each feature declares."""

from typing import ClassVar

import numpy as np
import pytest

from features.cli import main
from features.extract.cells.recipe import CellsRecipe
from features.recipe import Recipe
from features.registry import BUILTIN, find
from features.store._sharing.copying import CopyResult
from features.store.arrays import ArraySpec
from features.store.manifest import new_manifest
from features.store.store import Store

SOURCE, KEY = "11" * 32, "22" * 32


def publish_one(folder, kind, array):
    """Publish a dataset whose only artifact has one array."""
    recipe = type("Mock", (Recipe,), {"__module__": __name__, "kind": kind, "backend": "mock"})()
    store = Store(folder / "store", create=True)
    with store.create(kind, KEY, recipe=recipe, inputs={"source": SOURCE}, names=["a"]) as out:
        out.add(ArraySpec(array, "uint8", (4,)))
        out.append(array, np.zeros((2, 4), np.uint8))
    manifest = new_manifest(folder, {"lobby": {"a": SOURCE}}, {"lobby": {kind: {SOURCE: KEY}}}, {})
    store.write_root(manifest.name, manifest)
    assert main(["publish", str(folder / "set"), f"lobby/{kind}", "--store", str(store.path)]) == 0


@pytest.mark.parametrize(
    ("kind", "array", "note"),
    [
        ("things", "picture", "and of anyone in them, are part of: things"),
        ("frames", "frames", "are part of: frames"),
        ("frames", "data", "are part of: frames"),
        ("cubes", "cubes", "are part of: cubes"),
        ("faces", "crops", "may contain images of the videos: faces"),
        ("motion", "motion", None),
        ("cells", "cells", None),
    ],
)
def test_the_note_follows_the_declaration(tmp_path, capsys, monkeypatch, kind, array, note):
    monkeypatch.setattr("features.cli.publish.publish", lambda *_: CopyResult())  # copying needs a whole dataset
    publish_one(tmp_path, kind, array)
    printed = capsys.readouterr().err
    assert note in printed if note else "images" not in printed


@pytest.mark.parametrize("kind", BUILTIN["feature"])
def test_every_built_in_feature_declares_its_images(kind):
    assert isinstance(find("feature", kind).image_arrays, tuple)


def test_a_new_feature_does_not_inherit_the_declaration_of_another():
    class Portraits(CellsRecipe):
        kind: ClassVar[str] = "portraits"

    assert (CellsRecipe.image_arrays, Portraits.image_arrays) == ((), None)
