"""Reading a frame range from an artifact whose frame offsets come from another artifact."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np

from features.extract.rows import artifact_locations, open_cached, read_frame_range
from features.recipe import Recipe
from features.store.arrays import ArraySpec
from features.store.store import Store
from features.store.table import TableWriter

POSES, LABELS = "1" * 64, "2" * 64


class MockRecipe(Recipe):
    kind = "poses"
    backend = "made"


def test_person_labels_use_the_frames_of_their_poses(tmp_path: Path) -> None:
    store = Store(tmp_path / "store", create=True)
    with store.create("poses", POSES, recipe=MockRecipe(), inputs={}) as out:
        table = TableWriter(out, "poses", ["x"])
        for persons in (2, 0, 1, 3):
            table.frame(np.zeros((persons, 1)))
        table.close()
    with store.create("person_labels", LABELS, recipe=MockRecipe(), inputs={"poses": POSES}) as out:
        out.add(ArraySpec("abnormal_joints", "int16", (), 65536))
        out.append("abnormal_joints", np.arange(6, dtype=np.int16))
    library: Any = SimpleNamespace(store=store)
    labels, poses = (
        open_cached(file, None) for file in artifact_locations(library, store.open("person_labels", LABELS))
    )
    rows = read_frame_range(labels, poses, 1, 4, 4)
    assert isinstance(rows, dict)
    assert rows["abnormal_joints"].tolist() == [2, 3, 4, 5] and rows["frame"].tolist() == [1, 2, 2, 2]
