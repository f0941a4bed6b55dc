"""A damaged artifact is identified, moved to the trash and replaced."""

import os
import pickle
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import h5py
import pytest

from features.errors import Damaged, NotStored
from features.store.artifact import read_artifact
from features.store.layout import SUFFIXES
from features.store.store import Store
from tests.store.engine.mocks import FORMATS, holds, key_of, put
from tests.store.formats.format_samples import chunk_offset, flip_byte

KEY = key_of(1)


@pytest.fixture(params=FORMATS)
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Store:
    """A store of one artifact of three rows."""
    store = Store(tmp_path / "store", request.param, create=True)
    put(store, KEY)
    return store


def file_of(store: Store) -> Path:
    path = store.find("flow", KEY)
    assert path is not None
    return path


def test_damage_in_a_later_chunk_identifies_the_artifact(store: Store) -> None:
    flip_byte(file_of(store), chunk_offset(file_of(store), "flow", 2))
    with store.open("flow", KEY) as artifact:
        artifact["flow"][0]
        for rows in (2, [0, 2], slice(None)):
            with pytest.raises(Damaged) as caught:
                artifact["flow"][rows]
            assert (caught.value.kind, caught.value.key) == ("flow", KEY)
            sent = pickle.loads(pickle.dumps(caught.value))
            assert (sent.kind, sent.key, str(sent)) == ("flow", KEY, str(caught.value))


@pytest.mark.parametrize("size", [0, 600, -1])
def test_damage_on_opening_identifies_the_artifact(store: Store, size: int) -> None:
    path = file_of(store)
    path.write_bytes(path.read_bytes()[:size])
    with pytest.raises(Damaged) as caught:
        store.open("flow", KEY)["flow"][:]
    assert (caught.value.kind, caught.value.key) == ("flow", KEY)


@pytest.mark.parametrize("store", ["hdf5"], indirect=True)
def test_invalid_hdf5_array_attribute_is_damage(store: Store) -> None:
    with h5py.File(file_of(store), "r+") as file:
        file["flow"].attrs["codec"] = 7
    with store.open("flow", KEY) as artifact, pytest.raises(Damaged) as caught:
        artifact["flow"][0]
    assert (caught.value.kind, caught.value.key) == ("flow", KEY)


@pytest.mark.parametrize("store", ["hdf5"], indirect=True)
def test_os_read_error_is_not_damage(store: Store) -> None:
    """Replacing the descriptor with a folder's simulates a file that a network file system has lost."""
    with store.open("flow", KEY) as artifact:
        folder = os.open(store.path, os.O_RDONLY)
        os.dup2(folder, artifact.reader._h5.id.get_vfd_handle())  # type: ignore[attr-defined]
        os.close(folder)
        with pytest.raises(IsADirectoryError):
            artifact["flow"][:]


def test_misnamed_artifact_is_identified_by_its_file_name(store: Store) -> None:
    path = file_of(store)
    named = path.with_name(path.name.replace("flow", "boxes"))
    path.rename(named)
    with pytest.raises(Damaged) as caught:
        read_artifact(named)
    assert (caught.value.kind, caught.value.key) == ("boxes", KEY)


def test_discarded_artifact_is_absent_and_can_be_replaced(store: Store) -> None:
    path = file_of(store)
    path.write_bytes(b"half")
    moved = store.discard("flow", KEY, "it was cut")
    assert not store.has("flow", KEY)
    assert not store.present("flow", [KEY]).any()
    assert (moved.parent, moved.name, moved.read_bytes()) == (store.path / "trash", path.name, b"half")
    assert (moved.parent / f"{KEY}.flow.txt").read_text() == "it was cut\n"
    put(store, KEY)
    assert holds(store, KEY)


def test_both_formats_of_an_artifact_are_discarded(store: Store) -> None:
    for form in FORMATS:
        path = store.path / "objects" / KEY[:2] / f"{KEY}.flow{SUFFIXES[form]}"
        path.write_bytes(b"half")
    store.discard("flow", KEY, "cut")
    assert [Store(store.path, form).has("flow", KEY) for form in FORMATS] == [False, False]


@pytest.mark.integration
def test_two_processes_may_discard_one_artifact_at_once(store: Store) -> None:
    """Threads simulate processes."""
    workers = 8
    barrier = threading.Barrier(workers)

    def discard(number: int) -> Path:
        barrier.wait()
        return store.discard("flow", KEY, f"said {number}")

    with ThreadPoolExecutor(workers) as pool:
        for _ in range(20):
            moved = set(pool.map(discard, range(workers)))
            assert [path.name for path in moved] == [f"{KEY}.flow{SUFFIXES[store.format]}"]
            assert not store.has("flow", KEY)
            put(store, KEY)


def test_missing_artifact_cannot_be_discarded(store: Store) -> None:
    with pytest.raises(NotStored, match="to discard"):
        store.discard("boxes", KEY, "never made")


def test_the_trash_is_emptied_after_a_day(store: Store) -> None:
    moved = store.discard("flow", KEY, "cut")
    assert store.sweep() == []
    assert moved.exists()
    assert len(store.sweep(older=-1)) == 2
    assert list(moved.parent.iterdir()) == []
