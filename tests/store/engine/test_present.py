"""Presence is read from the folders, whoever changed them and wherever the store was copied."""

import shutil
from pathlib import Path

import numpy as np
import pytest

from features.store import layout
from features.store.store import Store
from tests.store.engine.mocks import FORMATS, holds, key_of, put


def touch(store: Path, key: str, kind: str = "flow", suffix: str = ".zarr.zip") -> Path:
    path = store / "objects" / key[:2] / f"{key}.{kind}{suffix}"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"")
    return path


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path / "store", create=True)


def test_artifacts_are_found_by_kind_in_both_formats(store: Store) -> None:
    touch(store.path, key_of(1))
    touch(store.path, key_of(2), suffix=".h5")
    touch(store.path, key_of(3), kind="boxes")
    keys = [key_of(n) for n in (3, 2, 1, 0)]
    present = store.all_present({"flow": keys, "boxes": keys, "poses": []})
    assert {kind: mask.tolist() for kind, mask in present.items()} == {
        "flow": [False, True, True, False],
        "boxes": [True, False, False, False],
        "poses": [],
    }


def test_few_keys_of_a_large_store_are_looked_up_one_by_one(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    keys = [f"{number:02x}{digit}" + "0" * 61 for digit in "12" for number in range(3)]
    for key in keys[:3]:
        touch(store.path, key)
        for number in range(30):
            touch(store.path, f"{key[:2]}{number:062x}")
    listed: list[Path] = []
    real_files = layout.files
    monkeypatch.setattr(layout, "files", lambda folder: (listed.append(folder), real_files(folder))[1])
    assert store.present("flow", keys[:3]).all()
    assert len(listed) == 1
    assert store.present("flow", keys).tolist() == [True] * 3 + [False] * 3


def test_external_commits_and_deletions_are_seen(store: Store) -> None:
    first = touch(store.path, key_of(1))
    keys = [key_of(1), key_of(2)]
    assert store.present("flow", keys).tolist() == [True, False]
    touch(store.path, key_of(2))
    first.unlink()
    assert store.present("flow", keys).tolist() == [False, True]


@pytest.mark.parametrize("name", [".x.tmp", f"{key_of(1)}.flow", f"{key_of(1)}x.flow.h5", f"{key_of(1)}.x.flow.h5"])
def test_unrecognised_files_are_ignored(store: Store, name: str) -> None:
    touch(store.path, key_of(1), kind="boxes").with_name(name).write_bytes(b"")
    assert not store.present("flow", [key_of(1)]).any()


@pytest.mark.integration
def test_incomplete_copy_reports_its_missing_artifacts(store: Store, tmp_path: Path) -> None:
    """Like an interrupted `rsync -a`: folder timestamps are preserved, but some files are missing."""
    for number in range(3000):
        touch(store.path, key_of(number))
    keys = [key_of(number) for number in range(3000)]
    assert store.present("flow", keys).all()
    copied = shutil.copytree(store.path, tmp_path / "copy")
    for key in keys[::2]:
        (copied / "objects" / key[:2] / f"{key}.flow.zarr.zip").unlink()
    for folder in (store.path / "objects").iterdir():
        shutil.copystat(folder, copied / "objects" / folder.name)
    assert np.array_equal(Store(copied).present("flow", keys), np.arange(3000) % 2 == 1)


def test_the_catalogue_of_an_older_store_is_ignored(store: Store) -> None:
    put(store, key_of(1))
    (store.path / "catalogue").mkdir()
    (store.path / "catalogue" / "snapshot.npz").write_bytes(b"of an older version")
    assert Store(store.path, create=True).present("flow", [key_of(1), key_of(2)]).tolist() == [True, False]


@pytest.mark.parametrize("form", FORMATS)
def test_dangling_symlink_counts_as_absent_until_it_is_replaced(tmp_path: Path, form: str) -> None:
    store = Store(tmp_path, form, create=True)
    path = touch(store.path, key_of(1), suffix={"zarr": ".zarr.zip", "hdf5": ".h5"}[form])
    path.unlink()
    path.symlink_to(tmp_path / "not fetched")
    assert not store.has("flow", key_of(1))
    assert not store.present("flow", [key_of(1)]).any()
    assert list(store.artifacts()) == []
    put(store, key_of(1))
    assert holds(store, key_of(1))
