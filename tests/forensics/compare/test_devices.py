"""A recomputation accepts what devices differ by, and finds a wrong value. The noise has the sizes seen on an H200."""

from contextlib import ExitStack

import numpy as np
import pytest

from features.extract.flow.backend import flow_array_spec
from features.forensics.compare.devices import wrong_arrays
from features.models.arnet.recipe import ArNetRecipe
from features.store.arrays.lazy import max_abs_difference
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.store import Store

RNG = np.random.default_rng(0)
FLOW = np.float32(RNG.normal(size=(6, 2, 48, 64)) * np.reshape([3, 0.01, 1, 2, 0, 5], (6, 1, 1, 1)))
CLIPS = np.float32(RNG.random((5, 2, 256)) * 0.05)
BOXES = [np.float32(RNG.random((frame % 5, 6)) * [800, 400, 800, 400, 1, 0]) for frame in range(300)]
GPU = {"device": "cuda:0", "precision": "float16"}
CPU = {"device": "cpu", "precision": "float32"}


def write_flow(out, values):
    out.add(flow_array_spec(48, 64, 64))
    out.append("flow", values)


def write_clips(out, values):
    out.add(ArraySpec("features", "float32", (2, 256)))
    out.append("features", values)


def write_boxes(out, frames):
    table = TableWriter(out, "boxes", tuple("abcdef"))
    for rows in frames:
        table.frame(rows)
    table.close()


def noisy(values, error):
    return np.float32(values * (1 + error * np.random.default_rng(1).normal(size=values.shape)))


def changed(values, index, amount):
    values = values.copy()
    values[index] += amount
    return values


def find_wrong(folder, write, right, stored, where, has_network=True):
    store = Store(folder, create=True)
    for key, values, facts in (("a" * 64, stored, where), ("b" * 64, right, CPU)):
        with store.create("flow", key, recipe=ArNetRecipe(), inputs={}, **facts) as out:
            write(out, values)
    with ExitStack() as stack:
        one, other = (stack.enter_context(store.open("flow", digit * 64)) for digit in "ab")
        largest = {name: max_abs_difference(one[name], other[name]) for name in one.names}
        return wrong_arrays(one, other, largest, has_network)


@pytest.mark.parametrize(
    ("stored", "where", "is_wrong"),
    [
        pytest.param(FLOW + 0.001, CPU, False, id="one stored step"),
        pytest.param(changed(FLOW, (3, 1, 5, 7), 0.2), CPU, True, id="more than two CPUs differ by"),
        pytest.param(changed(noisy(FLOW, 1e-3), (4, 1, 5, 7), 0.25), GPU, False, id="float16, in a still frame"),
        pytest.param(changed(FLOW, (2, 1, 5, 7), 1.5), GPU, True, id="one vector"),
        pytest.param(changed(FLOW, 4, 0.05), GPU, True, id="an offset in a still frame"),
        pytest.param(FLOW * 1.03, GPU, True, id="a factor"),
        pytest.param(FLOW[:, ::-1], GPU, True, id="x and y swapped"),
        pytest.param(FLOW[:-1], GPU, True, id="a missing row"),
        pytest.param(changed(FLOW, (3, 0, 0, 0), np.nan), GPU, True, id="a missing value"),
    ],
)
def test_flow(stored, where, is_wrong, tmp_path):
    assert find_wrong(tmp_path, write_flow, FLOW, stored, where) == ["flow"] * is_wrong


@pytest.mark.parametrize(
    ("stored", "where", "is_wrong"),
    [
        pytest.param(noisy(CLIPS, 3.5e-6), CPU, False, id="float32"),
        pytest.param(noisy(CLIPS, 1.3e-3), CPU, True, id="more than two CPUs differ by"),
        pytest.param(noisy(CLIPS, 1.3e-3), GPU, False, id="float16"),
        pytest.param(noisy(CLIPS, 2e-2), GPU, True, id="more than float16"),
        pytest.param(noisy(CLIPS, 2e-2), CPU | {"precision": "bfloat16"}, False, id="bfloat16"),
        pytest.param(changed(CLIPS, (3, 1, 9), 0.02), GPU, True, id="one value"),
        pytest.param(np.roll(CLIPS, 1, 0), GPU, True, id="other clips"),
    ],
)
def test_clips(stored, where, is_wrong, tmp_path):
    assert find_wrong(tmp_path, write_clips, CLIPS, stored, where) == ["features"] * is_wrong


@pytest.mark.parametrize(
    ("rows", "is_wrong"),
    [
        pytest.param([0, 5], False, id="two cuts"),
        pytest.param([0, 5, 6], True, id="too many to be cuts"),
        pytest.param([4], True, id="a still frame"),
    ],
)
def test_flow_across_a_cut_is_arbitrary(rows, is_wrong, tmp_path):
    flow = np.tile(FLOW, (8, 1, 1, 1))
    assert find_wrong(tmp_path, write_flow, flow, changed(flow, rows, 2), GPU) == ["flow"] * is_wrong


def test_without_a_network_every_difference_is_wrong(tmp_path):
    assert find_wrong(tmp_path, write_clips, CLIPS, noisy(CLIPS, 3.5e-6), CPU, has_network=False) == ["features"]


@pytest.mark.parametrize(
    ("change", "where", "is_wrong"),
    [
        pytest.param(lambda frame, rows: noisy(rows, 1e-3)[::-1], GPU, False, id="rounded, in another order"),
        pytest.param(lambda frame, rows: rows[frame == 279 :], GPU, False, id="one box at the threshold"),
        pytest.param(lambda frame, rows: rows[frame == 279 :], CPU, True, id="the same between CPUs"),
        pytest.param(lambda frame, rows: rows[frame > 200 :], GPU, True, id="many missing boxes"),
        pytest.param(lambda frame, rows: rows + np.array([0, 0, 0, 0, 0, 1]), GPU, True, id="other labels"),
        pytest.param(lambda frame, rows: rows * [1, 1, 1, 1, 0.9, 1], GPU, True, id="other scores"),
        pytest.param(lambda frame, rows: BOXES[frame - 5], GPU, True, id="other frames"),
    ],
)
def test_a_table(change, where, is_wrong, tmp_path):
    stored = [change(frame, rows) for frame, rows in enumerate(BOXES)]
    assert ("boxes" in find_wrong(tmp_path, write_boxes, BOXES, stored, where)) == is_wrong
