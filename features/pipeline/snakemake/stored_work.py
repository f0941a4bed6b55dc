"""Stored work has no jobs, but `--dag` must draw it, and `--omit-from` must follow its edges."""

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from functools import cache, partial
from typing import Any

from features.pipeline.planning.job_dependencies import Dependencies, JobId
from features.pipeline.planning.planner import generates_videos
from features.pipeline.state.plan import Batch, Plan, batch_id, dataset_wide_batch
from features.pipeline.state.run import Run

STORED_GROUP = -1  # the videos for which nothing is missing


def with_stored_work(plan: Plan, run: Run) -> Plan:
    """Add one batch for the stored videos of each feature, and one for each stored step. The result cannot be run."""
    if plan.config.plan == "all":
        return plan
    batches = {rule: list(listed) for rule, listed in plan.batches.items()}
    for rule in batches.keys() & {"train", "score", "evaluate"}:
        batches[rule] = [
            replace(each, input_groups=[*(each.input_groups or ()), STORED_GROUP]) for each in batches[rule]
        ]
    for rule, batch in (*_stored_features(plan, run), *_stored_steps(plan, run)):
        batches.setdefault(rule, []).append(batch)
    return replace(plan, batches=batches)


def _stored_features(plan: Plan, run: Run) -> Iterator[tuple[str, Batch]]:
    """Yield each feature's stored batch. It stands for every group of videos in which the feature has no job."""
    stored = {"index": run.videos.known} | {name: run.present[name] for name in plan.stages.features}
    due = {rule: {group for batch in plan.batches.get(rule, ()) for group in batch.groups} for rule in stored}
    groups = {STORED_GROUP}.union(*due.values())
    for rule, present in stored.items():
        if videos := int(present.sum()):
            yield rule, Batch(batch_id(rule, []), "stored", STORED_GROUP, videos, 0, 0.0, sorted(groups - due[rule]))


def _stored_steps(plan: Plan, run: Run) -> Iterator[tuple[str, Batch]]:
    steps = {
        "prepare": [plan.dataset] if generates_videos(run.dataset) else [],
        "survey": [plan.dataset],
        "train": [stage.label for stage in plan.stages.models if not stage.learned],
        "score": [stage.label for stage in plan.stages.models],
        "evaluate": [run.called],
    }
    for rule, names in steps.items():
        due = {batch.name for batch in plan.batches.get(rule, ())}
        # A stored model has read no video whose features are missing.
        stored = (dataset_wide_batch(rule, name) for name in names if name not in due)
        yield from ((rule, replace(batch, input_groups=[STORED_GROUP])) for batch in stored)


def jobs_from(plan: Plan, rules: Collection[str]) -> list[JobId]:
    """Return the jobs of these rules, and all that depend on them."""
    dependencies = Dependencies(plan)

    @cache
    def is_reached(job: JobId) -> bool:
        return job[0] in rules or any(map(is_reached, dependencies.of(job[0], plan.batch(*job))))

    jobs = ((rule, batch.id) for rule, batches in plan.batches.items() for batch in batches)
    return list(filter(is_reached, jobs))


def complete_job_graph(run: Any, add_stored_work: Callable[[], None]) -> None:
    """Make `--dag` draw stored work, dashed. `run` is Snakemake's workflow object, which all imports share."""
    if print_graph := getattr(run, "printdag", None):
        hooks = vars(run).setdefault("_features_stored_work", [])
        if not hooks:
            run.printdag = partial(_print_job_graph, run, print_graph, hooks)
        hooks.append(add_stored_work)


def _print_job_graph(run: Any, print_graph: Callable[[], None], hooks: list[Callable[[], None]]) -> None:
    """Build the graph twice: as a run would, to see which jobs are due, and then with the stored work."""
    if run.dag_settings.forceall:
        print_graph()
        return
    new_graph = partial(run._prepare_dag, forceall=False, ignore_incomplete=True, lock_warn_only=True)
    new_graph()
    run.async_run(run.dag.init())
    run.async_run(run.dag.update_checkpoint_dependencies())
    due = {(job.rule.name, *job.wildcards) for job in run.dag.jobs if run.dag.needrun(job)}
    new_graph()
    for hook in hooks:
        hook()
    run._build_dag()
    run.dag.needrun = lambda job: (job.rule.name, *job.wildcards) in due
    print(run.dag)
