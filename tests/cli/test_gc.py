"""`features gc` deletes only unreferenced artifacts, and `features pin` protects results."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from features.store.library import Library
from features.store.store import Store
from tests.support.commands import Run
from tests.support.sample_store import FIRST, SECOND, Dis, put

UNUSED = "55" * 32
NOW = ("--days", "0", "--delete")


@pytest.fixture
def garbage(store: Store) -> Store:
    """The store with an extra artifact that no manifest references."""
    put(store, UNUSED, Dis(), "e")
    return store


def stored_keys(store: Store) -> set[str]:
    return {stored.key for stored in store.artifacts()}


def test_only_unreferenced_artifacts_are_deleted_and_only_on_request(features: Run, garbage: Store) -> None:
    _, out, _ = features("gc", "--days", "0")
    assert "nothing was deleted" in out and stored_keys(garbage) == {FIRST, SECOND, UNUSED}
    size = garbage.size("flow", UNUSED)
    result = json.loads(features("gc", *NOW, "--json")[1])
    assert result["kinds"] == [{"kind": "flow", "artifacts": 1, "bytes": size}]
    assert stored_keys(garbage) == {FIRST, SECOND}


def test_recent_artifacts_are_kept(features: Run, garbage: Store) -> None:
    _, out, _ = features("gc", "--delete")
    assert out.startswith("kept: 1 unused artifact from the last 14 days\nnothing to delete")
    assert UNUSED in stored_keys(garbage)


def test_corrupt_manifest_aborts_gc(features: Run, garbage: Store) -> None:
    (garbage.path / "roots" / "theirs.json").write_text('{"version": 1, "proj')
    code, _, err = features("gc", *NOW)
    assert (code, err.count("\n")) == (2, 1)
    assert "nothing is deleted" in err and "theirs.json is not a valid manifest" in err
    assert stored_keys(garbage) == {FIRST, SECOND, UNUSED}


def change_config(store: Store) -> None:
    """Simulate a run of a changed config that references only the second artifact."""
    root = replace(store.root("mine"), project="11" * 8, config="config.yaml", recipes="22" * 32)
    (store.path / "roots" / "mine.json").unlink()
    store.write_root(root.earlier_name, root)
    source = root.datasets["ped2"]["Test/b"]
    features = {"ped2": {"flow": {source: SECOND}}}
    store.write_root(root.name, replace(root, time=1.0, recipes="33" * 32, features=features))


def test_earlier_results_of_a_config_are_kept_without_the_changed_flag(features: Run, store: Store) -> None:
    change_config(store)
    features("gc", *NOW)
    assert stored_keys(store) == {FIRST, SECOND}
    features("gc", "--changed", "--delete")
    assert stored_keys(store) == {FIRST, SECOND}  # the change is recent
    features("gc", "--changed", *NOW)
    assert (stored_keys(store), len(store.root_names())) == ({SECOND}, 1)


def test_a_pin_keeps_results_and_their_names_when_the_config_is_gone(features: Run, store: Store) -> None:
    assert "ped2" in features("pin", "ped2")[1]
    (store.path / "roots" / "mine.json").unlink()
    features("gc", "--changed", *NOW)
    assert stored_keys(store) == {FIRST, SECOND}
    assert Library(store).key("ped2", "Test/a", "flow") == FIRST
    assert "ped2" not in features("pin", "--remove", "ped2")[1]
    features("gc", *NOW)
    assert stored_keys(store) == set()


def test_pin_does_not_make_names_of_a_changed_config_ambiguous(features: Run, store: Store) -> None:
    change_config(store)
    before = Library(store).roots
    features("pin", "ped2")
    assert Library(store).roots == before


@pytest.mark.parametrize("words", [["nowhere"], ["--remove", "ped2"]])
def test_invalid_pin_name_is_a_one_line_error(features: Run, words: list[str]) -> None:
    code, _, err = features("pin", *words)
    assert (code, err.count("\n")) == (2, 1)


def test_the_second_store_of_a_config_is_never_cleaned(
    features: Run, garbage: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("FEATURES_STORE")
    monkeypatch.chdir(tmp_path)
    Path("config.yaml").write_text(f"store: [absent, {garbage.path}]")
    assert "ped2" in features("ls")[1]
    code, _, err = features("gc", *NOW)
    assert (code, "no feature store at absent" in err) == (2, True)
    assert UNUSED in stored_keys(garbage)
