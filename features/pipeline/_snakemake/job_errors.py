"""Finding out why Snakemake's jobs were killed. It tells no hook, so a filter reads its log records."""

import logging
import re
import signal
import sys
from functools import partial
from pathlib import Path
from subprocess import CalledProcessError
from typing import Any

from features.pipeline._processes.killed_jobs import describe_exit
from features.pipeline.job_logging import _append_error, logged_errors

_SHELL_SIGNALS = 128  # a shell exits with this plus the signal that ended its command
_SLURM_ERROR = re.compile(r"(?:slurmstepd\S*|srun|\]):? error: [* ]*(.*?)[* ]*$", re.MULTILINE)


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
    """Quote the scheduler on a job that logged no error. It kills the node's Snakemake too, which sees no signal."""
    if logged_errors(log):
        return ""
    output = "".join(each.read_text("utf-8", "replace") for each in scheduler_logs if each.is_file())
    state = (facts["rule_msg"] or "").partition("For further")[0].strip(". ")
    quoted = "; ".join(filter(None, [state, *_SLURM_ERROR.findall(output)[:2]]))
    advice = f"if it lacked memory or time, pass --set-resources {facts['rule_name']}:mem_mb=N or :runtime=MINUTES"
    return f"its job was killed or did not start ({quoted or 'no reason given'}); {advice}"
