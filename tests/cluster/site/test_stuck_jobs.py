"""Only a job that can never start is given up. tests/slurm/test_slurm.py has such jobs on the real scheduler."""

from types import SimpleNamespace

import pytest

from features.cluster.site import stuck_jobs
from features.cluster.site.reasons import INTO_PROFILE, describe_rejection, describe_wait
from features.cluster.site.stuck_jobs import CONFIRM_SECONDS, StuckJobs
from features.cluster.slurm_jobs import query_statuses
from tests.support.schedulers import write_program

FORBIDDEN = "Job's account not permitted to use this partition (chem allows chem,bio not lab)"
TOO_LONG = "QOSMaxWallDurationPerJobLimit"


@pytest.fixture
def watch(tmp_path, monkeypatch):
    """Return a function that lets time pass, and then returns a job's reason if that job is given up."""
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr(stuck_jobs, "time", clock)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.chdir(tmp_path)
    for name, script in {"squeue": "cat queue", "sacct": "echo sacct >> calls; cat accounting"}.items():
        write_program(tmp_path / name, script)
    jobs = StuckJobs()

    def check(seconds, reason, partitions="main", qos="normal", job="7"):
        clock.now += seconds
        (tmp_path / "queue").write_text(f"{job}|PENDING|{reason}|{partitions}|{qos}")
        status = query_statuses([job])[job]
        return status.reason if jobs.is_stuck(job, status) else ""

    return check


@pytest.mark.parametrize(
    ("reason", "setting"),
    [
        (TOO_LONG, "resources: {runtime: MINUTES}"),
        ("AssocMaxCpuMinutesPerJobLimit", "runtime"),
        ("PartitionTimeLimit", "runtime"),
        ("QOSMaxMemoryPerNode", "{train_model: {mem_mb: N}}"),
        ("MaxMemPerLimit", "mem_mb"),
        ("AssocMaxCpuPerJobLimit", f"set-threads: {{train_model: N}} {INTO_PROFILE}, and the same for score_model"),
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


def test_each_job_waits_for_itself_unless_its_reason_has_ended_another(watch):
    assert watch(0, TOO_LONG) == watch(CONFIRM_SECONDS, FORBIDDEN, job="8") == ""
    assert watch(0, TOO_LONG) == watch(0, TOO_LONG, job="9") == TOO_LONG
    assert watch(CONFIRM_SECONDS - 1, FORBIDDEN, job="8") == ""
    assert watch(1, FORBIDDEN, job="8") == FORBIDDEN
    assert watch(0, TOO_LONG, job="10") == TOO_LONG


def test_no_account_is_invalid_without_accounting(watch, tmp_path):
    (tmp_path / "accounting").write_text("Slurm accounting storage is disabled")
    assert [watch(seconds, "InvalidAccount") for seconds in (0, 1e6, 30)] == ["", "", ""]
    assert (tmp_path / "calls").read_text() == "sacct\n"


@pytest.mark.parametrize("lists", [{"partitions": "short,long"}, {"qos": "short,long"}])
def test_a_job_with_several_partitions_or_qos_is_awaited_even_if_its_reason_has_ended_another(watch, lists):
    assert [watch(0, TOO_LONG), watch(CONFIRM_SECONDS, TOO_LONG)] == ["", TOO_LONG]
    assert watch(0, TOO_LONG, **lists) == watch(1e6, TOO_LONG, **lists) == ""

    message = describe_wait(TOO_LONG, "train_model", has_alternatives=True)
    assert "keeps waiting" in message and "{runtime: MINUTES}" in message
