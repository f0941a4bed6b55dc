"""A store with secondary stores: it finds their artifacts and never writes to them."""

import pickle
from pathlib import Path

import pytest

from features.errors import NotStored, StoreError
from features.store.inspection.recipe_diff import compare_with_nearest
from features.store.library import Library
from features.store.manifest import Manifest
from features.store.store import Store
from tests.store.engine.mocks import Smooth, holds, key_of, put

MINE, THEIRS, NOWHERE = key_of("mine"), key_of("theirs"), key_of("nowhere")


@pytest.fixture
def lab(tmp_path: Path) -> Store:
    """The store of a lab, with one artifact."""
    lab = Store(tmp_path / "lab", create=True)
    put(lab, THEIRS)
    return lab


@pytest.fixture
def store(tmp_path: Path, lab: Store) -> Store:
    """A personal store with one artifact, which also reads from the lab's store."""
    store = Store(tmp_path / "mine", create=True, others=[lab.path])
    put(store, MINE)
    return store


def files(store: Store) -> dict[Path, int]:
    return {path: path.stat().st_mtime_ns for path in store.path.rglob("*")}


def test_artifacts_are_found_in_both(store: Store) -> None:
    keys = [MINE, NOWHERE, THEIRS]
    assert [store.has("flow", key) for key in keys] == store.present("flow", keys).tolist() == [True, False, True]
    assert holds(store, MINE) and holds(store, THEIRS)
    assert store.matching(THEIRS[:8]) == [("flow", THEIRS)]
    with pytest.raises(NotStored, match=r"mine, .*lab"):
        store.open("flow", NOWHERE)


def test_a_worker_process_reads_from_both(store: Store) -> None:
    sent = pickle.loads(pickle.dumps(store))
    assert holds(sent, MINE) and holds(sent, THEIRS)


def test_first_stores_copy_takes_precedence(store: Store, lab: Store) -> None:
    put(lab, MINE)
    path = store.find("flow", MINE)
    assert path is not None and path.is_relative_to(store.path)


def test_a_damaged_copy_of_another_store_stays_there_and_is_not_used(store: Store, lab: Store) -> None:
    before = files(lab)
    note = store.discard("flow", THEIRS, "a bit was flipped")
    assert note.read_text() == "a bit was flipped\n" and store.discard("flow", THEIRS, "again") == note
    assert not store.has("flow", THEIRS) and not store.present("flow", [THEIRS]).any()
    assert files(lab) == before
    put(store, THEIRS)
    assert holds(store, THEIRS)


def test_discarding_hides_the_copies_in_all_stores(store: Store, lab: Store) -> None:
    put(lab, MINE)
    store.discard("flow", MINE, "a bit was flipped")
    assert not store.has("flow", MINE) and lab.has("flow", MINE)


def test_failures_are_read_from_both_and_success_leaves_the_other_store_unchanged(store: Store, lab: Store) -> None:
    lab.fail("flow", NOWHERE, "no frame", name="a")
    lab.fail("flow", key_of(1), "theirs", name="a")
    store.fail("flow", key_of(1), "mine", name="a")
    failures = store.failures("flow", [NOWHERE, key_of(1), key_of(2)])
    assert {key: failure.reason for key, failure in failures.items()} == {NOWHERE: "no frame", key_of(1): "mine"}
    before = files(lab)
    put(store, NOWHERE)
    assert files(lab) == before


def test_names_come_from_both_and_the_first_manifest_takes_precedence(store: Store, lab: Store) -> None:
    for where, key, video in ((lab, THEIRS, "old"), (store, MINE, "new")):
        where.write_manifest("same", Manifest("same", "ann", "/p", 1.0, {"ped2": {video: key}}, {"ped2": {}}, {}))
    lab.write_manifest("more", Manifest("more", "bob", "/q", 1.0, {"avenue": {"01": key_of(1)}}, {"avenue": {}}, {}))
    library = Library(store)
    assert (library.datasets(), library.videos("ped2")) == (["avenue", "ped2"], ["new"])


def test_nearest_artifact_may_be_in_another_store(store: Store) -> None:
    put(store, NOWHERE, recipe=Smooth(iterations=20))
    comparison = compare_with_nearest(store, "flow", THEIRS)
    assert (comparison.others, comparison.kin is not None) == (2, True)


@pytest.mark.parametrize("content", [None, "something else"])
def test_a_second_store_that_is_missing_or_damaged_is_one_line(store: Store, lab: Store, content: str | None) -> None:
    if content:
        (lab.path / "format").write_text(content)
    else:
        lab.path.rename(lab.path.with_name("moved"))
    with pytest.raises(StoreError, match=r"store at .*lab") as caught:
        Store(store.path, others=[lab.path])
    assert "\n" not in str(caught.value)
