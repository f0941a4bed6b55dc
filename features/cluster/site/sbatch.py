"""The options of `sbatch`, and asking it whether a site would accept a job."""

import re
import shlex
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from shutil import which
from types import SimpleNamespace
from typing import Any

from features.cluster.queue import find_submitted_job, list_own_jobs, output_lines
from features.cluster.site.reasons import concerns_job
from features.utils.text.formatting import printable

TIMEOUT_SECONDS = 20
_JOB_NAME = "features-test"
# The errors that may pass, as SLURM's src/common/slurm_errno.c words them. Failures of MUNGE and of the database are
# left to the rule for unlisted errors, because a wrong setup gives the same ones.
TEMPORARY = (
    # Too many jobs, or a partition that is closed for maintenance.
    r"\w*SubmitJob\w*|MaxJobCount limit reached|job queue full|Required partition not available"
    # A controller that is busy or restarting.
    r"|temporarily (?:un\w+|disabled, retrying)|Rate limit exceeded|standby mode|Process is shutting down"
    # A broken connection.
    r"|Unable to contact slurm controller|(?:Communication|Message) \w+ failure|timed out|Zero Bytes"
    r"|Unexpected (?:message received|missing socket)|delayed socket error"
    r"|Connection (?:rejected|forced closed|reset by peer)"
)
# A test also fails if the job could not start now, whereas a real job would be queued.
_UNDECIDED = re.compile(rf"{TEMPORARY}|nodes are busy|Requ\w+ (node|partition).* not avail")
_NO_NODE = "Requested node configuration is not available"
# SLURM's programs without a cluster, or a site's wrapper that lacks the option.
_CANNOT_ASK = re.compile(r"configuration (source|file)|(option|argument).*test-only")


class Verdict(Enum):
    """What an answer of `sbatch` says about a job."""

    ACCEPTED = auto()
    REJECTED = auto()
    NO_NODE = auto()  # no node fits, or all that fit are drained or down; a real job would wait for those
    UNDECIDED = auto()
    NOT_ASKED = auto()


@dataclass(frozen=True)
class Answer:
    """A verdict, with SLURM's `message` unless it was accepted, or else the `partition` if SLURM names it."""

    verdict: Verdict
    message: str = ""
    partition: str = ""


NOT_ASKED = Answer(Verdict.NOT_ASKED)
_TOO_SLOW = Answer(Verdict.UNDECIDED, "sbatch did not answer in time")


@dataclass
class Sbatch:
    """Asks about the jobs of one run, and remembers the answers.

    qos, reservation  the plugin's settings for all jobs
    may_submit        False in a dry run
    """

    qos: str | None = None
    reservation: str | None = None
    may_submit: bool = False
    _answers: dict[str, Answer] = field(default_factory=dict)

    def test(self, resources: Mapping[str, Any]) -> Answer:
        """Ask about a job with these Snakemake resources. Nothing is submitted."""
        if not which("sbatch"):
            return NOT_ASKED
        options = f"--test-only {self._options(resources)}"
        if options not in self._answers:
            is_slow = _TOO_SLOW in self._answers.values()
            self._answers[options] = _TOO_SLOW if is_slow else _test(options, named_cluster(resources))
        return self._answers[options]

    def submit_and_cancel(self, resources: Mapping[str, Any]) -> Answer:
        """Ask with an empty job that may not start yet. Unlike a test, it is accepted while its nodes are drained."""
        if not self.may_submit:
            return NOT_ASKED
        options = f"--begin=now+600 {self._options(resources)}"
        if options not in self._answers:
            self._answers[options], job = _submit(options)
            if job:
                _cancel_test_job(job)
        return self._answers[options]

    def _options(self, resources: Mapping[str, Any]) -> str:
        """Let the plugin write the options, so that a site sees the same ones as for a real job."""
        from snakemake_executor_plugin_slurm.submit_string import get_submit_command  # type: ignore[import-untyped]

        threads = resources.get("_cores", 1)
        job = SimpleNamespace(resources=SimpleNamespace(**resources, get=resources.get), threads=threads)
        partition = resources.get("slurm_partition")
        parameters = {
            "run_uuid": _JOB_NAME,
            "comment_str": _JOB_NAME,
            "slurm_logfile": "/dev/null",
            "account": account_option(resources),
            "partition": f"-p {shlex.quote(str(partition))}" if partition else "",
            "workdir": None,
        }
        settings = SimpleNamespace(qos=self.qos, reservation=self.reservation, requeue=False, no_requeue=False)
        command: str = get_submit_command(job, parameters, settings)
        return command.removeprefix("sbatch ") + gpu_options(resources)


def _test(options: str, cluster: str) -> Answer:
    """Run a test. An unlisted error is a rejection only if it occurs twice, and `squeue` answers after each."""
    for _ in range(2):
        answer = _read_answer(_run(options))
        if answer.verdict is not Verdict.REJECTED or concerns_job(answer.message):
            return answer
        if list_own_jobs(cluster) is None:
            return Answer(Verdict.UNDECIDED, answer.message)
    return answer


def _submit(options: str) -> tuple[Answer, str]:
    """Submit an empty job. Returns the answer, and `ID` or `ID;cluster` if it was accepted."""
    done = _run(options)
    job = find_submitted_job(done.stdout) if done and not done.returncode else ""
    return _read_answer(done), job


def _cancel_test_job(job: str) -> None:
    """Cancel an empty job. Its name protects the user's other jobs from a misread ID."""
    number, _, cluster = job.partition(";")
    output_lines("scancel", f"--name={_JOB_NAME}", *([f"--clusters={cluster}"] if cluster else []), number)


def _run(options: str) -> subprocess.CompletedProcess[str] | None:
    """Run `sbatch` through a shell, as the plugin does, which expands `slurm_extra`. None if it takes too long."""
    command = ["/bin/sh", "-c", f"exec sbatch {options} --wrap=true < /dev/null"]
    try:
        return subprocess.run(command, capture_output=True, errors="replace", timeout=TIMEOUT_SECONDS, check=False)
    except subprocess.TimeoutExpired:
        return None


def _read_answer(done: subprocess.CompletedProcess[str] | None) -> Answer:
    if done is None:
        return _TOO_SLOW
    if not done.returncode:
        chosen = re.search(r"to start at .* in partition (\S+)", done.stderr + done.stdout)
        return Answer(Verdict.ACCEPTED, partition=chosen[1] if chosen else "")
    message = as_one_line(done.stderr or done.stdout) or f"sbatch exited with status {done.returncode}"
    if _CANNOT_ASK.search(message):
        return NOT_ASKED
    if _NO_NODE in message:
        return Answer(Verdict.NO_NODE, message)
    return Answer(Verdict.UNDECIDED if _UNDECIDED.search(message) else Verdict.REJECTED, message)


def as_one_line(errors: str) -> str:
    """Join the lines of an error of `sbatch`, without their prefixes and a site's decoration."""
    lines = (re.sub(r"^sbatch: (error: )?", "", line).strip() for line in errors.splitlines())
    return printable("; ".join(line for line in lines if re.search(r"\w", line)))


def submission_error(message: str) -> str:
    """Return the error of `sbatch` in the plugin's message on a rejected job; "" for any other message."""
    found = re.search(r"sbatch failed\. The error message was '(.*?)'\.\n", message, re.DOTALL)
    if not found:
        return ""
    return as_one_line(found[1]) or "sbatch failed without a message"


def named_cluster(resources: Mapping[str, Any]) -> str:
    """Return the cluster that a job is sent to; "" for the local one."""
    names = (resources.get(name) for name in ("cluster", "clusters", "slurm_cluster"))
    return next((str(name) for name in names if name), "")


def account_option(resources: Mapping[str, Any]) -> str:
    """Return the option for the user's account, unchecked: a site may complete its name. Of several, take the first."""
    accounts = str(resources.get("slurm_account") or "").replace(",", " ").split()
    return f" -A {shlex.quote(accounts[0])}" if accounts else ""


def gpu_options(resources: Mapping[str, Any]) -> str:
    """Return the options for GPUs and other generic resources. `gpu_model` does not apply to a job with `gpu: 0`."""
    model = resources.get("gpu_model")
    count = resources.get("gpu", 1 if model else 0)
    options = [f"--gres={resources.get('gres')}"] if resources.get("gres") else []
    if count:
        options.append(f"--gpus={model}:{count}" if model else f"--gpus={count}")
    return f" {shlex.join(options)}"


def requests_gpu(resources: Mapping[str, Any]) -> bool:
    """Return whether a job requests a GPU in any way."""
    options = f"{gpu_options(resources)} {resources.get('slurm_extra') or ''}"
    return bool(re.search(r"--gpus|--gres[= ]\S*gpu| -G", options))
