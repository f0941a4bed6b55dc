"""Disk usage by dataset and kind, with each artifact counted once."""

from pathlib import Path

from features.store.inspection.usage import UNCLAIMED, disk_usage, overhead_bytes
from features.store.manifest import Manifest
from features.store.store import Store
from tests.store.engine.mocks import key_of, put


def test_every_artifact_is_counted_once_under_its_dataset_and_kind(tmp_path: Path) -> None:
    store = Store(tmp_path, create=True)
    for name, kind in ((1, "flow"), (2, "flow"), (3, "boxes"), ("model", "model"), ("old", "flow")):
        put(store, key_of(name), kind)
    features = {
        "avenue": {"flow": {"a": key_of(1)}, "boxes": {"a": key_of(3)}},
        "ped2": {"flow": {"a": key_of(1), "b": key_of(2), "c": key_of("not computed")}},
    }
    manifest = Manifest("mine", "user", "/p", 0.0, {}, features, {"model": {"ped2/lbrspr": key_of("model")}})
    other = Manifest(
        "other", "user", "/o", 1.0, {}, {"ped1": {"flow": {"a": key_of(1)}}, "ped2": {"flow": {"a": key_of(4)}}}
    )
    put(store, key_of(4))
    rows = disk_usage(store.path, [other, manifest])
    assert [(row.dataset, row.kind, row.artifacts, row.project) for row in rows] == [
        (UNCLAIMED, "flow", 1, ""),
        ("avenue", "boxes", 1, "/p"),
        ("avenue", "flow", 1, "/p"),
        ("ped2", "flow", 1, "/o"),
        ("ped2", "flow", 1, "/p"),
        ("ped2/lbrspr", "model", 1, "/p"),
    ]
    assert sum(row.bytes for row in rows) == sum(stored.path.stat().st_size for stored in store.artifacts())


def test_other_files_are_counted_as_overhead(tmp_path: Path) -> None:
    store = Store(tmp_path, create=True)
    put(store, key_of(1))
    store.fail("flow", key_of(2), "no frames", name="a")
    (tmp_path / "objects" / key_of(1)[:2] / ".half.host.1.aa.tmp").write_bytes(b"12345")
    counted = overhead_bytes(store.path)
    assert counted["failed"] > 0
    assert (counted["temporary"], counted["trash"]) == (5, 0)
