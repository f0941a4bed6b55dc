"""Generated indices and comparisons on every kind of stored array give NumPy's result, or a documented IndexError."""

import operator
import pickle
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
import torch

from features.store.arrays.lazy import LazyArray
from features.store.arrays.specs import ArraySpec
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact
from tests.store.formats.format_samples import Write

pytestmark = pytest.mark.integration

NAMES = ("table", "vector", "flags", "empty", "scaled", "resized", "frames", "raw")
COMPARISONS = (operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge)
Pair = tuple[LazyArray, np.ndarray]


@pytest.fixture(params=["packed", "unpacked"])
def arrays(request: pytest.FixtureRequest, write: Write, tmp_path: Path) -> dict[str, Pair]:
    """Name -> a stored array and its values. No frame is square, and the last chunks are partial."""
    random = np.random.default_rng(0)
    flow = random.integers(-900, 900, (7, 2, 5, 6)).astype(np.float32) / 64
    holes = np.where(random.random(flow.shape) < 0.1, np.float32("nan"), flow)
    table, vector = random.random((11, 4), np.float32), random.integers(-1, 4, 300)
    files = [cv2.imencode(".jpg", image)[1] for image in random.integers(0, 255, (7, 8, 9, 3), np.uint8)]
    scaled: dict[str, Any] = {"scale_factor": 1 / 64, "fill_value": -32768}
    written = [
        (ArraySpec("table", "float32", (4,), 3), table),
        (ArraySpec("vector", "int64", (), 16), vector),
        (ArraySpec("flags", "uint8", (), 16), (vector > 1).astype(np.uint8)),
        (ArraySpec("empty", "float32", (4,), 3), table[:0]),
        (ArraySpec("scaled", "int16", (2, 5, 6), 2, **scaled), holes),
        (ArraySpec("resized", "int16", (2, 5, 6), 2, read_size=(8, 9), **scaled), flow),
        (ArraySpec("data", "uint8", (), 512), np.concatenate(files)),
        (ArraySpec("offsets", "int64", (), 3), np.cumsum([0, *map(len, files)])),
    ]
    values = {spec.name: rows for spec, rows in written} | {
        "resized": np.array([[cv2.resize(plane, (9, 8)) for plane in row] for row in flow]),
        "frames": np.array([cv2.imdecode(file, cv2.IMREAD_COLOR)[..., ::-1] for file in files]),
        "raw": (flow * 64).astype(np.int16),
    }
    path = write(written, kind="frames")
    artifact = Artifact(path) if request.param == "packed" else UnpackedArtifact(path, tmp_path / "plain")
    return {name: (artifact.raw("resized") if name == "raw" else artifact[name], values[name]) for name in NAMES}


def basic_entries(size: int, random: np.random.Generator) -> list[Any]:
    """Return the forms of an integer and of a slice, which every axis accepts. Some are out of range."""
    number = int(random.integers(-size, size)) if size else 0
    start, stop = random.integers(-size - 2, size + 3, 2).tolist()
    return [
        *(form(number) for form in (int, np.int64, np.int16, np.array, torch.tensor)),
        np.uint8(abs(number) % 256),
        int(random.choice([size, -size - 1])),
        slice(None),
        slice(start, stop, int(random.choice([1, 2, 3, -1, -2]))),
        slice(np.int64(start), torch.tensor(stop)),
        slice(None, None, -2),
    ]


def row_entries(size: int, random: np.random.Generator) -> list[Any]:
    """Return the forms of a list and of a mask, which the first axis accepts."""
    rows = random.integers(-size, size, 3) if size else np.zeros(0, np.int64)
    mask = random.random(size) < 0.5
    return [
        *(form(each) for form in (np.ndarray.tolist, np.array, torch.tensor) for each in (rows, rows[:1], mask)),
        *(np.abs(rows).clip(0, 127).astype(dtype) for dtype in (np.uint8, np.uint64)),
        rows.clip(-100, 100).astype(np.int8),
        range(0, size, 2),
        [],
        [0, size],
        [-size - 1],
        np.append(mask, True),
    ]


def other_entries(size: int) -> list[Any]:
    """Return the entries that an array may reject."""
    return [
        None,
        True,
        False,
        np.True_,
        torch.tensor(True),
        1.0,
        "a",
        [0.5],
        [[0], [size - 1]],
        np.ones((size, 4), bool),
    ]


def assert_same(actual: Any, expected: Any, context: object) -> None:
    assert type(actual) is type(expected), context
    np.testing.assert_array_equal(actual, expected, err_msg=repr(context), strict=True)


def check_index(pair: Pair, index: tuple[Any, ...], may_reject: bool) -> None:
    array, values = pair
    # NumPy itself takes a tensor of one row for an integer.
    plain = tuple(entry.numpy() if isinstance(entry, torch.Tensor) else entry for entry in index)
    given = index[0] if len(index) == 1 else index
    try:
        expected = values[plain]
    except IndexError:
        with pytest.raises(IndexError):
            array[given]
        return
    try:
        actual = array[given]
    except IndexError:
        assert may_reject, (array, index)
    else:
        assert_same(actual, expected, (array, index))


def check_generated_indices(pair: Pair, random: np.random.Generator) -> None:
    """Try every form of entry on every axis, with random integers and slices on the others."""
    shape = pair[1].shape
    for axis, size in enumerate(shape):
        groups = (
            (basic_entries(size, random), False),
            (row_entries(size, random), axis > 0),
            (other_entries(size), True),
        )
        for entry, may_reject in ((entry, may_reject) for entries, may_reject in groups for entry in entries):
            choices = [basic_entries(each, random) for each in shape[: random.integers(axis, len(shape)) + 1]]
            index = [entries[random.integers(len(entries))] for entries in choices]
            index[axis] = entry
            check_index(pair, tuple(index), may_reject)
            position = int(random.integers(len(index) + 1))
            check_index(pair, (*index[:position], ..., *index[position:]), may_reject or np.ndim(entry) > 0)


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))])
def test_indices(arrays: dict[str, Pair], seed: int) -> None:
    for pair in arrays.values():
        check_generated_indices(pair, np.random.default_rng(seed))


def test_comparisons(arrays: dict[str, Pair]) -> None:
    for array, values in arrays.values():
        operands = [(other, other) for other in (0, 1, 0.5, np.int64(1), values[::-1], values[:1].tolist() or 0)]
        for compare in COMPARISONS:
            for other, plain in [*operands, (array, values)]:
                assert_same(compare(array, other), compare(values, plain), (array, compare, other))
                assert_same(compare(other, array), compare(plain, values), (array, compare, other))
        assert [number in array for number in (1, 1000)] == [number in values for number in (1, 1000)]
        assert {array: "hashable"}[array]


def test_comparison_selects_rows(arrays: dict[str, Pair]) -> None:
    (ids, plain_ids), (flags, plain_flags) = arrays["vector"], arrays["flags"]
    assert_same(flags[ids == 2], plain_flags[plain_ids == 2], "==")
    assert_same(flags[ids != -1], plain_flags[plain_ids != -1], "!=")
    assert_same(flags[ids], plain_flags[plain_ids], "a stored array of row numbers")


def test_whole_array(arrays: dict[str, Pair]) -> None:
    for array, values in arrays.values():
        assert_same(np.asarray(array), values, array)
        assert_same(pickle.loads(pickle.dumps(array))[:], values, array)
        assert_same(np.array(list(reversed(array)), values.dtype).reshape(values.shape), values[::-1], array)
