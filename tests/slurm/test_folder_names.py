"""A folder's name stays text on its way to a job, with a mock `sbatch` that runs the job at once."""

import os
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from features.cluster.job_command import escape_for_wrap
from features.cluster.log_folder import choose_log_folder
from features.errors import ConfigError
from tests.support.lab import write_video
from tests.support.mock_site import install_site
from tests.support.paths import PROJECT
from tests.support.schedulers import SPECIAL_NAME, SRUN, write_program

WITH_BACKSLASHES = rf"{SPECIAL_NAME} a\b\\c\""
SBATCH = """
for word; do [ "$last" = --output ] && pattern=$word; last=$word; done
log=$(printf %s "$pattern" | sed 's/%%/\\x01/g; s/%j/7/g; s/%[a-z]/expanded/g; s/\\\\//g; s/\\x01/%/g')
case "$last" in --wrap=*) sh -c "${last#--wrap=}" < /dev/null;; *) sh;; esac > "$log" 2>&1 || exit
echo 7
"""
SLURM = ["--executor=slurm", "--slurm-init-seconds-before-status-checks=1", "--slurm-keep-successful-logs"]
GENERIC = ["--executor=cluster-generic", "--cluster-generic-submit-cmd=sh", "--seconds-between-status-checks=1"]


@pytest.fixture
def index(tmp_path, monkeypatch):
    """Return a function that indexes a folder of videos, in a project that has its own Python environment."""
    programs = tmp_path / "bin"
    programs.mkdir()
    install_site(programs, "", accept=SBATCH)
    write_program(programs / "srun", SRUN)
    write_program(programs / "squeue", "echo '7|COMPLETED|None'")
    monkeypatch.setenv("PATH", str(programs), prepend=":")
    monkeypatch.setenv("PYTHONPATH", str(PROJECT))

    def run(project, videos, *options):
        folder = tmp_path / project
        work = folder / "work" / videos
        write_video(folder / videos / "a.mp4")
        work.mkdir(parents=True, exist_ok=True)
        config = {"root": str(folder / videos), "work": str(work), "features": {"boxes": "motion"}}
        (work / "config.yaml").write_text(yaml.safe_dump(config))
        if not (folder / "venv").exists():
            (folder / "venv").symlink_to(sys.prefix)

        python = folder / "venv" / os.path.relpath(sys.executable, sys.prefix)
        command = [python, "-m", "snakemake", "index", "--snakefile", PROJECT / "Snakefile", "--jobs=1", *options]
        command += ["--latency-wait=1", "--configfile", work / "config.yaml", "--config", f"store=store {videos}"]
        result = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False, timeout=120)
        assert not list(tmp_path.rglob("MARKER"))
        assert bool(list(work.glob("plans/*/receipts/index/*.json"))) == (result.returncode == 0)
        return result

    return run


@pytest.mark.integration
@pytest.mark.parametrize(
    ("project", "videos", "options", "logs"),
    [
        pytest.param(SPECIAL_NAME, "10%subset", ["--slurm-array-jobs=all"], "work", id="project"),
        pytest.param("lab", WITH_BACKSLASHES, [], ".snakemake", id="videos"),
        pytest.param(
            *(SPECIAL_NAME, WITH_BACKSLASHES, ["--slurm-pass-command-as-script"], ".snakemake"),
            id="as a script",
            marks=pytest.mark.slow,
        ),
    ],
)
def test_slurm_runs_the_job_and_writes_its_log(index, tmp_path, project, videos, options, logs):
    result = index(project, videos, *SLURM, *options)
    assert result.returncode == 0, result.stderr
    assert len(list((tmp_path / project / logs).rglob("7.log"))) == 1
    assert result.stderr.count("its logs go to .snakemake/slurm_logs/") == (logs == ".snakemake")


@pytest.mark.integration
@pytest.mark.parametrize("options", [GENERIC, pytest.param([], marks=pytest.mark.slow)], ids=["generic", "local"])
def test_other_executors_run_the_job(index, options):
    result = index(WITH_BACKSLASHES, WITH_BACKSLASHES, *options)
    assert result.returncode == 0, result.stderr


@pytest.mark.integration
@pytest.mark.slow
def test_a_project_that_slurm_cannot_log_to_is_rejected_with_a_remedy(index, tmp_path):
    result = index(WITH_BACKSLASHES, "videos", *SLURM)
    assert result.returncode == 1
    assert "; pass --slurm-logdir with another folder" in result.stderr
    assert "--comment rule_" not in (tmp_path / "bin/sbatch.log").read_text()

    result = index(WITH_BACKSLASHES, "videos", *SLURM, "--slurm-logdir", tmp_path / "logs")
    assert result.returncode == 0, result.stderr


def test_the_users_log_folder_is_never_replaced():
    assert choose_log_folder(Path("10%s"), Path("logs")) == Path("10%s")
    with pytest.raises(ConfigError, match="5%j"):
        choose_log_folder(Path("5%j"), Path("logs"))


def test_only_the_precommand_is_expanded_on_the_way_to_sbatch():
    job = f"run {shlex.quote(WITH_BACKSLASHES.replace('touch', 'echo'))}"
    precommand = r"echo $HERE \$NODE"
    wrapped = escape_for_wrap(f"{precommand} && {job}", precommand).replace('"', '\\"')
    received = subprocess.check_output(f'HERE=login; printf %s "{wrapped}"', shell=True, text=True)
    assert received == f"echo login $NODE && {job}"


def test_a_variable_in_a_prefix_option_is_expanded_but_not_one_in_a_name(monkeypatch):
    monkeypatch.setenv("SCRATCH", "/scratch/ann")
    wrapped = escape_for_wrap("run --shadow-prefix '$SCRATCH/a' --configfiles '$SCRATCH/b'", "")
    received = subprocess.check_output(f'printf %s "{wrapped}"', shell=True, text=True)
    assert received == "run --shadow-prefix '/scratch/ann/a' --configfiles '$SCRATCH/b'"
