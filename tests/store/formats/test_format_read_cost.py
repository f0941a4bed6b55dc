"""A read costs what it returns, in decoded chunks and in memory."""

import copy
import dataclasses
import pickle
import tracemalloc
from collections import Counter

import numpy as np
import pytest

from features.errors import StoreError
from features.store.arrays.excerpt import ArtifactExcerpt
from features.store.arrays.specs import ArraySpec
from features.store.artifact import open_writer, read_artifact
from features.store.chunks import cache, selection
from features.store.formats.hdf5 import Hdf5Reader
from features.store.formats.zarr_zip import ZarrReader
from features.store.layout import SUFFIXES

ROWS = np.random.default_rng(0).random((400, 50), np.float32)
OFFSETS = np.arange(0, 401, 2)
CHUNK = 32
EACH_ONCE = Counter(range(13))


@pytest.fixture(scope="module", params=list(SUFFIXES))
def path(request, tmp_path_factory):
    path = tmp_path_factory.mktemp("cost") / f"a{SUFFIXES[request.param]}"
    with path.open("w+b") as file:
        writer = open_writer(file, request.param, "0" * 64, "boxes", {})
        writer.add(ArraySpec("rows", "float32", (50,), CHUNK))
        writer.add(ArraySpec("frame_offsets", "int64", (), 1000))
        writer.append("rows", ROWS)
        writer.append("frame_offsets", OFFSETS)
        writer.close()
    return path


@pytest.fixture
def artifact(path):
    with read_artifact(path) as artifact:
        yield artifact


@pytest.fixture
def decoded(monkeypatch):
    """How often the format's reader was asked for each chunk of `rows`."""
    counts = Counter()
    for reader in (ZarrReader, Hdf5Reader):

        def read(self, name, region, original=reader.read):
            if name == "rows":
                counts.update({row // CHUNK for row in range(400)[region[0]]})
            return original(self, name, region)

        monkeypatch.setattr(reader, "read", read)
    return counts


def held_bytes(array):
    return array.nbytes if array.base is None else array.base.nbytes


@pytest.mark.parametrize("block_bytes", [1, 20_000, 2**24])
def test_any_index_decodes_only_its_chunks_and_holds_only_its_values(artifact, decoded, block_bytes, monkeypatch):
    monkeypatch.setattr(selection, "CHUNK_BYTES", block_bytes)
    rng = np.random.default_rng(block_bytes)
    for _ in range(120):
        start, stop = rng.integers(-400, 400, 2).tolist()
        stepped = slice(start, stop, int(rng.choice([1, 2, 31, 32, 33, 150, -1, -32, -70])))
        first = [stepped, stepped, start, slice(start, start + 9), rng.integers(-400, 400, 5)][rng.integers(5)]
        second = [slice(None), 3, slice(4, 9), slice(None, None, -7)][rng.integers(4)]
        decoded.clear()
        values = artifact["rows"][first, second, ...]
        np.testing.assert_array_equal(values, ROWS[first, second, ...], strict=True)
        assert decoded <= Counter(np.unique(np.arange(400)[first] // CHUNK).tolist())
        assert held_bytes(values) == values.nbytes
        values[...] = -1


LOOPS = {
    "iteration": lambda artifact: artifact["rows"],
    "rows": lambda artifact: (artifact["rows"][row] for row in range(400)),
    "slices": lambda artifact: (artifact["rows"][row : row + 5] for row in range(0, 400, 5)),
    "frames": lambda artifact: (artifact.table("rows").frame(frame) for frame in range(200)),
}


@pytest.mark.parametrize("loop", LOOPS)
def test_a_loop_decodes_each_chunk_once(artifact, decoded, loop, monkeypatch):
    monkeypatch.setattr(cache, "MAX_BYTES", 100)  # the largest entry may have any size
    results = list(LOOPS[loop](artifact))
    assert decoded == EACH_ONCE
    for rows in results:
        assert held_bytes(rows) == rows.nbytes
        rows[:] = -1
    np.testing.assert_array_equal(np.vstack(list(LOOPS[loop](artifact))), ROWS)


def test_a_step_within_chunks_never_holds_the_whole_array(artifact, monkeypatch):
    monkeypatch.setattr(selection, "CHUNK_BYTES", 1)
    artifact["rows"][::20]
    tracemalloc.start()
    artifact["rows"][::20]
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert peak < ROWS.nbytes


def test_edits_of_a_table_stay_in_that_table(artifact):
    table = artifact.table("rows")
    expected = ROWS.copy()
    held = table.frame(1)
    for frame in range(0, 200, 2):
        table.frame(frame)[:, :4] *= 2
        expected[2 * frame : 2 * frame + 2, :4] *= 2
    held[:] = expected[2:4] = 7
    np.testing.assert_array_equal(table.frame(0), expected[:2])
    np.testing.assert_array_equal(table.values, expected)
    assert np.shares_memory(table.frame(3), table.values)
    table.frame_offsets[:] = 0
    del table
    np.testing.assert_array_equal(artifact.table("rows").frame(1), ROWS[2:4])


def test_the_frames_of_a_table_in_a_variable_are_views(artifact, decoded):
    for frame in range(200):
        table = artifact.table("rows")
        rows = table.frame(frame)
        table.values[:] *= 2
        np.testing.assert_array_equal(rows, 2 * ROWS[2 * frame : 2 * frame + 2])
    assert decoded == EACH_ONCE


@pytest.mark.parametrize("clone", [copy.copy, dataclasses.replace, lambda table: pickle.loads(pickle.dumps(table))])
def test_a_table_outlives_its_artifact_and_can_be_copied(artifact, clone):
    table = artifact.table("rows")
    array = artifact["rows"]
    array[0]
    artifact.close()
    np.testing.assert_array_equal(clone(table).frame(-1), ROWS[-2:])
    with pytest.raises(StoreError, match="closed"):
        array[1]


def test_the_cache_is_bounded_and_ends_with_its_artifacts(path, monkeypatch):
    monkeypatch.setattr(cache.ReadCache, "_entries", {})
    monkeypatch.setattr(cache, "MAX_BYTES", 2 * ROWS[:CHUNK].nbytes)
    artifacts = [read_artifact(path) for _ in range(5)]
    assert all(each["rows"][1, 0] == ROWS[1, 0] for each in artifacts)
    assert len(cache.ReadCache._entries) == 3
    for each in artifacts:
        each.close()
    with read_artifact(path)._with_small_caches() as of_loader:
        of_loader["rows"][1]
        of_loader.table("rows").frame(1)
        assert not cache.ReadCache._entries


def test_an_excerpt_caches_its_own_rows(path, artifact):
    artifact["rows"][0]
    with ArtifactExcerpt(path, range(5, 40)) as excerpt:
        np.testing.assert_array_equal([excerpt["rows"][row] for row in range(70)], ROWS[10:80])
