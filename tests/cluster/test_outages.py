"""An outage uses no retry, duplicates no job and moves none. tests/slurm/test_slurm.py has one on real SLURM."""

from subprocess import CompletedProcess
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from snakemake.settings.types import ResourceSettings

from features.cluster import slurm_executor
from features.cluster.site import fallback, sbatch
from features.cluster.site.sbatch import Sbatch, Verdict
from features.cluster.slurm_executor import REFUSAL_TIMEOUT, Executor, PatientExecutor, plugin
from features.cluster.slurm_jobs import SlurmStatus

LISTED = [
    "Unexpected message received",
    "Unexpected missing socket error",
    "Message send failure",
    "Message receive failure",
    "Communication shutdown failure",
    "Communication connection failure",
    *(f"Unable to contact slurm controller ({step} failure)" for step in ("connect", "send", "receive", "shutdown")),
    "Socket timed out on send/recv operation",
    "Zero Bytes were transmitted or received",
    "Connection rejected by handler",
    "Connection forced closed by quiesce timeout",
    "Process is shutting down and closing all communications",
    "Rate limit exceeded, please retry momentarily",
    "Slurm backup controller in standby mode",
    "Controller is in standby mode, try a different controller",
    "MaxJobCount limit reached",
]
MUNGE = "Protocol authentication error"
UNLISTED = [MUNGE, "There is a problem talking to the database: Connection refused.", "An error of a later release", ""]
INVALID = "Invalid account or account/partition combination specified"


class Resources(SimpleNamespace):
    def get(self, name, default=None):
        return vars(self).get(name, default)


class Slurm:
    """Each call of `sbatch` fails with the next of `errors`. If the reply `is_lost`, the job is queued all the same."""

    def __init__(self):
        self.errors = []
        self.is_lost = False
        self.is_down = False
        self.now = 0
        self.queue = {}
        self.failures = []

    def list_own_jobs(self, cluster):
        return None if self.is_down else self.queue

    def test(self, options):
        return CompletedProcess([], 1, "", self.errors.pop(0)) if self.errors else CompletedProcess([], 0, "", "")

    def submit(self, executor, job):
        number = str(len(self.queue) + 1)
        if self.is_lost or not self.errors:
            self.queue[number] = ["run", f"rule_{job.name}"]
        if self.errors:
            message = f"SLURM sbatch failed. The error message was '{self.errors.pop(0)}'.\n sbatch -D 'timed out'"
            executor.report_job_error(plugin.SubmittedJobInfo(job), message)
        else:
            executor.report_job_submission(plugin.SubmittedJobInfo(job, number))


@pytest.fixture
def slurm(monkeypatch):
    slurm = Slurm()
    monkeypatch.setattr(sbatch, "which", str)
    monkeypatch.setattr(sbatch, "_run", slurm.test)
    monkeypatch.setattr(sbatch, "list_own_jobs", slurm.list_own_jobs)
    monkeypatch.setattr(slurm_executor, "list_own_jobs", slurm.list_own_jobs)
    monkeypatch.setattr(slurm_executor, "user_has_jobs_besides", lambda job: False)
    monkeypatch.setattr(slurm_executor, "monotonic", lambda: slurm.now)
    return slurm


@pytest.fixture
def executor(slurm, monkeypatch, tmp_path):
    """An executor without threads, whose jobs would leave the partition `lab` after a rejection."""
    monkeypatch.setattr(slurm_executor, "plugin", SimpleNamespace(**vars(plugin)))  # the executor patches it
    monkeypatch.setattr(Executor, "__init__", lambda *_: None)
    monkeypatch.setattr(Executor, "run_job", lambda self, job: slurm.submit(self, job))
    monkeypatch.setattr(Executor, "report_job_submission", lambda self, info: self.active_jobs.append(info))
    monkeypatch.setattr(Executor, "report_job_error", lambda *_, msg, **__: slurm.failures.append(msg))
    monkeypatch.setattr(fallback, "MAY_LEAVE", {("lab", None, None)})
    monkeypatch.setattr(fallback, "REJECTING", set())
    monkeypatch.setattr(fallback, "list_partitions", list)

    workflow = Mock(resource_settings=ResourceSettings(), executor_settings=Mock(partition_config=None))
    executor = PatientExecutor(workflow, None)
    vars(executor).update(logger=Mock(), active_jobs=[], run_uuid="run", slurm_logdir=tmp_path)
    return executor


def submit(executor, name="work", partition="lab"):
    job = Mock(resources=Resources(slurm_partition=partition), wildcards=[], attempt=1)
    job.name = name
    executor.run_job(job)
    return job


def finish_first_job(executor):
    submit(executor, "first")
    executor.active_jobs.clear()


def poll(executor):
    for _ in range(4):
        executor._resubmit_deferred_jobs()


def assert_runs_once(job, executor, slurm):
    numbers = [number for number, names in slurm.queue.items() if "rule_work" in names]
    (watched,) = executor.active_jobs
    assert numbers == [watched.external_jobid]
    assert (slurm.failures, job.resources.slurm_partition) == ([], "lab")


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize("error", LISTED)
def test_a_listed_error_is_waited_out_even_if_squeue_answers(error, is_lost, executor, slurm):
    slurm.errors = [error] * 4
    slurm.is_lost = is_lost
    assert Sbatch().test({}).verdict is Verdict.UNDECIDED
    job = submit(executor)
    poll(executor)
    assert_runs_once(job, executor, slurm)


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize("is_down", [False, True], ids=["over before squeue", "lasting"])
@pytest.mark.parametrize("error", UNLISTED)
def test_an_outage_with_an_unlisted_error_is_waited_out(error, is_down, is_lost, executor, slurm):
    finish_first_job(executor)
    slurm.errors = [error]
    slurm.is_lost = is_lost
    slurm.is_down = is_down
    job = submit(executor)
    poll(executor)

    slurm.is_down = False
    poll(executor)
    assert_runs_once(job, executor, slurm)
    assert executor.logger.warning.call_count == is_down


@pytest.mark.parametrize(
    ("errors", "is_down", "verdict"),
    [
        ([MUNGE], True, Verdict.UNDECIDED),
        ([MUNGE], False, Verdict.ACCEPTED),
        (["a rule of the site"] * 2, False, Verdict.REJECTED),
        ([INVALID], True, Verdict.REJECTED),
    ],
)
def test_planning_has_the_same_rule_for_unlisted_errors(errors, is_down, verdict, slurm):
    slurm.errors = [*errors]
    slurm.is_down = is_down
    assert Sbatch().test({}).verdict is verdict


@pytest.mark.parametrize(("error", "is_down"), [(INVALID, False), (INVALID, True), ("a rule of the site", False)])
def test_a_rejection_fails_the_job_at_once(error, is_down, executor, slurm):
    finish_first_job(executor)
    slurm.errors = [error] * 2
    slurm.is_down = is_down
    submit(executor, partition="main")
    (failure,) = slurm.failures
    assert error in failure and "slurm_account" in failure


def test_an_unlisted_error_before_any_accepted_job_fails_it_at_once(executor, slurm):
    slurm.errors = [MUNGE]
    slurm.is_down = True
    submit(executor)
    assert slurm.failures == [f"SLURM rejected its job ({MUNGE}); check the cluster with sinfo. "]


@pytest.mark.parametrize("error", [MUNGE, LISTED[0], "AssocMaxSubmitJobLimit"])
def test_an_endless_outage_fails_the_job_after_the_long_timeout(error, executor, slurm):
    finish_first_job(executor)
    slurm.errors = [error]
    slurm.is_down = True
    submit(executor)
    for slurm.now in (0, REFUSAL_TIMEOUT - 1, REFUSAL_TIMEOUT):
        assert not slurm.failures
        poll(executor)
    (failure,) = slurm.failures
    assert "check the cluster with sinfo" in failure


@pytest.mark.parametrize(
    ("line", "failures"),
    [
        (f"Unable to confirm allocation for job 7: {MUNGE}", [0, 1]),
        (f"Unable to create step for job 7: {LISTED[0]}", [0, 1]),
        ("Unable to create step for job 7: More processors requested than permitted", [1, 2]),
        ("node1: task 0: Exited with exit code 1", [1, 2]),
    ],
)
def test_a_job_that_started_in_an_outage_is_resubmitted_once(line, failures, executor, slurm, tmp_path):
    log = tmp_path / "7.log"
    log.write_text(f"Select jobs to execute...\nsrun: error: {line}\n")
    ended = plugin.SubmittedJobInfo(submit(executor), "7", {"slurm_logfile": log})
    for count in failures:
        executor._handle_finished_job(ended, SlurmStatus("FAILED"))
        assert len(slurm.failures) == count
