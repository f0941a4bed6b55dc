"""Exports that are written block by block have every row once, in its place."""

import numpy as np

from features.exchange.export import tables
from features.exchange.trainers.cubes import files as cube_files
from features.extract.frames.recipe import FramesRecipe
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import OFFSETS
from features.store.store import Store


def test_csv(tmp_path, monkeypatch):
    monkeypatch.setattr(tables, "CSV_BLOCK_ROWS", 3)
    tables._write_csv(tmp_path / "table.csv", {"frame": np.arange(11), "score": np.arange(11) / 2})
    assert (tmp_path / "table.csv").read_text().split() == ["frame,score", *(f"{row},{row / 2}" for row in range(11))]


def test_each_frame_gets_its_own_cubes(tmp_path, monkeypatch):
    monkeypatch.setattr(cube_files, "FRAMES_PER_BLOCK", 2)
    expected = [[], [0, 1], [], [], [2], [3, 4, 5], [6], [], [7]]
    shapes = {"cubes": (5, 4, 4, 3), "flow_cubes": (5, 2, 4, 4), "boxes": (7,)}
    arrays = {name: np.stack([np.full(shape, row, np.uint8) for row in range(8)]) for name, shape in shapes.items()}
    arrays[OFFSETS] = np.cumsum([0, *map(len, expected)])

    store = Store(tmp_path, create=True)
    with store.create("cubes", "c" * 64, recipe=FramesRecipe(), inputs={}) as out:
        out.note(flow_grid={"x": 1, "y": 1})
        for name, values in arrays.items():
            out.add(ArraySpec(name, values.dtype.name, values.shape[1:], 3))
            out.append(name, values)

    with store.open("cubes", "c" * 64) as artifact:
        for frame, rows in zip(cube_files.iter_frame_cubes(artifact), expected, strict=True):
            for name, values in vars(frame).items():
                assert [cube.mean() for cube in values] == rows, name
