"""Plans a run, and forks a process for each of its jobs.

It is a new process because the caller may be a notebook, with threads, torch and the user's modules. It runs none of
the user's code itself, and its libraries start with one thread.
"""

import os
import sys
from dataclasses import replace
from functools import partial
from importlib import import_module
from pathlib import Path

import psutil

from features.config.schema import read_config_keys
from features.pipeline.checks.config_errors import check_config
from features.pipeline.commands.direct.conditions import DECLINED, can_run_directly, local_resources
from features.pipeline.commands.direct.forked_job import run_forked
from features.pipeline.commands.direct.loop import run_in_order
from features.pipeline.jobs.forking import MODEL_IMPORTS
from features.pipeline.jobs.shared_jobs import share_jobs
from features.pipeline.planning.planner import draft_plan, save_plan
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.plan import PLAN_VARIABLE, Plan
from features.pipeline.steps.reporting.partial_report import only_models_failed, record_failures, write_partial_report
from features.store.formats.codecs import import_blosc
from features.store.lookup.naming import config_name
from features.utils.process.environment import ensure_user_name
from features.utils.startup import program_imports
from features.video.decoder import stop_idle_decoders

# What more than one job would import. Add no numerical library: an artifact records those that its process has loaded.
_COMMON_IMPORTS = (*MODEL_IMPORTS, "features.pipeline.steps.train", "features.pipeline.steps.reporting.summary")


def main(file: Path, cores: int) -> int:
    """Run a config, and return 0, 1 if a job failed, or `DECLINED` before anything is written."""
    ensure_user_name()
    with program_imports():
        if (plan := _make_plan(file, cores)) is None:
            return DECLINED
    stop_idle_decoders()  # the one that has read the headers. Each job starts its own

    failed = run_in_order(plan, partial(run_forked, local_resources(plan, cores)))
    if only_models_failed(plan, failed):
        record_failures(plan, failed)
        write_partial_report(plan, cores)
    return int(bool(failed))


def _make_plan(file: Path, cores: int) -> Plan | None:
    """Save the plan that the Snakefile would, and import what its jobs share. None if the run is left to Snakemake."""
    config = check_config(read_config_keys(file))
    folder = Path(os.environ[PLAN_VARIABLE])
    draft = draft_plan(config, cores, config_name([file], {}), folder)
    if not can_run_directly(draft.run, cores, draft.plan):
        return None

    _import_for_jobs(draft.plan)
    if not (_can_fork() and _passes_preflight(local_resources(draft.plan, cores))):
        return None
    return save_plan(replace(draft, plan=share_jobs(draft.plan, serial=True)))


def _import_for_jobs(plan: Plan) -> None:
    for name in _COMMON_IMPORTS:
        import_module(name)
    if not plan.batches.keys().isdisjoint(plan.stages.features):
        import_module("features.pipeline.steps.extract")
    import_blosc()


def _can_fork() -> bool:
    """Return False if a child could wait in vain for a thread. Python does not count a library's, such as OpenCV's."""
    return psutil.Process().num_threads() == 1 and {"torch", "onnxruntime"}.isdisjoint(sys.modules)


def _passes_preflight(resources: JobResources) -> bool:
    """Make the checks in a child process, since they may import onnxruntime. Snakemake reports any problem."""
    if not (child := os.fork()):
        status = 1
        try:
            status = int(bool(resources.preflight()))
        finally:
            os._exit(status)  # an exit handler would delete the scratch store, which `save_plan` still reads
    return os.waitpid(child, 0)[1] == 0
