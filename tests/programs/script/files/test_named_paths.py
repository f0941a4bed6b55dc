"""A named file or folder is an input of a script, apart from what the script writes there itself."""

import os
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from features.config.script_writes import ignore_program_writes
from features.errors import UserCodeError
from features.programs.script.files import named_paths
from features.programs.script.files.job_writes import WriteRecords
from features.programs.script.files.named_paths import (
    NamedPath,
    WatchedPath,
    input_digest,
    recording_writes,
    save_planned,
)
from tests.programs.project import OWN
from tests.support.lab import do_all

APPEND = "print('epoch', file=open({}, 'a'))"
BY_SHELL = "import subprocess; subprocess.run(['sh', '-c', 'echo epoch >> \"$0\"', {}])"
NAMED, IN_FOLDER, OWN_FILE = "sys.argv[4]", "sys.argv[4] + '/train.log'", "sys.argv[4] + f'/{os.getpid()}.log'"


@pytest.fixture
def shared(tmp_path):
    """A folder with weights, outside the project."""
    (folder := tmp_path / "shared").mkdir()
    (folder / "net.pt").write_text("first")
    return folder


def naming(path, **options):
    return OWN | {"command": f"{OWN['command']} {path} {{k}}", **({} if "grid" in options else {"k": 0}), **options}


def trainings(project, *entries):
    project.run(models=list(entries))
    return len(project.starts())


@pytest.mark.parametrize(
    ("change", "counts", "counts_if_large"),
    [
        (lambda folder: (folder / "net.pt").write_text("other"), True, True),
        (lambda folder: (folder / "net.pt").rename(folder / "old.pt"), True, True),
        (lambda folder: (folder / "added").touch(), True, True),
        (lambda folder: os.utime(folder / "net.pt", (5, 5)), False, True),
        (lambda folder: (folder / ".lock").touch(), False, False),
    ],
)
@pytest.mark.parametrize("is_large", [False, True])
def test_what_changes_a_folder(shared, monkeypatch, change, counts, counts_if_large, is_large):
    monkeypatch.setattr(named_paths, "_MAX_HASHED_BYTES", 1 if is_large else 100)
    os.utime(shared / "net.pt", (1, 1))
    before = input_digest(NamedPath(shared, ""), None)
    change(shared)
    assert (input_digest(NamedPath(shared, ""), None) != before) == (counts_if_large if is_large else counts)


def test_a_path_that_does_not_exist_stands_for_the_files_with_its_name_and_a_suffix(shared):
    named = NamedPath(shared / "[1].ckpt", "")
    digests = []
    for name, text in [("[1].ckpt2", "a"), ("[1].ckpt.data", "a"), ("[1].ckpt.data", "bb"), ("[1].ckpt.index", "a")]:
        (shared / name).write_text(text)
        digests.append(input_digest(named, None))
    assert digests[0] == "" and len(set(digests)) == 4


def test_a_file_that_appears_during_a_job_is_named_and_counts_once_touched(shared, tmp_path, caplog):
    records = WriteRecords(tmp_path / "store")
    named = NamedPath(shared, "")
    planned = input_digest(named, records)
    save_planned(named, planned, tmp_path / "plan")
    with recording_writes({shared: WatchedPath(named, True, tmp_path / "plan", records)}, records):
        (shared / "newer.pt").write_text("a colleague's")
    assert f"{shared}/newer.pt; touch any input" in caplog.text
    assert input_digest(named, records) == planned
    os.utime(shared / "newer.pt", (5, 5))
    assert input_digest(named, records) != planned


@pytest.mark.parametrize("first_to_end", [0, 1])
@pytest.mark.parametrize("logs", [("shared.log", "shared.log"), ("first.log", "second.log")])
def test_jobs_that_overlap_keep_their_keys(shared, tmp_path, logs, first_to_end):
    records = WriteRecords(tmp_path / "store")
    scripts = [NamedPath(shared, command) for command in ("first", "second")]
    planned = input_digest(scripts[0], records)
    for script in scripts:
        save_planned(script, planned, tmp_path / "plan")

    def log(job):
        with (shared / logs[job]).open("a") as file:
            print("epoch", file=file)

    jobs = [ExitStack(), ExitStack()]
    for job, script in enumerate(scripts):
        watched = WatchedPath(script, True, tmp_path / "plan", records)
        watched.require_planned()
        jobs[job].enter_context(recording_writes({shared: watched}, records))
        log(job)
    for job in (first_to_end, 1 - first_to_end):
        log(job)
        jobs[job].close()
    assert [input_digest(script, records) for script in scripts] == [planned, planned]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "exists", "deed"),
    [
        ("train.log", False, APPEND.format(NAMED)),
        ("train.log", True, APPEND.format(NAMED)),
        ("log.json", True, "open(sys.argv[4], 'w').write('the same text')"),
        ("train.log", False, BY_SHELL.format(NAMED)),
        ("net", False, APPEND.format(NAMED + " + '.pt'")),
        ("logs", False, f"os.makedirs({NAMED}, exist_ok=True); {APPEND.format(OWN_FILE)}"),
    ],
    ids=["new", "existing", "with a config's suffix", "not by Python", "a prefix", "a folder"],
)
def test_a_log_that_seeds_and_grid_points_share_trains_nothing_again(project, shared, monkeypatch, name, exists, deed):
    monkeypatch.setenv("DEED", deed)
    if exists:
        (shared / name).write_text("by hand\n")
    assert trainings(project, naming(shared / name, seeds=[0, 1], grid={"k": [1, 2]})) == 4
    more = naming(shared / name, seeds=[0, 1], grid={"k": [1, 2, 3]})
    assert [trainings(project, more), trainings(project, more)] == [2, 0]


@pytest.mark.integration
@pytest.mark.parametrize("deed", ["", APPEND.format(IN_FOLDER), BY_SHELL.format(OWN_FILE)], ids=["read", "log", "logs"])
def test_weights_in_a_folder_count_also_beside_a_log(project, shared, monkeypatch, deed):
    monkeypatch.setenv("DEED", deed)
    entry = naming(shared, seeds=[0, 1])
    counts = []
    for weights in ("first", "first", "other", "other", "first"):
        (shared / "net.pt").write_text(weights)
        counts.append(trainings(project, entry))
    assert counts == [2, 0, 2, 0, 0]

    plan = project.plan(models=[naming(shared, k=1)])
    (shared / "net.pt").write_text("too late")
    with pytest.raises(UserCodeError, match="shared has changed since the plan"):
        do_all(plan)
    assert not project.starts()


@pytest.mark.integration
def test_a_checkpoint_that_is_named_by_its_prefix_counts(project, shared):
    counts = []
    for weights in ("first", "first", "other"):
        (shared / "net.pt").write_text(weights)
        counts.append(trainings(project, naming(shared / "net")))
    assert counts == [1, 0, 1]


@pytest.mark.integration
def test_a_file_that_the_script_updates_counts_once_the_user_replaces_it(project, shared, monkeypatch):
    monkeypatch.setenv("DEED", APPEND.format(NAMED))
    entry = naming(shared / "net.pt")
    assert [trainings(project, entry), trainings(project, entry)] == [1, 0]
    (shared / "net.pt").write_text("other")
    assert [trainings(project, entry), trainings(project, entry)] == [1, 0]


@pytest.mark.integration
def test_weights_that_someone_replaces_during_the_training_count(project, shared, monkeypatch, caplog):
    monkeypatch.setenv("DEED", f"{APPEND.format(IN_FOLDER)}; {BY_SHELL.format(repr(str(shared / 'net.pt')))}")
    assert trainings(project, naming(shared)) == 1
    assert "shared has changed, so the next run" in caplog.text
    monkeypatch.setenv("DEED", APPEND.format(IN_FOLDER))
    assert [trainings(project, naming(shared)), trainings(project, naming(shared))] == [1, 0]


@pytest.mark.integration
def test_one_scripts_output_is_another_ones_input(project, shared, monkeypatch):
    monkeypatch.setenv("DEED", f"sys.argv[5] == '0' or {APPEND.format(NAMED)}")
    reader = naming(shared / "net.pt", label="reader")
    assert [trainings(project, each) for each in (reader, naming(shared / "net.pt", k=1), reader, reader)] == [
        1,
        1,
        1,
        0,
    ]


@pytest.mark.integration
def test_a_failed_training_with_a_log_finds_its_files_again(project, shared, monkeypatch):
    monkeypatch.setenv("DEED", APPEND.format(NAMED))
    monkeypatch.setenv("FATE", "crash")
    with pytest.raises(UserCodeError, match="out of memory"):
        project.run(models=[naming(shared / "train.log")])
    monkeypatch.delenv("FATE")
    project.run(models=[naming(shared / "train.log")])
    assert [start["left"] for start in project.starts()] == [[], ["network.pt"]]


@pytest.mark.integration
def test_both_commands_may_write_a_folder_and_the_project_is_no_input(project, shared, monkeypatch):
    monkeypatch.setenv("DEED", APPEND.format(OWN_FILE))
    entry = naming(shared, k=str(Path.cwd()), score=f"python main.py {{data}} {{out}} test {shared}")
    assert [trainings(project, entry), trainings(project, entry)] == [2, 0]


@pytest.mark.integration
def test_a_config_outside_the_copy_must_stay_as_planned(project, shared):
    (config := shared / "trial.yaml").write_text("rate: 1")
    plan = project.plan(models=[naming(config)])
    config.write_text("rate: 2")
    with pytest.raises(UserCodeError, match=r"trial\.yaml has changed"):
        do_all(plan)


def test_a_programs_writes_are_an_edit_only_for_other_programs(shared, tmp_path):
    records = WriteRecords(tmp_path / "store")
    log = shared / "train.log"
    log.write_text("start")
    trial, unrun, reader = (NamedPath(log, f"m: python {words}") for words in ("train.py 2", "train.py 1", "tune.py"))
    before = input_digest(trial, records)
    save_planned(trial, before, tmp_path / "plan", records)
    watched = WatchedPath(trial, True, tmp_path / "plan", records)
    with recording_writes({log: watched}, records) as site_code:
        subprocess.run(
            [sys.executable, "-c", f"import os, sys\n{site_code}open({str(log)!a}, 'a').write('x')"], check=True
        )

    assert input_digest(unrun, records) != before
    with ignore_program_writes():
        assert input_digest(unrun, records) == before != input_digest(reader, records)
