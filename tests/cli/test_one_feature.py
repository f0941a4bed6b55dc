"""Copying and freeing one feature: the copy can be read, and what stays can be read too."""

import shlex
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import features as package
from features.extract.rows import artifact_locations
from features.pipeline.planning.run_loader import open_run
from features.store.garbage.active_runs import announce_run
from features.store.store import Store
from tests.support.lab import Lab
from tests.support.lab_model import LabModel

pytestmark = pytest.mark.integration

FEATURES = {
    "flow": "dis",
    "boxes": "motion",
    "cubes": "lbrspr",
    "poses": "import",
    "tracks": [{"backend": "import"}, {"backend": "bytetrack", "of": "boxes", "label": "boxes"}],
    "person_labels": {},
}
CONFIG = {"dataset": {"name": "plaza", "clips": 1, "frames": 12, "size": [96, 64]}, "root": None, "models": []}


@pytest.fixture
def command(features, tmp_path, monkeypatch):
    """Runs a command in a project that has computed `FEATURES`, and returns its status and output."""
    monkeypatch.delenv("FEATURES_STORE", raising=False)
    (tmp_path / "owner").mkdir()
    monkeypatch.chdir(tmp_path / "owner")
    Lab(tmp_path / "owner").run(**CONFIG, features=FEATURES)
    Path("../copy").mkdir()

    def run(line):
        status, output, errors = features(*shlex.split(line))
        return status, output + errors

    return run


def kinds(store="store"):
    return sorted(each.kind for each in Store(store).artifacts())


@pytest.mark.parametrize("copy", ["push ../copy {}", "pull store {} --store ../copy", "publish ../copy {}"])
@pytest.mark.parametrize(
    ("name", "table"), [("tracks", "poses"), ("tracks-boxes", "boxes"), ("person_labels", "poses")]
)
def test_a_copy_has_the_table_that_a_feature_refers_to(command, copy, name, table):
    assert command(copy.format(f"plaza/test/{name}"))[0] == 0
    assert kinds("../copy") == sorted([name.partition("-")[0], table])

    copied = package.open("../copy")
    with copied.read("plaza", "test/1", table) as rows:
        assert rows.key == package.open("store").key("plaza", "test/1", table)
    assert all(Path(file).exists() for file in artifact_locations(copied, copied.read("plaza", "test/1", name)))
    status, text = command(f"export {name} plaza/test --store ../copy --format csv --out csv")
    assert status == 0, text


@pytest.mark.parametrize("copy", ["push ../copy {}", "pull store {} --store ../copy", "publish ../copy {}"])
def test_a_copy_fails_if_the_source_lacks_something(command, copy):
    Store("store").find("poses", package.open("store").key("plaza", "test/1", "poses")).unlink()
    for name in ("poses", "tracks"):
        status, text = command(copy.format(f"plaza/{name}"))
        assert status == 1 and "1 not found in store (poses), so the copy is incomplete" in text


def test_a_pull_follows_the_stores_that_its_source_reuses(command):
    Lab(Path.cwd()).run(**CONFIG, features={"flow": "dis"}, store=["../mine", "store"])
    assert "flow" not in kinds("../mine")
    assert command("pull ../mine plaza/flow --store ../copy")[0] == 0
    assert kinds("../copy") == ["flow", "flow"]

    Path("store").rename("unmounted")
    assert command("pull ../mine plaza/flow --store ../second")[0] == 1


@pytest.mark.parametrize(("name", "count"), [("plaza/flow", 2), ("plaza/test/flow", 1), ("plaza/test/1/flow", 1)])
def test_gc_frees_one_feature_and_nothing_else(command, name, count):
    before = kinds()
    assert command(f"gc {name}")[0] == 0 and kinds() == before
    assert command(f"gc {name} --delete")[0] == command("gc --days 0 --delete")[0] == 0
    assert sorted(kinds() + ["flow"] * count) == before

    run = open_run(Lab(Path.cwd()).config(**CONFIG, features=FEATURES))
    assert {name for name in run.keys if run.missing(name).any()} == {"flow"}
    with package.open("store").read("plaza", "test/1", "cubes") as cubes:
        assert cubes["cubes"][:].dtype == np.uint8


def test_gc_frees_a_feature_of_all_versions_or_of_one_run(command):
    lab = Lab(Path.cwd())
    lab.run("fast.yaml", **CONFIG, features={"flow": {"backend": "dis", "quality": "fast"}})
    lab.run("fast.yaml", **CONFIG, features={"flow": {"backend": "dis", "quality": "ultrafast"}})
    assert kinds().count("flow") == 6
    command("gc plaza/flow --config-file fast.yaml --delete")
    assert kinds().count("flow") == 2


def test_gc_keeps_a_table_until_its_columns_are_freed(command):
    assert "free those first with `features gc plaza/tracks`" in command("gc plaza/poses --delete")[1]
    command("gc plaza/tracks --delete")
    assert "features gc plaza/person_labels" in command("gc plaza/poses --delete")[1]
    assert kinds().count("poses") == 2
    command("gc plaza/person_labels --delete")
    command("gc plaza/poses --delete")
    assert "poses" not in kinds()


def test_gc_keeps_what_a_pin_or_another_project_uses(command):
    before = kinds()
    command("pin plaza")
    assert "features pin --remove plaza\n" in command("gc plaza/flow --delete")[1]
    command("pin --remove plaza")

    store = Store("store")
    theirs = replace(store.manifests()[0], project="11" * 8, path="/home/bob")
    store.write_manifest(theirs.name, theirs)
    assert "used by another project, /home/bob" in command("gc plaza/flow --delete")[1]
    assert kinds() == before


@pytest.mark.parametrize("name", ["plaza/flwo", "plaza/test", "plaza/nowhere/flow", "plaza/evaluation", "yard/flow"])
def test_gc_rejects_a_name_that_is_no_feature(command, name):
    before = kinds()
    assert command(f"gc {name} --delete")[0] == 2 and kinds() == before


def test_gc_frees_nothing_during_a_run(command):
    store = Store("store")
    with announce_run(store.path, store.manifests()[0].name, store.manifests()[0].time - 1):
        assert command("gc plaza/flow --delete")[0] == 2
    assert kinds().count("flow") == 2


def test_gc_keeps_the_features_of_a_learned_model(features, tmp_path, monkeypatch):
    monkeypatch.delenv("FEATURES_STORE", raising=False)
    lab = LabModel(tmp_path)
    lab.run("a/config.yaml")
    lab.learned("b/config.yaml")
    lab.run("b/config.yaml")
    monkeypatch.chdir(tmp_path / "a")
    before = kinds("../lab")
    for feature in package.open("../lab").kinds("lobby"):
        assert "of a training whose model is needed" in features("gc", f"lobby/{feature}", "--delete")[1]
    assert kinds("../lab") == before
