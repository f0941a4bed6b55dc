"""Finding out why Snakemake's jobs were killed or rejected. It tells no hook, so a filter reads its log records."""

import logging
import re
import signal
import sys
from functools import partial
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

from features.cluster.site.reasons import INTO_PROFILE, REJECTED
from features.cluster.site.sbatch import as_one_line
from features.pipeline.jobs.job_logging import append_error, logged_errors
from features.pipeline.jobs.killed_jobs import describe_exit
from features.pipeline.snakemake.retries import record_failure
from features.pipeline.state.plan import PLAN_VARIABLE

_SHELL_SIGNALS = 128  # a shell exits with this plus the signal that ended its command
_SLURM_ERROR = re.compile(r"(?:slurmstepd\S*|srun|\]):? (?:error|fatal): [* ]*(.*?)[* ]*$", re.MULTILINE)
# An error of Python or the shell, with which Snakemake did not start on the node.
_STARTUP_ERROR = re.compile(r"^\w+Error: .+|^.*: (?:(?:command )?not found|No module named .+)$", re.MULTILINE)
# Without its plan, a job cannot find its own log, so only the scheduler's has this line.
_MISSING_PLAN = re.compile(rf"^features: (.*{PLAN_VARIABLE}.*)", re.MULTILINE)
_QUOTED_ERRORS = 3  # the very last ones often only repeat the exit status
# The setting that helps -> what the scheduler says if a job has exceeded it.
_EXCEEDED = {
    "runtime: MINUTES": re.compile(r"\bTIMEOUT\b|DUE TO TIME LIMIT"),
    "mem_mb: N": re.compile(r"out.of.memory|oom.kill|exceeded (\w+ )?memory limit", re.IGNORECASE),
}
_KILLED = "its job was killed or did not start"
_NOT_SUBMITTED = "its job could not be submitted"
# The messages of `cluster-generic`, and of the SLURM plugin if it could not call `sbatch`.
_SUBMISSION_FAILURE = re.compile(r"Error submitting jobscript|submission failed with exception")


def record_killed_jobs(folder: Path) -> None:
    """Add the reason to the log of each killed or rejected job of the plan in `folder`, and to Snakemake's message."""
    logging.getLogger("snakemake.logging").addFilter(partial(_explain, folder / "logs"))


def _explain(folder: Path, record: logging.LogRecord) -> bool:
    facts = vars(record)
    logs = [Path(str(each)) for each in facts.get("log", ())] if facts.get("event") == "job_error" else []
    if not logs or not logs[0].is_relative_to(folder):
        return True

    log = logs[0]
    if rejection := _rejection(facts):
        # No job has replaced the log, so it has the error of an earlier attempt. That stays the first thing to fix.
        reason = "; on a retry, ".join([*_errors_of_last_run(log)[-1:], rejection])
    elif "external_jobid" in facts["aux"]:
        reason = _remote_reason(facts, *logs)
    else:
        reason = _local_reason(log.parent.name)
    if reason:
        append_error(log, reason)
        facts["rule_msg"] = reason
    errors = [rejection] if rejection else _errors_of_last_run(log)
    record_failure(folder.parent, log.stem, errors, is_rejected=bool(rejection))
    return True


def _rejection(facts: dict[str, Any]) -> str:
    """Return why the scheduler did not take a job; "" if it did."""
    message = _executor_message(facts)
    if _SUBMISSION_FAILURE.search(message):
        return f"{_NOT_SUBMITTED} ({as_one_line(message).rstrip(':')}); check the profile and the submit command"
    return message if message.startswith(REJECTED) else ""


def _executor_message(facts: dict[str, Any]) -> str:
    return str(facts.get("rule_msg") or "").partition("For further")[0].strip(". ")


def _errors_of_last_run(log: Path) -> list[str]:
    """Return the errors of the last attempt that the scheduler took."""
    return [error for error in logged_errors(log) if REJECTED not in error and _NOT_SUBMITTED not in error]


def _local_reason(rule: str) -> str:
    """Describe the signal in the exception that Snakemake is handling; "" if there is none, or after Ctrl-C."""
    error = sys.exception()
    while error and not isinstance(error, CalledProcessError):
        error = error.__context__
    status = error.returncode if isinstance(error, CalledProcessError) else 0
    number = -status if status < 0 else status - _SHELL_SIGNALS
    return describe_exit(-number, rule) if number in signal.valid_signals() - {signal.SIGINT} else ""


def _remote_reason(facts: dict[str, Any], log: Path, *scheduler_logs: Path) -> str:
    """Quote the scheduler, unless the job has logged the cause. It kills the node's Snakemake too, without a word."""
    output = "".join(each.read_text("utf-8", "replace") for each in scheduler_logs if each.is_file())
    if missing := _MISSING_PLAN.search(output):
        return f"its job did not start: {missing[1]}"

    state = _executor_message(facts)
    errors = list(dict.fromkeys(_SLURM_ERROR.findall(output)))
    exceeded = [setting for setting, sign in _EXCEEDED.items() if any(map(sign.search, [state, *errors]))]
    logged = _errors_of_last_run(log)
    if logged and (not exceeded or _KILLED in logged[-1]):
        return ""
    if exceeded:
        # The flag --set-resources would replace the profile's section, with every rule's partition and account.
        advice = f"to give it more, merge set-resources: {{{facts['rule_name']}: {{{exceeded[0]}}}}} {INTO_PROFILE}"
    else:
        advice = f"see {scheduler_logs[-1]}" if output else "see the scheduler's record of the job"
    return f"{_KILLED} ({_quote_scheduler(state, errors, output)}); {advice}"


def _quote_scheduler(state: str, errors: list[str], output: str) -> str:
    """Join a job's state, its last start-up error and the scheduler's errors, preferring those on exceeded limits."""
    causes = [error for error in errors if any(sign.search(error) for sign in _EXCEEDED.values())] or errors
    parts = [state, *_STARTUP_ERROR.findall(output)[-1:], *causes[-_QUOTED_ERRORS:]]
    return "; ".join(filter(None, parts)) or "no reason given"
