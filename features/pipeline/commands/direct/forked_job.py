"""One job in a forked process, with the script, the threads, the output and the log that its rule would give it."""

import os
import runpy
import signal
import sys
from functools import partial
from importlib import import_module
from pathlib import Path
from types import SimpleNamespace

from features.installation import workflow_folder
from features.pipeline.commands.direct.conditions import THREAD_VARIABLES
from features.pipeline.jobs.forking import flush_streams, run_and_exit
from features.pipeline.jobs.job_logging import append_error, logged_errors
from features.pipeline.jobs.killed_jobs import describe_exit
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.plan import Plan
from features.pipeline.state.report_outputs import report_path
from features.utils.process.system import affinity_cores

_STOP_SIGNALS = {signal.SIGINT, signal.SIGTERM}


def run_forked(resources: JobResources, rule: str, job: str) -> bool:
    """Run a job in a child process, and return whether it succeeded. As in Snakemake, only then has it an output."""
    snakemake = script_object(resources, rule, job)
    (output,) = snakemake.output
    (log,) = snakemake.log
    output.unlink(missing_ok=True)
    flush_streams()

    # A signal ends this process only after the job, because the watchdog finds a job through its parent.
    signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)
    if not (child := os.fork()):
        run_and_exit(partial(_run_script, script_of(resources.plan, rule), snakemake))
    status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    if not (succeeded := status == 0 and output.exists()):
        output.unlink(missing_ok=True)
        if status < 0 or not logged_errors(log):
            append_error(log, describe_exit(status, rule))
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _STOP_SIGNALS)
    return succeeded


def script_of(plan: Plan, rule: str) -> Path:
    """Return the script of a feature or step."""
    name = "extract" if rule in plan.stages.features else rule
    return workflow_folder() / "scripts" / f"{name}.py"


def script_object(resources: JobResources, rule: str, job: str) -> SimpleNamespace:
    """Return the parts of the object `snakemake` that the scripts use."""
    plan = resources.plan
    return SimpleNamespace(
        output=[report_path(plan.config) if rule == "report" else plan.receipt(rule, job)],
        log=[plan.log(rule, job)],
        threads=resources.threads_of_job(rule, job),
        params=SimpleNamespace(feature=rule),
    )


def _run_script(script: Path, snakemake: SimpleNamespace) -> None:
    signal.pthread_sigmask(signal.SIG_UNBLOCK, _STOP_SIGNALS)
    os.environ.update(dict.fromkeys(THREAD_VARIABLES, str(snakemake.threads)))
    if snakemake.threads > 1:  # BLAS has read its variable already. It would have used at most one thread per core
        import_module("threadpoolctl").threadpool_limits(min(snakemake.threads, affinity_cores()))
    del sys.argv[1:]
    runpy.run_path(str(script), {"snakemake": snakemake}, "__main__")
