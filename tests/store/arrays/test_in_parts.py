"""Arrays that are quantised, unpacked and compared block by block."""

import numpy as np
import pytest

from features.extract.frames.recipe import FramesRecipe
from features.store.arrays.lazy import max_abs_difference
from features.store.arrays.specs import ArraySpec
from features.store.arrays.unpacked import unpack_array
from features.store.store import Store

VALUES = np.arange(-16, 17, dtype=np.float32).reshape(11, 3) / 4


@pytest.fixture(autouse=True)
def small_blocks(monkeypatch):
    monkeypatch.setattr("features.store.arrays.specs._SLICE_VALUES", 4)
    monkeypatch.setattr("features.store.arrays.lazy.COMPARE_BLOCK_ROWS", 3)
    monkeypatch.setattr("features.store.arrays.unpacked._BLOCK_BYTES", VALUES[:3].nbytes)


def stored(folder, **arrays):
    store = Store(folder / "store", create=True)
    with store.create("flow", "c" * 64, recipe=FramesRecipe(), inputs={}) as out:
        for name, values in arrays.items():
            out.add(ArraySpec(name, "int16", (3,), 2, scale_factor=0.25))
            out.append(name, values)
    return store.open("flow", "c" * 64)


@pytest.mark.parametrize(
    ("value", "expected"), [(9.1, 9), (8191.87, 8191.75), (8191.875, 8191.75), (1e6, 8191.75), (-1e6, -8192)]
)
def test_a_later_block_is_rounded_and_clipped(tmp_path, value, expected):
    values = VALUES.copy()
    values[7, 2] = value
    with stored(tmp_path, flow=values) as artifact:
        values[7, 2] = expected
        np.testing.assert_array_equal(artifact["flow"][:], values)


def test_an_unpacked_copy_has_every_row(tmp_path):
    with stored(tmp_path, flow=VALUES) as artifact:
        unpack_array(artifact["flow"], tmp_path / "flow.npy")
    np.testing.assert_array_equal(np.load(tmp_path / "flow.npy"), VALUES)


@pytest.mark.parametrize("change", [2, -2])
@pytest.mark.parametrize("row", [3, 4, 10])
def test_a_difference_is_found_in_any_block(tmp_path, row, change):
    other = VALUES.copy()
    other[row, 1] += change
    with stored(tmp_path, one=VALUES, other=other) as artifact:
        assert max_abs_difference(artifact["one"], artifact["other"]) == 2
