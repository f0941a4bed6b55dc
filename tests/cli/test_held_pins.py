"""In a folder that has pinned another project's run, names mean that pin until it is renewed."""

import json
import shlex
import subprocess
import sys
from contextlib import chdir
from dataclasses import replace

import pytest

import features as package
from features.store.retention.kept import keep_copy, keep_if_superseded
from features.store.runs.times import record_run_time
from features.store.store import Store
from tests.cli.test_shared_stores import manifest, stored
from tests.support.sample_store import FIRST, SECOND, Dis, put

THIRD = "88" * 32
OWNER_GC = ("gc --changed --trials --days 0 --delete", "gc lobby/flow --delete", "gc lobby --delete")


@pytest.fixture
def inside(features, tmp_path, monkeypatch):
    """Runs a command in a folder. `owner` has run in `lab`, and two other folders only read that store."""
    monkeypatch.delenv("FEATURES_STORE", raising=False)
    for name, listed in {"owner": "../lab", "script": "../lab", "lister": "../mine, ../lab"}.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "config.yaml").write_text(f"store: [{listed}]")
    Store(tmp_path / "lab", create=True)
    run_flow(tmp_path / "owner", FIRST, 5.0)

    def run(folder, line):
        monkeypatch.chdir(tmp_path / folder)
        status, output, errors = features(*shlex.split(line))
        assert status == 0, errors
        return output

    return run


def run_flow(project, key, time, **fields):
    """Store what a run with other settings leaves."""
    lab = Store(project.parent / "lab")
    put(lab, key, Dis(), "a")
    run = manifest(project, {"a": key}, time=time, recipes=key, **fields)
    if run.name in lab.manifest_names():
        keep_if_superseded(lab, lab.read_manifest(run.name), run)
    lab.write_manifest(run.name, run)


def read_key(folder, store="lab", recipe=None, **options):
    root = next(each for each in folder.parents if (each / "lab").exists())
    with chdir(folder), package.open(root / store, **options).read("lobby", "a", "flow", recipe) as flow:
        return flow.key


@pytest.mark.parametrize(
    ("project", "fields"),
    [("owner", {}), ("owner", {"overrides": ("features.flow=x",)}), ("owner", {"config": "b.yaml"}), ("third", {})],
    ids=["an edit", "a trial", "another config", "another project"],
)
@pytest.mark.parametrize(("reader", "opened"), [("script", "lab"), ("lister", "lab"), ("lister", "mine")])
def test_later_runs_change_no_name(inside, tmp_path, project, fields, reader, opened):
    inside(reader, "pin lobby")
    run_flow(tmp_path / project, SECOND, 9.0, **fields)
    assert read_key(tmp_path / reader, opened) == FIRST
    assert json.loads(inside(reader, "show lobby/a/flow --json"))["key"] == FIRST


@pytest.mark.parametrize(
    "options", [{}, {"project": "all"}, {"project": "../owner"}, {"config": "config.yaml"}, {"recipe": "dis"}], ids=str
)
def test_the_pin_holds_after_each_gc_of_the_owner(inside, tmp_path, options):
    inside("script", "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0)
    assert read_key(tmp_path / "script", **options) == FIRST
    for line in OWNER_GC:
        inside("owner", line)
        assert read_key(tmp_path / "script", **options) == FIRST


@pytest.mark.parametrize("reader", ["script", "lister"])
def test_pinning_again_moves_the_names_and_frees_the_earlier_results(inside, tmp_path, reader):
    inside(reader, "pin lobby")
    for key, time in ((SECOND, 9.0), (FIRST, 12.0)):
        run_flow(tmp_path / "owner", key, time)
        inside(reader, "pin lobby")
        inside("owner", OWNER_GC[0])
        assert (read_key(tmp_path / reader), stored(tmp_path / "lab")) == (key, {key})
    run_flow(tmp_path / "owner", THIRD, 15.0)
    inside(reader, "pin --remove lobby")
    assert read_key(tmp_path / reader) == THIRD


@pytest.mark.parametrize("reader", ["script", "lister"])
def test_a_renewal_keeps_the_pin_until_the_owner_has_computed_its_features(inside, features, tmp_path, reader):
    inside(reader, "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0)
    Store(tmp_path / "lab").find("flow", SECOND).unlink()
    status, _, errors = features("pin", "lobby")
    assert status == 2 and "stays as it is, because its latest run lacks flow" in errors

    inside("owner", OWNER_GC[0])
    assert read_key(tmp_path / reader) == FIRST
    inside(reader, errors.rpartition("results: features ")[2])
    assert "no pins" in inside(reader, "pin")


def test_a_renewal_leaves_out_the_owners_later_trials(inside, tmp_path):
    inside("script", "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0)
    run_flow(tmp_path / "owner", THIRD, 12.0, overrides=("features.flow=x",))
    inside("script", "pin lobby")
    assert read_key(tmp_path / "script") == SECOND


def test_only_the_holder_and_its_subfolders_follow_a_pin(inside, tmp_path):
    inside("script", "pin lobby")
    inside("owner", "pin lobby")
    inside(".", "pin lobby --store lab")  # above the owner's folder
    run_flow(tmp_path / "owner", SECOND, 9.0)
    inside("lister", "pin lobby")
    expected = {"script/notebooks": FIRST, "owner": SECOND, "owner/notebooks": SECOND, "lister": SECOND}
    for folder, key in expected.items():
        (tmp_path / folder).mkdir(exist_ok=True)
        assert read_key(tmp_path / folder) == key


def test_a_run_that_is_not_pinned_is_read_by_its_config(inside, tmp_path):
    inside("script", "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0, config="b.yaml")
    assert read_key(tmp_path / "script", config="b.yaml") == SECOND


def test_pinned_runs_keep_their_order(inside, tmp_path):
    run_flow(tmp_path / "owner", SECOND, 9.0, overrides=("features.flow=x",))
    with chdir(tmp_path / "owner"):  # the file runs again, with nothing to do
        record_run_time(tmp_path / "lab", manifest(tmp_path / "owner", {"a": FIRST}).name)
    inside("script", "pin lobby")
    assert read_key(tmp_path / "script") == FIRST


def test_of_the_pins_that_earlier_releases_piled_up_the_latest_counts(inside, tmp_path):
    lab = Store(tmp_path / "lab")
    for key, time in ((FIRST, 5.0), (SECOND, 9.0)):
        run_flow(tmp_path / "owner", key, time)
        pin = manifest(tmp_path / "owner", {"a": key}, time=time, recipes=key)
        keep_copy(lab, pin.pin_name, replace(pin, pinned_by=str(tmp_path / "script")))
    run_flow(tmp_path / "owner", THIRD, 12.0)
    assert read_key(tmp_path / "script") == SECOND


def test_a_pull_copies_the_pin(inside, tmp_path):
    inside("script", "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0)
    inside("script", "pull ../lab lobby --store ../copy")
    assert stored(tmp_path / "copy") == {FIRST}


@pytest.mark.integration
def test_a_reader_needs_none_of_the_pipelines_packages(inside, tmp_path):
    inside("script", "pin lobby")
    run_flow(tmp_path / "owner", SECOND, 9.0)
    blocked = "import sys; sys.modules.update(dict.fromkeys(['torch', 'pydantic', 'yaml', 'snakemake', 'cv2']))"
    code = f"{blocked}; import features; print(features.open('../lab').read('lobby', 'a', 'flow').key)"
    assert subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path / "script", text=True).strip() == FIRST
