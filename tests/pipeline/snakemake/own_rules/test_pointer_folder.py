"""A pointer becomes newer only with another key, and one run at a time uses it."""

import os
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from features.pipeline.snakemake.own_rules import pointer_folder
from features.pipeline.snakemake.own_rules.pointer_folder import lock_pointers, pointer_path, update_pointer
from features.store.pointers import Pointer, load_pointer

SNAKEMAKE = SimpleNamespace(iocache=SimpleNamespace(active=False))
FIRST: Pointer = {"key": "a", "path": "/store/a"}


@pytest.mark.parametrize(
    ("pointer", "is_newer"),
    [(FIRST, False), ({"key": "a", "path": "/moved/a"}, False), ({"key": "b", "path": "/store/b"}, True)],
)
def test_only_another_key_makes_a_pointer_newer(tmp_path: Path, pointer: Pointer, is_newer: bool) -> None:
    path = pointer_path(tmp_path, "flow/test/a")
    update_pointer(SNAKEMAKE, path, FIRST, dry=False)
    os.utime(path, (5, 5))

    update_pointer(SNAKEMAKE, path, pointer, dry=True)
    assert load_pointer(path) == FIRST
    update_pointer(SNAKEMAKE, path, pointer, dry=False)
    assert load_pointer(path) == pointer
    assert (Path(path).stat().st_mtime != 5) == is_newer


def test_a_second_run_waits_for_the_first(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    waits = threading.Event()
    monkeypatch.setattr(pointer_folder, "print_notes", lambda notes: waits.set())
    order = []

    def second_run() -> None:
        with lock_pointers(tmp_path, "all"):
            order.append("second")

    thread = threading.Thread(target=second_run)
    with lock_pointers(tmp_path, "all"), lock_pointers(tmp_path, "other_all"):
        thread.start()
        assert waits.wait(30)
        order.append("first")
    thread.join()
    assert order == ["first", "second"]
