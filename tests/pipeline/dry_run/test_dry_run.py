"""After a change to a finished project, the dry run and the graph list the jobs that the real run starts."""

import os
import random
import re
import subprocess
import time
from collections import Counter
from pathlib import Path

import pytest

from features.cli import main
from tests.support.finished_project import CHANGES, run_in_process, write_project
from tests.support.paths import PROJECT
from tests.support.schedulers import SRUN, write_program
from tests.support.workflow import SNAKEMAKE

pytestmark = pytest.mark.integration

LOCAL = ("--workflow-profile", PROJECT / "profiles/default", "--cores", 1)
SLURM = ("--profile", PROJECT / "profiles/slurm", "--slurm-init-seconds-before-status-checks", 1)
# Runs each job at once. It is then in no queue, so its output decides whether it succeeded.
SBATCH = """
[ "$1" = --test-only ] && exit
for last; do :; done
sh -c "${last#--wrap=}" >> jobs.log 2>&1 < /dev/null
echo $$ | tee -a submitted
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    write_project()
    run_in_process()


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Mocks of SLURM's programs, first on PATH."""
    (folder := tmp_path / "bin").mkdir()
    monkeypatch.setenv("PATH", str(folder), prepend=":")
    scripts = {
        "sbatch": SBATCH,
        "srun": SRUN,
        "sinfo": "echo 'main*|12:00:00|2|50000|(null)'",
        "squeue": "sed 's/$/|COMPLETED|None/' submitted",
        **dict.fromkeys(("sacct", "sacctmgr", "scontrol", "scancel"), "true"),
    }
    for name, script in scripts.items():
        write_program(folder / name, script)


def snakemake(*words):
    command = [*SNAKEMAKE, "--snakefile", PROJECT / "Snakefile", "--configfile=config.yaml"]
    result = subprocess.run([*map(str, (*command, *words))], capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    return result


def step(name):
    """Reduce a rule's name or a node's label to the name of its receipts' folder."""
    return re.split("[ ,_]", name)[0]


def dry_run(*options):
    result = snakemake(*options, "--dry-run")
    rows = dict(re.findall(r"^(\w+) +(\d+)$", result.stdout + result.stderr, re.MULTILINE))
    return Counter({step(rule): int(count) for rule, count in rows.items() if rule not in ("all", "total")})


def graph(*options):
    """Count the solid nodes. Jobs that need not run are dashed."""
    nodes = re.findall(r'label = "([^"]*)".*style="rounded"', snakemake(*options, "--dag").stdout)
    return Counter(step(label) for label in nodes if label != "all")


def real_run(*options):
    """Count the jobs by Snakemake's benchmark files. Models that share a job each have a receipt."""
    before = set(Path("work").glob("plans/*/benchmarks/*/*.tsv"))
    snakemake(*options)
    return Counter(path.parent.name for path in set(Path("work").glob("plans/*/benchmarks/*/*.tsv")) - before)


def check(changes, options):
    for name in changes:
        CHANGES[name]()
    listed, drawn = dry_run(*options), graph(*options)
    started = real_run(*options)
    assert started["report"] == 1, changes
    assert listed == drawn == started, changes


def shuffled(seed):
    return random.Random(seed).sample(sorted(CHANGES), len(CHANGES))


def test_a_new_feature_and_a_random_change(project):
    check(["feature", shuffled(0)[0]], LOCAL)


def summary(*options):
    """Return the output of a dry run before and from the line that starts its table."""
    jobs, start, rest = snakemake(*options, "--dry-run").stdout.partition("dataset v, store store\n")
    return jobs, start + rest


def table_and_reasons(text):
    """Return the text up to the disk space, without the jobs' requests, which only Snakemake knows."""
    table = re.split(r"\n.* needed, ", text)[0]
    return re.sub(r"( +GPUs .*| +\d+ +\d+ +\d+ MB +\d+ min)$", "", table, flags=re.MULTILINE)


@pytest.mark.parametrize("options", [LOCAL, pytest.param(SLURM, marks=pytest.mark.slow)])
def test_a_dry_run_ends_with_the_table_and_reasons_of_plan(project, cluster, capsys, options):
    CHANGES["feature code"]()
    jobs, table = summary(*options)
    assert "clips_batch" in jobs and "Reason:" not in jobs and "clips_batch" not in table
    assert re.findall(r"^computing (\w+) \(.+\)$", table, re.MULTILINE) == ["clips"]
    assert "\nclips: idea.py changed\ndistance: reads clips; training again\n" in table
    assert main(["plan"]) == 0
    assert table_and_reasons(capsys.readouterr().out) == table_and_reasons(table)


@pytest.mark.slow
def test_a_target_announces_only_its_own_work(project):
    CHANGES["feature code"]()
    CHANGES["feature"]()
    _, table = summary("clips", *LOCAL)
    assert dict(re.findall(r"^(\w+) +4 +0 +0 +(\d) ", table, re.MULTILINE)) == {"clips": "4"}
    assert re.search(r"^computing clips \([^,]+\)$", table, re.MULTILINE)
    assert "clips: idea.py changed" in table and "boxes:" not in table and "distance:" not in table
    for option in ("--dag", "--rulegraph", "--summary"):
        assert "to do" not in snakemake(*LOCAL, "-n", option).stdout


@pytest.mark.slow
@pytest.mark.parametrize("options", [("--cores", 1), SLURM])
def test_the_rules_of_another_workflow_keep_their_reasons(project, cluster, options):
    CHANGES["feature code"]()
    Path("Snakefile").write_text(
        f"module vad:\n    snakefile: {str(PROJECT / 'Snakefile')!r}\n    config: config\n"
        "use rule * from vad as vad_*\n"
        "rule mine:\n    input: rules.vad_clips.input\n    output: touch('mine.txt')\n"
    )
    jobs, table = summary("mine", "--snakefile", "Snakefile", *options)
    assert "    reason: " in jobs.partition("rule mine:")[2] and "clips: idea.py changed" in table


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_every_change_in_a_random_order(project):
    for name in shuffled(1):
        check([name], LOCAL)
    assert not dry_run(*LOCAL) and not graph(*LOCAL)


@pytest.mark.slow
@pytest.mark.timeout(1200)
@pytest.mark.parametrize("seed", [2, 3])
def test_random_changes_under_the_slurm_profile(project, cluster, seed):
    check(shuffled(seed)[:3], SLURM)
    assert Path("submitted").read_text()
    assert not dry_run(*SLURM) and not graph(*SLURM)


@pytest.mark.slow
def test_a_report_from_a_clock_that_is_ahead_hides_no_work(project):
    os.utime("work/report.html", (time.time() + 3600,) * 2)
    check(["training labels"], LOCAL)


@pytest.mark.slow
def test_a_feature_target_stores_edited_labels_once(project):
    CHANGES["training labels"]()
    CHANGES["protocol"]()  # work that the target does not need
    assert dry_run("clips", *LOCAL) == {"survey": 1, "clips": 1}
    assert real_run("clips", *LOCAL) == {"survey": 1}
    assert dry_run("clips", *LOCAL) == {"clips": 1}  # only the target itself


def test_a_dry_run_notes_nothing_in_the_scan_cache(tmp_path, monkeypatch):
    """A video that was indexed right after it was written is read again later, and a run then notes that."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("FEATURES_PLAN", raising=False)
    write_project(models=[])
    with monkeypatch.context() as patch:
        patch.setattr("features.video.scan_cache.signature.SETTLED_NS", 10**15)
        run_in_process()
    time.sleep(2)  # until the videos have settled

    def contents():
        return {path: path.read_bytes() for path in Path("store").rglob("*") if path.is_file()}

    before = contents()
    snakemake(*LOCAL, "--dry-run")
    assert main(["plan"]) == 0
    assert contents() == before
    run_in_process()
    assert any(path.parent.name == "sources" for path, _ in contents().items() - before.items())
