"""Only a file that fails its checksum is moved to the trash."""

import errno

import h5py
import numpy as np
import pytest

import features
from features.errors import Damaged, StoreError
from features.store.formats.hdf5 import Hdf5Reader
from features.store.formats.zarr_zip import ZarrReader
from tests.support.lab import write_video

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_video(tmp_path / "a.mp4", frames=3)


def compute_flow(file_format="hdf5", **more):
    """Return the path and the values of the flow."""
    stored = features.compute("a.mp4", store="store", format=file_format, flow="dis", **more)
    values = stored["flow"]["flow"][:]
    for artifact in stored.values():
        artifact.close()
    return stored["flow"].address, values


@pytest.mark.parametrize("options", [{}, {"locking": True}, {"locking": "best-effort"}, {"swmr": True}])
def test_an_artifact_that_h5py_has_open_is_read_and_stays(tmp_path, options):
    path, values = compute_flow()
    with h5py.File(path, **options) as file:
        assert np.array_equal(compute_flow()[1], values) and len(file["flow"][:]) == 2
    assert not list(tmp_path.glob("store/trash/*"))


def test_a_failed_system_call_is_not_damage(monkeypatch):
    path, _ = compute_flow()

    def fail(*_, **__):
        raise OSError(errno.EMFILE, "Unable to synchronously open file")

    monkeypatch.setattr(h5py, "File", fail)
    with pytest.raises(OSError, match="Too many open files"):
        Hdf5Reader(path)


@pytest.mark.parametrize(("file_format", "reader"), [("hdf5", Hdf5Reader), ("zarr", ZarrReader)])
def test_an_intact_file_stays_if_its_reader_fails(tmp_path, monkeypatch, file_format, reader):
    compute_flow(file_format)

    def fail(*_):
        raise Damaged("a library failed")

    monkeypatch.setattr(reader, "__init__", fail)
    with pytest.raises(StoreError, match=r"a library failed.*matches its checksum"):
        compute_flow(file_format)
    assert not list(tmp_path.glob("store/trash/*"))


@pytest.mark.parametrize("damage", ["truncated", "another artifact"])
def test_a_damaged_file_is_replaced(tmp_path, damage):
    path, values = compute_flow()
    with features.compute("a.mp4", store="store", format="hdf5", frames="lossless")["frames"] as other:
        wrong = (
            (tmp_path / path).read_bytes()[:900] if damage == "truncated" else (tmp_path / other.address).read_bytes()
        )
    (tmp_path / path).unlink()
    (tmp_path / path).write_bytes(wrong)
    assert np.array_equal(compute_flow()[1], values) and list(tmp_path.glob("store/trash/*.h5"))
