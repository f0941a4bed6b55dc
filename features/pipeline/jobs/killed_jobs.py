"""Explaining a job that was killed or rejected, and so could not log why. Whoever sees it end writes to its log."""

import signal
from pathlib import Path

from features.cluster.site.reasons import REJECTED
from features.pipeline.jobs.job_logging import logged_errors
from features.pipeline.jobs.out_of_memory import memory_setting_advice
from features.pipeline.state.plan import Plan
from features.store.layout import kind_of
from features.utils.process.system import memory_advice
from features.utils.text.formatting import printable
from features.utils.text.layout import and_more

# How such a reason starts. A job logs the last one itself, for SIGTERM.
_REASONS = (REJECTED, "its process ", "its job ", "terminated")


def describe_exit(status: int, rule: str) -> str:
    """Say why a job's process ended, and what to try. A negative `status` is a signal."""
    if status >= 0:
        return f"its process ended with status {status} before it had a result"
    name = next((each.name for each in signal.Signals if each == -status), f"signal {-status}")
    if rule in ("train", "score"):  # a model's failure is listed by its label
        name += f" in the {rule} job"
    if -status in (signal.SIGKILL, signal.SIGTERM):
        advice = f"{memory_setting_advice(kind_of(rule))}, or {memory_advice()}"
        return f"its process was killed by {name}, for example for lack of memory; {advice}"
    advice = "run again with PYTHONFAULTHANDLER=1 to log where"
    return f"its process crashed ({signal.strsignal(-status)}) with {name}; {advice}"


def describe_killed_jobs(plan: Plan) -> str:
    """Name the rule, the videos or model, the reason and the log of the first killed or rejected job, if any."""
    logs = sorted(plan.folder.glob("logs/*/*.log"))
    unfinished = (log for log in logs if not plan.receipt(log.parent.name, log.stem).exists())
    reasons = {log: error for log in unfinished for error in logged_errors(log)[-1:] if error.startswith(_REASONS)}
    for log, reason in reasons.items():
        return printable(f"{_job_name(plan, log)}{and_more(reasons, 1)} failed: {reason} (log: {log})")
    return ""


def _job_name(plan: Plan, log: Path) -> str:
    rule = log.parent.name
    batch = plan._by_id.get((rule, log.stem))  # the report has none
    return f"the {rule} job for {batch.name}" if batch else f"the {rule} job"
