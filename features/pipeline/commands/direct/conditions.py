"""Which runs bypass Snakemake. The command checks first, so that no other run pays for starting the program."""

import sys
from functools import cache

from features.cluster.resources import on_this_host
from features.errors import FeaturesError
from features.extract.user_function import own_functions
from features.pipeline.commands.direct.workflow_files import is_workflow_customised
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import measured_rates
from features.pipeline.estimates.steps import JOB_START_SECONDS
from features.pipeline.planning.job_dependencies import Dependencies
from features.pipeline.planning.planner import draft_from_forecast
from features.pipeline.snakemake.job_resources import JobResources
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.pipeline.state.run_model import pending_programs
from features.registry import plugin_packages

# Of indexing and features. Beyond this, the start of Snakemake's jobs is a small part of the run.
SHORT_SECONDS = 60.0
DIRECT_MARKER = "direct"  # in a new plan folder: makes the launcher try the program
DECLINED = 75  # the program's exit status if it leaves the run to Snakemake
# Snakemake sets these to a job's threads.
THREAD_VARIABLES = (
    *(f"{library}_NUM_THREADS" for library in ("OMP", "GOTO", "OPENBLAS", "MKL", "NUMEXPR")),
    "VECLIB_MAXIMUM_THREADS",
)


def can_run_directly(run: Run, cores: int, plan: Plan | None = None) -> bool:
    """Return whether a run has nothing to schedule: a short extraction, no GPU, and no gain from parallel jobs.

    The command has no `plan`. It drafts one last, since that takes a while for a large dataset.
    """
    if not _can_replace_snakemake() or _starts_a_trainer(run):
        return False
    forecast = Forecast(run, measured_rates(run.config.work, update_cache=False))
    if not _is_extraction_short(forecast):
        return False

    try:
        resources = local_resources(plan or draft_from_forecast(forecast, cores).plan, cores)
    except FeaturesError:  # the workflow meets it again, and reports it
        return False
    return not resources.gpu_rules() and is_as_fast_in_turn(resources)


def local_resources(plan: Plan, cores: int) -> JobResources:
    """Return the resources that the rules would request on this host."""
    return JobResources(plan, on_this_host(plan.config.device, cores), None, {})


def _can_replace_snakemake() -> bool:
    return (
        sys.platform == "linux"  # the system libraries of macOS may crash in a forked process
        and plugin_packages().isdisjoint(sys.modules)  # the jobs would share whatever a plug-in has opened
        and not is_workflow_customised()
    )


def _starts_a_trainer(run: Run) -> bool:
    """Return whether another program runs. It may take any time, and use a GPU that our torch cannot."""
    return any(pending_programs(run))


def _is_extraction_short(forecast: Forecast) -> bool:
    """Return whether the missing indexes and features are known to take less than `SHORT_SECONDS`."""
    pending = {rule: wanted for rule, wanted in forecast.wanted.items() if wanted.any()}
    if any(_has_untimed_function(forecast, name) for name in pending.keys() - {"index"}):
        return False
    return sum(float(forecast.seconds(rule)[wanted].sum()) for rule, wanted in pending.items()) < SHORT_SECONDS


def _has_untimed_function(forecast: Forecast, feature: str) -> bool:
    """Return whether a feature calls a function of the user's that no run has timed. It may take any time."""
    return bool(own_functions(forecast.run.stages.feature(feature))) and not forecast.measured(feature)


def is_as_fast_in_turn(resources: JobResources) -> bool:
    """Return whether a plan's jobs in turn end no later than their longest chain would, with a start-up for each job.

    A job that takes every core, as each model's does, runs alone in either case. So its work does not count.
    """
    plan = resources.plan
    dependencies = Dependencies(plan)

    def work(rule: str, job: str) -> float:
        runs_alone = resources.threads_of_job(rule, job) >= resources.cores
        return 0.0 if runs_alone else plan.batch(rule, job).seconds

    @cache
    def earliest_end(rule: str, job: str) -> float:
        inputs = dependencies.of(rule, plan.batch(rule, job))
        start = max((earliest_end(*each) for each in inputs), default=0.0)
        return start + JOB_START_SECONDS + work(rule, job)

    jobs = [(rule, batch.id) for rule, batches in plan.batches.items() for batch in batches]
    return sum(work(*job) for job in jobs) <= max((earliest_end(*job) for job in jobs), default=0.0)
