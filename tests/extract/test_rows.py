"""Reading frame ranges of artifacts, for data loaders."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

from features.errors import Damaged, StoreError
from features.extract.chunk_cache import ChunkCache
from features.extract.clips.table import ClipRows, ClipsWriter
from features.extract.rows import artifact_locations, open_cached, raw_scale, read_frame_range
from features.store.arrays.specs import ArraySpec
from features.store.arrays.table import TableWriter
from features.store.artifact import Artifact
from features.store.store import Store
from tests.support.stored_rows import LABELS, POSES, MockRecipe, stored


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


def write_clips(out, shape=(50, 10, 1024)):
    values, starts = np.random.default_rng(0).random(shape, np.float32), 16 * np.arange(shape[0])
    ClipsWriter(out, *shape[1:]).add(ClipRows(values, starts, starts + 16, np.full(shape[0], 16)))


@pytest.mark.parametrize("file_format", ["zarr", "hdf5"])
def test_any_range_of_rows_is_read_through_a_small_cache(tmp_path, file_format):
    clips, cache = stored(tmp_path, "clips", write_clips, file_format), ChunkCache(300_000, 2**20)
    whole = clips["features"][:]
    for start, stop in np.random.default_rng(0).integers(0, 55, (60, 2)):
        rows = cache.read(clips, "features", start, stop)
        assert np.array_equal(rows, whole[start:stop]) and rows.flags.writeable and cache.bytes <= 300_000


def test_a_known_file_is_read_without_opening_it_and_damage_is_named(tmp_path):
    clips, cache = stored(tmp_path, "clips", write_clips), ChunkCache(0, 0)
    expected = cache.read(clips, "features", 0, 50)
    clips.close()
    assert np.array_equal(cache.read(clips, "features", 7, 9), expected[7:9])
    data = bytearray(clips.address.read_bytes())
    data[1000] ^= 1
    clips.address.chmod(0o644)
    clips.address.write_bytes(data)
    with pytest.raises(Damaged, match="CRC-32 mismatch in features/c/0/0/0"):
        cache.read(Artifact(clips.address), "features", 0, 1)


@pytest.mark.integration
@pytest.mark.parametrize("shape", [(3, 10, 2048), (410, 10, 1024), (3, 1, 768), (2, 1, 300_000)])
def test_small_chunks_keep_the_digest_of_large_ones(tmp_path, shape):
    clips = stored(tmp_path / "small", "clips", lambda out: write_clips(out, shape))
    spec = clips["features"].spec
    assert spec.chunk_rows * shape[1] * shape[2] <= max(20_480, shape[1] * shape[2]) and spec.level == 1
    large = replace(spec, chunk_rows=max(1, 262_144 // (shape[1] * shape[2])), level=None, block_rows=None)

    def copy(source, features):
        def write(out):
            for name in source.names:
                out.add(features if name == "features" else source[name].spec)
                out.copy(source, name)

        return stored(tmp_path / str(features.level), "clips", write)

    former = copy(clips, large)
    again = copy(former, spec)
    assert former.meta["digest"] == clips.meta["digest"] == again.meta["digest"]
    assert np.array_equal(again["features"][:], clips["features"][:])


def plug_in(folder, **lengths):
    def write(out):
        for name, rows in lengths.items():
            out.add(ArraySpec(name, "int16", (), 4, scale_factor=0.5))
            out.append(name, np.arange(rows, dtype=np.int16))

    return stored(folder, "mine", write)


def test_a_plug_in_may_give_its_per_frame_array_any_name(tmp_path):
    one = plug_in(tmp_path, bins=3, values=10)
    assert read_frame_range(one, one, 7, 10, 10).tolist() == [3.5, 4, 4.5]
    assert read_frame_range(one, one, 7, 10, 10, raw=True).tolist() == [7, 8, 9] and raw_scale(one, "mine") == 0.5
    with pytest.raises(StoreError, match="mine has no per-frame array"):
        read_frame_range(one, one, 0, 2, 20)


def test_several_per_frame_arrays_are_columns(tmp_path):
    two = plug_in(tmp_path, mean=10, peak=10, bins=3)
    columns = {name: values.tolist() for name, values in read_frame_range(two, two, 2, 4, 10).items()}
    assert columns == {"mean": [1, 1.5], "peak": [1, 1.5], "frame": [0, 1]}
