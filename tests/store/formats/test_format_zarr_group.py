"""Artifacts of both formats as a `zarr.Group`: decoded and read chunk by chunk, as xarray and dask expect."""

import pickle
from pathlib import Path

import numpy as np
import pytest
import zarr

from features.errors import Damaged, StoreError
from features.store.arrays.specs import ArraySpec
from features.store.artifact import read_artifact
from tests.store.formats.format_samples import KEY, Write, chunk_offset, flip_byte


def test_group_matches_the_artifact(sound: Path) -> None:
    with read_artifact(sound) as artifact:
        group = artifact.zarr()
        assert isinstance(group, zarr.Group) and group.attrs["key"] == KEY
        assert list(group.array_keys()) == ["flow", "seconds"]
        flow = group["flow"]
        assert (flow.dtype, flow.shape, flow.chunks) == (np.float32, (12, 2, 24, 32), (1, 2, 24, 32))
        assert flow.metadata.dimension_names == ("frame", "component", "y", "x")
        assert dict(flow.attrs) == {"units": "pixel"}, "the scale is applied already"
        for name in artifact.names:
            np.testing.assert_array_equal(group[name][:], artifact[name][:])
        np.testing.assert_array_equal(flow[3:5, 1, ::5], artifact["flow"][3:5, 1, ::5])


def test_fill_values_are_nan_and_columns_are_named(write: Write) -> None:
    table = np.array([[1, np.nan], [3, 4], [np.nan, 6]], np.float32)
    spec = ArraySpec(
        "cells", "int16", (2,), 2, ("cell", "value"), scale_factor=0.5, fill_value=-32768, columns=("a", "b")
    )
    with read_artifact(write([(spec, table)])) as artifact:
        np.testing.assert_array_equal(artifact.zarr()["cells"][:], table)
        assert artifact.zarr()["cells"].attrs["columns"] == ["a", "b"]


def test_only_the_chunks_that_are_needed_are_read(sound: Path) -> None:
    flip_byte(sound, chunk_offset(sound, "flow", 7))
    with read_artifact(sound) as artifact:
        flow = artifact.zarr()["flow"]
        np.testing.assert_array_equal(flow[:7], artifact["flow"][:7])
        with pytest.raises(Damaged) as damage:
            flow[7]
        assert damage.value.key == KEY


@pytest.mark.integration
def test_row_split_into_chunks_is_read_in_full(write: Write) -> None:
    rows = (np.arange(2161 * 4400) % 991).astype(np.int16).reshape(1, 2161, 4400)
    with read_artifact(write([(ArraySpec("a", "int16", (2161, 4400)), rows)])) as artifact:
        array = artifact.zarr()["a"]
        assert array.chunks == (1, 2161, 2200)
        np.testing.assert_array_equal(array[:], rows)


def test_axes_with_the_same_name_have_the_same_length(write: Write) -> None:
    arrays = [("seconds", 3, ("frame",)), ("frame_offsets", 4, ("frame",)), ("layer.weight", 5, ())]
    path = write([(ArraySpec(name, "int64", (), 9, dims), np.arange(rows)) for name, rows, dims in arrays])
    with read_artifact(path) as artifact:
        names = [array.metadata.dimension_names for _, array in artifact.zarr().arrays()]
        assert names == [("frame",), ("frame_offsets_frame",), ("layer.weight_0",)]


def test_an_empty_array_is_empty(write: Write) -> None:
    with read_artifact(write([(ArraySpec("boxes", "float32", (5,)), np.empty((0, 5), np.float32))])) as artifact:
        assert artifact.zarr()["boxes"][:].shape == (0, 5)


def test_group_is_read_only(sound: Path) -> None:
    before = sound.read_bytes()
    with read_artifact(sound) as artifact:
        group = artifact.zarr()
        with pytest.raises(ValueError, match="read-only"):
            group["flow"][0] = 1
        with pytest.raises(ValueError, match="read-only"):
            group.create_group("more")
    assert sound.read_bytes() == before


def test_group_pickles_and_closes_with_its_artifact(sound: Path, flow: np.ndarray) -> None:
    with read_artifact(sound) as artifact:
        group = artifact.zarr()
        copy = pickle.loads(pickle.dumps(group))
    with pytest.raises(StoreError, match="is closed"):
        group["flow"][3]
    assert copy == group
    np.testing.assert_allclose(copy["flow"][3], flow[3], atol=1 / 128)


def test_group_files_can_be_listed_and_copied(sound: Path) -> None:
    """Every file is listed under its name, so tools that copy stores find them all."""
    with read_artifact(sound) as artifact:
        store = artifact.zarr().store
        copy = zarr.storage.MemoryStore({name: store.files[name] for name in store.files})
        np.testing.assert_array_equal(zarr.open_group(copy, mode="r")["flow"][:], artifact["flow"][:])
        assert artifact.zarr()["seconds"].nchunks_initialized == 3
        assert "flow/c/12/0/0/0" not in store.files and "flow/c/1" not in store.files and "flow/x" not in store.files
