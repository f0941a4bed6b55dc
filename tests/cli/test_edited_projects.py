"""After any edits, what a user takes from a project equals what a new store gives, also in folders used before.

A config that is chosen by name gives what it gave right after its own run, whatever has run since.
"""

import json
import re
import shutil
import tempfile
from contextlib import chdir
from pathlib import Path

import pytest

import features
from features.pipeline.commands import launcher
from features.pipeline.state.report_outputs import read_page_digest
from features.torch import Bags
from tests.support.commands import commands
from tests.support.edited_project import CURATION, OTHER_EDITS, EditedProject
from tests.support.in_process import in_this_process
from tests.support.moved_project import TODAY, Habits, MovedProject, draw_sequence, observe
from tests.support.releases import unpack_release
from tests.support.seeds import slow_seeds
from tests.support.tried_project import VARIATIONS, TriedProject

pytestmark = pytest.mark.integration

FIXED = {"curation": [["second_config", "remove", "rename", "move", "relabel"]]}
EXPORTS = {
    "plain": "export clips v --format plain --replace --out",
    "folders": "export clips --format arnet --replace --out",
    "layout": "export clips --layout lad2000 --replace --out",
    "scores": "export scores v/test --replace --out",
    "labels": "export labels --replace --out",
}
FIGURES = {"figures": "runs --per-video --figures"}


def draw_steps(rng):
    """Draw the edits between runs. A second config runs before at least one step's curation."""
    steps = [[*rng.sample(OTHER_EDITS, rng.randint(0, 2)), *rng.choices(CURATION, k=rng.randint(1, 3))] for _ in "ab"]
    rng.choice(steps).insert(0, "second_config")
    return steps


def read_results(run):
    """Return what the readers and the tables say in the current folder."""
    store, bags = features.open("store"), Bags("store", "v", "clips", segments=None)
    return {
        "videos": store.videos("v"),
        "metadata": store.dataset("v").videos,
        "keys": [store.key("v", video, "clips") for video in store.videos("v")],
        "bags": [(bag["video"], bag["label"], bag["features"].tolist()) for bag in bags],
        "inputs": [video.id for video in store.inputs("v", "train")],
        "ls": re.findall(r"(?:train|test)/\w+", run("ls", "v")[1]),
        "latex": run("runs", "--latex")[:2],
    }


def fill_folders(run, outputs):
    """Run the commands that fill a folder. Return folder -> its files, and the command's warnings."""
    filled = {}
    for folder, words in outputs.items():
        status, _, warnings = run(*words.split(), folder)
        assert status == 0, warnings
        filled[folder] = {str(path): path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}, warnings
    return filled


def copy_inputs(source, target):
    shutil.copytree(source / "v", target / "v")
    for name in ("idea.py", "config.yaml"):
        shutil.copy(source / name, target)
    return target


def assert_current(reused, new):
    """Check that a folder has the new files, and that exactly its other files were reported."""
    for folder, (files, warnings) in reused.items():
        expected = new[folder][0]
        assert expected and [name for name in expected if files.get(name) != expected[name]] == []
        # An earlier script is kept under another name, which the export prints in a line of its own.
        outdated = {name for name in files.keys() - expected.keys() if not re.search(r"/run-.*\.sh\.\d+$", name)}
        assert sum(map(int, re.findall(r"also has (\d+) file", warnings))) == len(outdated), (outdated, warnings)
        assert not outdated or any(name in warnings for name in outdated)


@pytest.mark.parametrize("seed", [*FIXED, *slow_seeds(4)])
def test_edited_project_gives_the_results_of_a_new_store(seed, tmp_path, monkeypatch, capsys):
    project, run = EditedProject(tmp_path / "edited", seed), commands(capsys)
    outputs = EXPORTS if seed in FIXED or seed % 4 else EXPORTS | FIGURES  # figures take longer than all the rest
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.chdir(project.folder)
    project.run()
    fill_folders(run, outputs)
    for number, edits in enumerate(FIXED.get(seed) or draw_steps(project.random)):
        for edit in edits:
            getattr(project, edit)()
        project.run()
        with chdir(copy_inputs(project.folder, tmp_path / str(number) / "edited")):
            assert run("run", "--cores", 1)[0] == 0
            results, folders = read_results(run), fill_folders(run, outputs)
        on_disk = [f"{path.parent.name}/{path.stem}" for path in project.videos()]
        assert sorted(features.open("store").videos("v")) == on_disk, edits
        assert read_results(run) == results, edits
        store = features.open("store")
        with_boxes = [video for video in results["metadata"] if store.key("v", video.id, "boxes")]
        assert list(store.dataset("v", ["boxes"]).videos) == (with_boxes or list(results["metadata"])), edits
        assert_current(fill_folders(run, outputs), folders)


FILE = ("--config-file", "config.yaml")
FIXED_TRIALS = {
    "trials": [("trial", "other_labels"), ("other_config", "other_split"), ("trial", "subset")],
    "curation": [("add", "other_sampling"), ("remove", "further_model"), ("edit", "")],
}


def draw_trials(rng):
    """Draw (action, variation) pairs. An edit of the videos is followed by the run of another config."""
    actions = ("trial", "trial", "trial", "other_config", "other_config", "edit", "add", "remove", "relabel")
    return [(rng.choice(actions), rng.choice(VARIATIONS)) for _ in range(4)]


def take_step(project, action, variation):
    """Return the options that choose the step's run."""
    if action == "edit":
        project.model_option()
        project.run()
        return FILE
    if action == "trial":
        return project.trial(getattr(project, variation)())
    if action in CURATION:
        getattr(project, action)()
    return project.other_config(getattr(project, variation)())


def read_by_name(run, options, store="store"):
    """Return the videos, labels, exports and rows of the run that the options choose."""
    is_trial = "--config" in options
    results = {}
    for words in ("clips --format plain", "clips v/test --format plain", "scores", "scores v/test"):
        with tempfile.TemporaryDirectory() as out:
            status = run("export", *words.split(), "--out", out, "--store", store, *options)[0]
            results[words] = status, {path.name: path.read_bytes() for path in Path(out).iterdir()}
    table = ("runs", "--store", store, *options, *(() if is_trial else ("--config", "none")))
    results["latex"] = run(*table, "--latex")[:2]
    status, rows, _ = run(*table, "--json")
    results["rows"] = status, [row | {"time": 0} for row in json.loads(rows or "[]")]
    status, listing, _ = run("ls", "v", "--store", store, *options)
    results["ls"] = status, re.findall(r"(?:train|test)/\w+", listing)
    if not is_trial:
        results["metadata"] = 0, features.open(store, config=options[1]).dataset("v").videos
    return results


@pytest.mark.parametrize("seed", [*FIXED_TRIALS, *slow_seeds(4)])
def test_config_chosen_by_name_gives_what_it_gave_after_its_run(seed, tmp_path, monkeypatch, capsys):
    project, run = TriedProject(tmp_path / "tried", seed), commands(capsys)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.chdir(project.folder)
    project.run()
    expected = {FILE: read_by_name(run, FILE)}
    for step in FIXED_TRIALS.get(seed) or draw_trials(project.random):
        options = take_step(project, *step)
        expected[options] = read_by_name(run, options)
        assert read_by_name(run, FILE) == expected[FILE], step
        if "--config" in options:
            key = options[-1].partition("=")[0]
            assert all(row["overrides"].startswith(f"{key}=") for row in expected[options]["rows"][1])

    shutil.copytree("store", "copied")
    assert run("pull", "store", "v", "--store", "pulled")[0] == 0
    shutil.copytree("store/sources", "pulled/sources", dirs_exist_ok=True)  # `source_frame` needs the videos' indexes
    readable = set(features.open("store").videos("v"))
    for options, results in expected.items():
        if not readable.issuperset(results["ls"][1]):  # a run with a removed video is copied only if it is chosen
            assert run("pull", "store", "v", "--store", "pulled", *options)[0] == 0
        assert all(status == 0 and content for status, content in results.values())
        # `pull` copies current manifests, and the trials of a work folder share one.
        for store in ("store", "copied") if "--config" in options else ("store", "copied", "pulled"):
            assert read_by_name(run, options, store) == results, (options, store)
    for store in ("copied", "pulled"):
        assert features.open(store).videos("v") == features.open("store").videos("v")


FIXED_MOVES = {
    "move": (Habits("run", "folder", "file"), ["limit", "move", "subset"]),
    "subset": (Habits("python", "ucsd", "override"), ["limit", "subset", "delete_others"]),
    "sample": (Habits("run", "folder", "file"), ["unplug", "sample", "limit_on_sample", "plug_in"]),
}
SLOW_MOVES = {
    "upgrade": (Habits("snakemake", "ucsd", "override", "243e31c1"), ["edit", "limit"]),
    "default-folder": (Habits("snakemake", "ucsd", "default", "5063933d"), ["move"]),
    "node-disk": (Habits("snakemake", "folder", "file"), ["copy", "move"]),
    "unplugged": (Habits("snakemake", "ucsd", "override"), ["unplug", "sample", "plug_in"]),
}


@pytest.mark.parametrize(
    "seed", [*FIXED_MOVES, *(pytest.param(name, marks=pytest.mark.slow) for name in SLOW_MOVES), *slow_seeds(3)]
)
def test_usual_command_replaces_its_own_row_and_no_other(seed, tmp_path, tmp_path_factory, monkeypatch, capsys):
    habits, steps = (FIXED_MOVES | SLOW_MOVES).get(seed) or draw_sequence(seed)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.chdir(tmp_path)
    project, run = MovedProject(habits), commands(capsys)
    if habits.release:
        project.source = unpack_release(habits.release, tmp_path_factory.mktemp("release"))
    assert project.usual()

    project.source = TODAY
    for step in steps:
        assert getattr(project, step)(), (habits, step)
        assert observe(project.name) == project.expected(), (habits, step)
        check_gc_keeps_each_row(project, run, shutil.copytree("store", tmp_path_factory.mktemp("copy") / "store"))
        if len(project.rows) == 1:
            assert sorted(Path(each).name for each in features.open("store").videos(project.name)) == sorted(
                project.own_row.videos
            )

    check_gc_keeps_each_row(project, run, "store")
    check_report_returns_after_limit(project)
    for folder in project.rows:
        shutil.rmtree(folder)  # readers must not look for folders
    assert observe(project.name) == project.expected(), habits


def check_gc_keeps_each_row(project, run, store):
    assert run("gc", "--changed", "--days", 0, "--delete", "--store", store)[0] == 0
    for folder, row in project.rows.items():
        library = features.open(store, config=f"idea.yaml root={folder}")
        assert len(library.videos(project.name)) == len(row.videos)
        for video in library.videos(project.name):
            library.read(project.name, video, "clips").close()
        for kind in ("model", "scores"):
            library.read_named(f"{project.name}/change", kind).close()


def check_report_returns_after_limit(project):
    def outputs():
        page = read_page_digest(Path("work/report.html"))
        return page, Path("work/events.json").read_text(), Path("work/events.csv").read_text()

    def artifacts():
        return {each.path: each.path.stat().st_mtime_ns for each in features.open("store").store.artifacts()}

    project.report = "page"
    assert project.usual()
    full = outputs()
    assert project.limit_unchanged() and outputs() != full
    stored = artifacts()
    assert project.usual() and outputs() == full and artifacts() == stored


@pytest.mark.slow
@pytest.mark.parametrize(
    "habits", [Habits("run", "folder", "file", "243e31c1"), Habits("run", "ucsd", "override", "5063933d")]
)
def test_move_under_an_earlier_release_keeps_the_own_row(habits, tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.chdir(tmp_path)
    project = MovedProject(habits)
    project.source = unpack_release(habits.release, tmp_path_factory.mktemp("release"))
    assert project.usual() and project.move()
    observed, expected = observe(project.name), project.expected()
    if habits.release == "243e31c1":  # it listed both without a config, too
        del observed["all rows"], expected["all rows"]
    else:  # it recorded no move, so a folder with other frames is another run, as its `--config-file` showed
        assert observed["all rows"] == [[0, 3], *expected["all rows"]]
        observed, expected = observed["own row"], expected["own row"]
    assert observed == expected


def test_results_of_an_older_config_after_curation(tmp_path, monkeypatch, capsys):
    project, run = EditedProject(tmp_path / "edited"), commands(capsys)
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    monkeypatch.chdir(project.folder)
    wanted = project.config["features"] | {"boxes": "motion"}
    older = {"features": wanted, "models": [{"name": "idea.py:Distance", "label": "older"}], "work": "older"}
    project.run("older.yaml", **older)
    project.colleague()
    Path("v/train/tb.avi").rename("v/test/tx.avi")
    Path("v/test/ec.avi").unlink()
    project.run()

    def exported(out, *words):
        assert run("export", "boxes", *words, "--out", out)[0] == 0
        return sorted(path.name[:2] for path in Path(out).iterdir())

    assert exported("latest") == exported("named", "v") == ["ea", "eb", "ta", "tx"]
    assert exported("own", "--config-file", "older.yaml") == ["ea", "eb", "ec", "ta", "tb"]
    assert [video.id for video in features.open("store").inputs("v", "train", "older")] == ["train/ta"]
    assert run("view", "v/test/tx", "--kind", "boxes", "--out", "tx.mp4")[0] == 0
    status, _, error = run("export", "boxes", "v", "--project", "all", "--out", "all")
    assert status == 2 and "one video (test/tx, train/tb) differs between the projects" in error
    for number, part in enumerate(("v/boxes", "v/test")):
        assert run("pull", "store", part, "--store", f"copy{number}")[0] == 0
        copy = features.open(f"copy{number}")
        assert sorted(copy.videos("v")) == ["test/ea", "test/eb", "test/tx", "train/ta"]
        assert copy.dataset("v", ["boxes"]).videos == features.open("store").dataset("v", ["boxes"]).videos
        assert copy.store.has("boxes", copy.key("v", "test/tx", "boxes"))
    status, _, error = run("publish", "published", "v/boxes", "--title", "Boxes", "--licence", "CC-BY-4.0")
    assert status == 2 and "have changed since the config older.yaml ran" in error

    status, out, notes = run("export", "scores", "v/test", "--out", "scores")
    assert status == 0 and "older" not in out
    assert "left out: the videos of 'v' have changed since the config older.yaml ran; run it again" in notes
    project.run("older.yaml", **older)
    status, out, notes = run("export", "scores", "v/test", "--out", "both")
    assert status == 0 and "older, distance" in out and "left out" not in notes
