"""Runs with `cluster-generic`, and the guide's commands for it, against mocks of the schedulers."""

import re
import subprocess
from types import SimpleNamespace

import pytest
from snakemake.settings.types import ResourceSettings, StorageSettings

from features.cluster.options import SubmissionOptions
from features.errors import ConfigError
from features.pipeline.snakemake import drafting
from tests.support.schedulers import documented_options, write_program
from tests.support.workflow import snakemake


@pytest.fixture(autouse=True)
def programs(tmp_path_factory, monkeypatch):
    """A folder for mock programs, first on PATH, on a machine without SLURM."""
    folder = tmp_path_factory.mktemp("bin")
    monkeypatch.setenv("PATH", str(folder), prepend=":")
    for name in ("sinfo", "squeue", "scontrol", "qdel"):  # with `sinfo` alone, the SLURM plugin fails on import
        write_program(folder / name, "exit 1")
    return folder


def documented_command(scheduler, kind):
    options = documented_options(scheduler)
    return options[options.index(f"--cluster-generic-{kind}-cmd") + 1]


@pytest.mark.parametrize("gpus", [0, 1])
@pytest.mark.parametrize(
    ("scheduler", "size", "card"),
    [
        ("Grid Engine", "-pe smp 3 -l h_rt=0:90:0,mem_free=2000M", "-l gpu=1"),
        ("PBS", "ncpus=3:mem=6000mb.* walltime=5400 ", ":ngpus=1"),
        ("LSF", "-n 3 -W 90 -M 6000MB .*mem=6000MB/host", "-gpu num=1"),
    ],
)
def test_a_submit_command_converts_the_units_and_prints_the_id(scheduler, size, card, gpus, programs):
    write_program(programs / "qsub", 'echo "$*" >&2; echo 71')
    write_program(programs / "bsub", 'echo "$*" >&2; echo "Job <71> is submitted to queue <gpu2>."')
    resources = SimpleNamespace(runtime=90, mem_mb=6000, gpu=gpus)
    command = documented_command(scheduler, "submit").format(threads=3, resources=resources)

    done = subprocess.run(["sh", "-c", f"{command} /dev/null"], capture_output=True, text=True, check=True)
    assert done.stdout == "71\n"
    assert re.search(size, done.stderr)
    assert (card in done.stderr) == bool(gpus)


@pytest.mark.parametrize(
    ("scheduler", "answer", "state"),
    [
        ("Grid Engine", "job_number: 71", "running"),
        ("Grid Engine", "error: commlib error: got select error (Connection refused)", "running"),
        ("Grid Engine", "error reason 1: cannot open the output file", "failed"),
        ("Grid Engine", "Following jobs do not exist: 71", "success"),
        ("PBS", "qstat: cannot connect to server", "running"),
        ("PBS", "qstat: 71.head Job has finished, use -x or -H", "success"),
        ("PBS", "qstat: Unknown Job Id 71.head", "success"),
        ("LSF", "PEND", "running"),
        ("LSF", "EXIT", "failed"),
        ("LSF", "DONE", "success"),
        ("LSF", "Job <71> is not found", "success"),
    ],
)
def test_a_status_command_ends_the_wait_only_for_a_job_that_is_over(scheduler, answer, state, programs):
    for name in ("qstat", "bjobs"):
        write_program(programs / name, f"echo '{answer}' >&2; exit 1")
    command = documented_command(scheduler, "status")
    assert subprocess.check_output(["sh", "-c", f"{command} '71'"], text=True) == f"{state}\n"


def draft(lab, device, limits, provider=None):
    """Return the plan for `--cores 64 --jobs 100`. Snakemake's global resources are kept in `limits`."""
    run = SimpleNamespace(
        modifier=SimpleNamespace(skip_configfile=True),
        resource_settings=ResourceSettings(cores=64, nodes=100),
        storage_settings=StorageSettings(default_storage_provider=provider),
        global_resources=limits,
        register_resource=limits.__setitem__,
    )
    config = lab.config(device=device).model_dump(mode="json", exclude_defaults=True)
    return drafting.draft_for_snakemake(config, "my.yaml", run, None, []).draft.plan


@pytest.mark.parametrize(
    ("executor", "stated", "expected"),
    [("local", {}, {"gpu": 1}), ("cluster-generic", {}, {}), ("cluster-generic", {"gpu": 3}, {"gpu": 3})],
)
def test_only_a_local_run_limits_its_gpu_jobs_by_itself(executor, stated, expected, lab, monkeypatch):
    monkeypatch.setattr(drafting, "read_submission_options", lambda: SubmissionOptions(executor))
    limits = dict(stated)
    draft(lab, "cuda:0", limits)
    assert limits == expected


@pytest.mark.parametrize(("executor", "expected"), [("local", ("auto", False)), ("lsf", ("cpu", True))])
def test_only_a_local_plan_leaves_the_device_to_its_jobs(executor, expected, lab, monkeypatch):
    monkeypatch.setattr(drafting, "read_submission_options", lambda: SubmissionOptions(executor))
    plan = draft(lab, "auto", {})
    assert (plan.config.device, plan.on_cluster) == expected


def test_a_default_storage_provider_is_rejected(lab):
    with pytest.raises(ConfigError, match=r"shared file system.*\(fs\); remove default-storage-provider"):
        draft(lab, "cpu", {}, provider="fs")


RECORD_DEVICE = """
import os

def embed(clips, device):
    with open("seen", "w") as file:
        print(device, repr(os.environ["CUDA_VISIBLE_DEVICES"]), file=file)
    return clips.mean((1, 2, 3))
"""


@pytest.mark.integration
@pytest.mark.slow
def test_a_users_function_in_a_cpu_job_sees_no_card(lab, programs):
    write_program(programs / "qsub", 'for script; do :; done; CUDA_VISIBLE_DEVICES=0,1 sh "$script" >&2; echo 71')
    write_program(programs / "qstat", "echo Unknown Job Id")
    (lab.folder / "idea.py").write_text(RECORD_DEVICE)
    asked = {"features": {"clips": {"backend": "idea.py:embed", "length": 4}}, "models": [], "device": "auto"}

    result = snakemake(lab, "clips", *documented_options("PBS"), "--seconds-between-status-checks=1", asked=asked)
    assert result.returncode == 0, result.stderr
    assert (lab.folder / "seen").read_text() == "cpu ''\n"
