"""Finding out why Snakemake's jobs were killed. It tells no hook, so a filter reads its log records."""

import logging
import re
import signal
import sys
from functools import partial
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

from features.cluster._site.sbatch import submission_error
from features.pipeline._processes.killed_jobs import describe_exit
from features.pipeline.job_logging import _append_error, logged_errors

_SHELL_SIGNALS = 128  # a shell exits with this plus the signal that ended its command
_SLURM_ERROR = re.compile(r"(?:slurmstepd\S*|srun|\]):? (?:error|fatal): [* ]*(.*?)[* ]*$", re.MULTILINE)
# An error of Python or the shell, with which Snakemake did not start on the node.
_STARTUP_ERROR = re.compile(r"^\w+Error: .+|^.*: (?:(?:command )?not found|No module named .+)$", re.MULTILINE)
_QUOTED_ERRORS = 3  # the very last ones often only repeat the exit status
# The setting that helps -> what the scheduler says if a job has exceeded it.
_EXCEEDED = {
    "runtime=MINUTES": re.compile(r"\bTIMEOUT\b|DUE TO TIME LIMIT"),
    "mem_mb=N": re.compile(r"out.of.memory|oom.kill|exceeded (\w+ )?memory limit", re.IGNORECASE),
}
_KILLED = "its job was killed or did not start"


def record_killed_jobs(folder: Path) -> None:
    """Add the reason to the log of each killed job of the plan in `folder`, and to Snakemake's own message."""
    logging.getLogger("snakemake.logging").addFilter(partial(_explain, folder / "logs"))


def _explain(folder: Path, record: logging.LogRecord) -> bool:
    facts = vars(record)
    logs = [Path(str(each)) for each in facts.get("log", ())] if facts.get("event") == "job_error" else []
    if logs and logs[0].is_relative_to(folder):
        is_remote = "external_jobid" in facts["aux"]
        if reason := _remote_reason(facts, *logs) if is_remote else _local_reason(logs[0].parent.name):
            _append_error(logs[0], reason)
            facts["rule_msg"] = reason
    return True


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
    message = facts["rule_msg"] or ""
    if rejection := submission_error(message):
        return f"SLURM rejected its job ({rejection}); adapt the profile, as in docs/guides/slurm.md"
    output = "".join(each.read_text("utf-8", "replace") for each in scheduler_logs if each.is_file())
    state = message.partition("For further")[0].strip(". ")
    errors = list(dict.fromkeys(_SLURM_ERROR.findall(output)))
    exceeded = [setting for setting, sign in _EXCEEDED.items() if any(map(sign.search, [state, *errors]))]
    logged = logged_errors(log)
    if logged and (not exceeded or _KILLED in logged[-1]):
        return ""
    causes = [error for error in errors if any(sign.search(error) for sign in _EXCEEDED.values())] or errors
    quoted = "; ".join(filter(None, [state, *_STARTUP_ERROR.findall(output)[-1:], *causes[-_QUOTED_ERRORS:]]))
    if exceeded:
        advice = f"to give it more, pass --set-resources {facts['rule_name']}:{exceeded[0]}"
    else:
        advice = f"see {scheduler_logs[-1]}" if output else "see the scheduler's record of the job"
    return f"{_KILLED} ({quoted or 'no reason given'}); {advice}"
