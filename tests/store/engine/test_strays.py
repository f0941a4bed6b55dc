"""Unexpected files in a store never stop a run."""

import os
import socket
from pathlib import Path

import pytest

from features.pipeline.steps.prepare import sweep_store
from features.store.leases import acquire_lease
from features.store.store import Store
from features.utils.files.atomic import temporary_name


def old(path: Path) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(b"")
    os.utime(path, (0, 0))
    return path


@pytest.mark.parametrize("number", ["9" * 20, "9" * 100, "0"])
def test_temporary_file_with_an_invalid_pid_is_removed(tmp_path: Path, number: str) -> None:
    store = Store(tmp_path / "store", create=True)
    name = temporary_name("a").replace(f".{os.getpid()}.", f".{number}.")
    strays = [old(store.path / folder / name) for folder in ("roots", "objects/aa")]
    assert sorted(store.sweep()) == sorted(strays)


@pytest.mark.parametrize("number", ["9" * 30, "9" * 5000, "²", "0", "-1", ""])
def test_lease_with_an_invalid_pid_is_taken_over(tmp_path: Path, number: str) -> None:
    (tmp_path / "leases").mkdir()
    (tmp_path / "leases" / "a").write_text(f"pid={number}\nhost={socket.gethostname()}\n", encoding="utf-8")
    with acquire_lease(tmp_path, "a") as ours:
        assert ours


def test_run_continues_if_the_sweep_fails(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    store = Store(tmp_path / "store", create=True)
    (store.path / "trash" / "my notes").mkdir()
    sweep_store(store, older=-1)
    assert caplog.messages == [f"{store.path}/trash/my notes cannot be deleted (Is a directory); delete it yourself"]
