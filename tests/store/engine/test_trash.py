"""A damaged artifact says which one it is, goes to the trash, and another takes its place."""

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
from tests.store.formats.format_samples import chunk_place, flip_byte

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


def test_damage_found_at_a_later_chunk_says_which_artifact_it_is(store: Store) -> None:
    flip_byte(file_of(store), chunk_place(file_of(store), "flow", 2))
    with store.open("flow", KEY) as artifact:
        artifact["flow"][0]
        for rows in (2, [0, 2], slice(None)):
            with pytest.raises(Damaged) as found:
                artifact["flow"][rows]
            assert (found.value.kind, found.value.key) == ("flow", KEY)
            sent = pickle.loads(pickle.dumps(found.value))
            assert (sent.kind, sent.key, str(sent)) == ("flow", KEY, str(found.value))


@pytest.mark.parametrize("size", [0, 600, -1])
def test_damage_found_on_opening_says_which_artifact_it_is(store: Store, size: int) -> None:
    path = file_of(store)
    path.write_bytes(path.read_bytes()[:size])
    with pytest.raises(Damaged) as found:
        store.open("flow", KEY)["flow"][:]
    assert (found.value.kind, found.value.key) == ("flow", KEY)


@pytest.mark.parametrize("store", ["hdf5"], indirect=True)
def test_damage_in_what_hdf5_says_of_an_array_is_damage(store: Store) -> None:
    with h5py.File(file_of(store), "r+") as file:
        file["flow"].attrs["codec"] = 7
    with store.open("flow", KEY) as artifact, pytest.raises(Damaged) as found:
        artifact["flow"][0]
    assert (found.value.kind, found.value.key) == ("flow", KEY)


@pytest.mark.parametrize("store", ["hdf5"], indirect=True)
def test_a_file_that_the_system_cannot_read_is_not_damaged(store: Store) -> None:
    """A folder takes the place of the file's descriptor, as a network file system may take away a file."""
    with store.open("flow", KEY) as artifact:
        folder = os.open(store.path, os.O_RDONLY)
        os.dup2(folder, artifact.reader._h5.id.get_vfd_handle())  # type: ignore[attr-defined]
        os.close(folder)
        with pytest.raises(IsADirectoryError):
            artifact["flow"][:]


def test_an_artifact_under_anothers_name_is_the_one_to_discard(store: Store) -> None:
    path = file_of(store)
    named = path.with_name(path.name.replace("flow", "boxes"))
    path.rename(named)
    with pytest.raises(Damaged) as found:
        read_artifact(named)
    assert (found.value.kind, found.value.key) == ("boxes", KEY)


def test_a_discarded_artifact_is_absent_and_another_takes_its_place(store: Store) -> None:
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


def test_two_processes_may_discard_one_artifact_at_once(store: Store) -> None:
    """Threads stand for processes."""
    workers = 8
    begin = threading.Barrier(workers)

    def discard(number: int) -> Path:
        begin.wait()
        return store.discard("flow", KEY, f"said {number}")

    with ThreadPoolExecutor(workers) as pool:
        for _ in range(20):
            moved = set(pool.map(discard, range(workers)))
            assert [path.name for path in moved] == [f"{KEY}.flow{SUFFIXES[store.format]}"]
            assert not store.has("flow", KEY)
            put(store, KEY)


def test_what_is_not_there_cannot_be_discarded(store: Store) -> None:
    with pytest.raises(NotStored, match="to discard"):
        store.discard("boxes", KEY, "never made")


def test_the_trash_is_emptied_after_a_day(store: Store) -> None:
    moved = store.discard("flow", KEY, "cut")
    assert store.sweep() == []
    assert moved.exists()
    assert len(store.sweep(older=-1)) == 2
    assert list(moved.parent.iterdir()) == []
