"""Whichever operation on a store fails, no command takes that for damage or absence."""

import time
from dataclasses import replace
from errno import EACCES, EIO

import pytest

from features.errors import Damaged, StoreError
from features.store.garbage.active_runs import announce_run
from features.store.inspection.damage import discard_damaged
from features.store.manifest import manifest_name
from features.store.parts import PART_KIND, PARTS
from features.store.runs.identity import RunName
from features.store.segments import SegmentFolder
from features.store.store import Store
from tests.support.faults import each_fault
from tests.support.sample_store import FIRST, Dis, put

OTHER, PART = "55" * 32, "66" * 32
CODES = pytest.mark.parametrize("code", [EACCES, EIO], ids=["EACCES", "EIO"])


def files_of(store):
    return {path.relative_to(store.path) for path in store.path.rglob("*") if path.is_file()}


def assert_stopped_at(fault, status, err):
    assert (status, err.count("\n")) == (2, 1)
    assert fault.path.rpartition("/")[2] in err


def assert_gc_deletes_nothing(features, store, folder, code):
    before = files_of(store)
    for fault in each_fault(code):
        with fault.below(store.path / folder):
            status, _, err = features("gc", "--changed", "--days", "0", "--delete")
        assert files_of(store) == before, fault.path
        if status:
            assert_stopped_at(fault, status, err)
    assert status == 0


@CODES
def test_gc_keeps_what_a_manifest_lists(features, store, code):
    assert_gc_deletes_nothing(features, store, "roots", code)


@CODES
def test_gc_keeps_what_an_active_run_may_need(features, store, code):
    put(store, OTHER, Dis(), "e")
    with announce_run(store.path, manifest_name(RunName("config.yaml"), "ped2"), time.time()):
        assert_gc_deletes_nothing(features, store, "leases", code)


@CODES
def test_gc_keeps_the_segments_of_an_active_job(features, store, code):
    segments = SegmentFolder(store, "flow", OTHER)
    with segments.create(PART):
        pass
    with segments.in_use(0):
        assert_gc_deletes_nothing(features, store, "leases", code)


def test_gc_keeps_the_parts_of_an_evaluation(features, store):
    with store.create(PART_KIND, PART, recipe=Dis(), inputs={}):
        pass
    with store.create("evaluation", OTHER, recipe=Dis(), inputs={}) as out:
        out.note(**{PARTS: [PART]})
    store.write_manifest("mine", replace(store.read_manifest("mine"), named={"evaluation": {"all": OTHER}}))
    assert_gc_deletes_nothing(features, store, "objects/55", EIO)


@CODES
@pytest.mark.parametrize("folder", ["roots", "failed", pytest.param("objects", marks=pytest.mark.integration)])
def test_verify_checks_everything_or_stops(features, store, folder, code):
    store.fail("flow", OTHER, "no frames", name="e")
    (store.path / "roots/theirs.json").write_text("{")
    (store.path / "failed/55/theirs.json").write_text("{")
    expected = features("verify")
    assert "2 damaged files" in expected[1]
    for fault in each_fault(code):
        with fault.below(store.path / folder):
            status, out, err = features("verify")
        if (status, out, err) != expected:
            assert_stopped_at(fault, status, err)


@pytest.mark.parametrize("folder", ["roots", pytest.param("objects", marks=pytest.mark.integration)])
def test_push_copies_everything_or_stops(features, store, tmp_path, folder):
    expected = {stored.key for stored in store.artifacts()}
    for number, fault in enumerate(each_fault(EIO)):
        target = Store(tmp_path / f"copy{number}", create=True)
        with fault.below(store.path / folder):
            status, _, err = features("push", target.path, "ped2")
        if status != 1:  # which it has without a fault, since some of the dataset is not computed
            assert status == 2 and "Input/output error" in err and "matches nothing" not in err
        else:
            assert {stored.key for stored in target.artifacts()} == expected
    assert status == 1


def test_a_job_never_moves_an_intact_artifact_to_the_trash(store):
    for fault in each_fault(EIO):
        with fault.below(store.path / "objects"), pytest.raises((OSError, StoreError), match=FIRST):
            discard_damaged(store, "flow", FIRST, Damaged("a reader failed"))
        assert store.has("flow", FIRST)
