"""Only a job that can never start is given up. tests/slurm/test_slurm.py has such jobs on the real scheduler."""

from types import SimpleNamespace

import pytest
from snakemake.iocontainers import ResourceList

from features.cluster._site import stuck_jobs
from features.cluster._site.reasons import describe_rejection
from features.cluster._site.sbatch import Sbatch
from features.cluster._site.stuck_jobs import CONFIRM_SECONDS, RETEST_SECONDS, StuckJobs

FORBIDDEN = "Job's account not permitted to use this partition (chem allows chem,bio not lab)"
TOO_LONG = "QOSMaxWallDurationPerJobLimit"
# Partition `N` gives its test job the ID N.
SBATCH = """
for word; do [ "$previous" = -p ] && partition=$word; previous=$word; done
echo "$*" >> submitted
grep -q "^$partition|" queue && echo "$partition" || { echo 'do not name this partition' >&2; exit 1; }
"""


@pytest.fixture
def watch(tmp_path, monkeypatch):
    """Return a function that lets time pass, and then checks job 7. Partitions 1 and 2 have the reasons `alone`."""
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now, sleep=lambda seconds: None)
    monkeypatch.setattr(stuck_jobs, "time", clock)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.chdir(tmp_path)
    programs = {"squeue": "cat queue", "sbatch": SBATCH, "scancel": "echo $2 >> cancelled", "sacct": "cat accounting"}
    for name, script in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "cancelled").touch()
    jobs = StuckJobs(Sbatch())
    job = SimpleNamespace(name="train_model", resources=ResourceList(fromdict={"runtime": 240, "_cores": 8}))

    def check(seconds, reason, alone=()):
        clock.now += seconds
        tests = [f"{number}|{number}|{each}" for number, each in enumerate(alone, start=1) if each]
        (tmp_path / "queue").write_text("\n".join([f"7|{'1,2' if alone else 'main'}|{reason}", *tests]))
        return jobs.why_stuck("7", job, reason, "")

    return check


@pytest.mark.parametrize(
    ("reason", "setting"),
    [
        (TOO_LONG, "resources: {runtime: MINUTES}"),
        ("AssocMaxCpuMinutesPerJobLimit", "runtime"),
        ("PartitionTimeLimit", "runtime"),
        ("QOSMaxMemoryPerNode", "{train_model: {mem_mb: N}}"),
        ("MaxMemPerLimit", "mem_mb"),
        ("AssocMaxCpuPerJobLimit", "set-threads: {train_model: N} to the profile, and the same for score_model"),
        ("PartitionConfig", "set-threads"),
        ("QOSMaxGRESPerJob", "qos"),
        ("QOSMinCpuNotSatisfied", "change qos"),
        (FORBIDDEN, "slurm_partition and slurm_account"),
        ("InvalidAccount", "slurm_partition and slurm_account"),
        ("QOSNotAllowed", "slurm_partition and qos"),
        ("BadConstraints", "constraint"),
    ],
)
def test_a_permanent_reason_counts_once_it_has_lasted(watch, reason, setting):
    assert [watch(0, reason), watch(CONFIRM_SECONDS, reason)] == ["", reason]
    assert setting in describe_rejection(reason, "train_model", {})


def test_a_job_that_no_node_fits_is_told_to_check_its_partition():
    advice = describe_rejection("Requested node configuration is not available", "flow_batch", {})
    assert "no node of its partition has the GPU" in advice and "check slurm_partition" in advice


@pytest.mark.parametrize(
    "reason",
    [
        *("None", "Priority", "Resources", "PartitionDown", "PartitionInactive", "PartitionNodeLimit", "JobHeldAdmin"),
        *("QOSMaxCpuPerUserLimit", "QOSMaxGRESPerUser", "QOSMaxJobsPerUserLimit", "QOSMaxNodePerUserLimit"),
        *("AssocMaxJobsLimit", "MaxGRESPerAccount", "AssocGrpCPUMinutesLimit", "QOSGrpWallLimit", "Constraints"),
        "ReqNodeNotAvail, Reserved for maintenance",
        "AReasonOfALaterRelease",
    ],
)
def test_any_other_reason_is_awaited(watch, reason):
    assert watch(0, reason) == watch(1e6, reason) == ""


def test_a_reason_that_passes_starts_the_wait_anew(watch):
    assert watch(0, "InvalidQOS") == watch(10, "Priority") == watch(1e6, "InvalidQOS") == ""


def test_no_account_is_invalid_without_accounting(watch, tmp_path):
    (tmp_path / "accounting").write_text("Slurm accounting storage is disabled")
    assert watch(0, "InvalidAccount") == watch(1e6, "InvalidAccount") == ""


@pytest.mark.parametrize(
    ("alone", "is_stuck"),
    [
        ((TOO_LONG, FORBIDDEN), True),
        ((TOO_LONG, None), True),
        ((TOO_LONG, "Resources"), False),
        (("PartitionDown", TOO_LONG), False),
        ((None, None), False),
    ],
)
def test_a_job_in_several_partitions_is_stuck_only_if_it_is_in_each(watch, alone, is_stuck, tmp_path):
    answers = [watch(seconds, TOO_LONG, alone) for seconds in (0, CONFIRM_SECONDS, RETEST_SECONDS / 2)]
    assert [f"in partition 1, {TOO_LONG}" in each for each in answers] == [False, is_stuck, is_stuck]
    assert any(answers) == is_stuck
    submitted = (tmp_path / "submitted").read_text().splitlines()
    assert ["-t 240" in call and "--cpus-per-task=8" in call for call in submitted] == [True, True]
    assert len((tmp_path / "cancelled").read_text().split()) == sum(map(bool, alone))
