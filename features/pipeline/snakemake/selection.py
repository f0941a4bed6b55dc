"""Which of a plan's jobs Snakemake will run, given its targets, `--until` and `--omit-from`.

Snakemake has no hook between building its DAG and the first job that also works in a module and in a dry run. So this
follows the same edges beforehand.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from features.cluster.rule_names import STEP_RULES, job_rule
from features.pipeline.planning.job_dependencies import Dependencies, JobId
from features.pipeline.planning.targets import STEP_KINDS
from features.pipeline.snakemake.embedding import Import
from features.pipeline.snakemake.stored_work import jobs_from, with_stored_work
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.pipeline.state.scope import NO_JOBS, WHOLE_PLAN, Scope
from features.store.layout import kind_of

_REPORT: JobId = ("report", "")  # it has no batch, and waits for all jobs


@dataclass(frozen=True)
class RuleNames:
    """The names of the pipeline's rules on the command line -> the features or steps that they stand for.

    targets  the rules that only collect results, such as `flow`
    jobs     the rules that do the work, such as `flow_batch`
    """

    targets: Mapping[str, Sequence[str]]
    jobs: Mapping[str, str]

    def of_targets(self, names: Iterable[str]) -> set[str]:
        """Return the features and steps of the targets among these names."""
        return {rule for name in names for rule in self.targets.get(name, ())}

    def of_jobs(self, names: Iterable[str]) -> set[str]:
        """Return the features and steps of the working rules among these names."""
        return {self.jobs[name] for name in names if name in self.jobs}


def with_variants(name: str, features: Iterable[str]) -> list[str]:
    """Return a feature and its variants, such as `flow` and `flow-raft`."""
    return [name, *(each for each in features if each != name and kind_of(each) == name)]


def name_rules(features: Collection[str], imported: Import | None) -> RuleNames:
    """Return the pipeline's rules as the user names them. Another workflow may rename or replace some."""
    rename = imported.modifier.modify_rulename if imported else str
    targets = {rename(name): with_variants(name, features) for name in ("index", *features, *STEP_KINDS)}
    targets[rename("all")] = ["report"]
    if imported:
        for name in imported.foreign_rules():
            targets.pop(name, None)
    return RuleNames(targets, {rename(job_rule(name)): name for name in (*features, *STEP_RULES)})


def select_scope(
    plan: Plan, run: Run, requested: Collection[str], names: RuleNames, until: Collection[str], omit: Collection[str]
) -> Scope:
    """Return the work that the `requested` features and steps need, within `--until` and `--omit-from`.

    A file or another workflow's rule in those options excludes nothing, because its inputs are unknown.
    """
    jobs = _with_inputs(plan, [job for job in _all_jobs(plan) if job[0] in requested])
    if until and {*until} <= {*names.targets, *names.jobs}:
        last = names.of_targets(until) | names.of_jobs(until)
        jobs = _with_inputs(plan, [job for job in jobs if job[0] in last])
    if omit:
        jobs -= _omitted_jobs(plan, run, names, omit)

    if _REPORT in jobs:
        return WHOLE_PLAN
    models = {plan.batch(rule, batch).name for rule, batch in jobs if rule in ("train", "score")}
    return Scope(sorted({rule for rule, _ in jobs}), sorted(models)) if jobs else NO_JOBS


def _all_jobs(plan: Plan) -> set[JobId]:
    return {_REPORT, *((rule, batch.id) for rule, batches in plan.batches.items() for batch in batches)}


def _with_inputs(plan: Plan, jobs: Collection[JobId]) -> set[JobId]:
    """Return these jobs, and all that they depend on."""
    if _REPORT in jobs:
        return _all_jobs(plan)

    dependencies = Dependencies(plan)
    reached: set[JobId] = set()
    added = set(jobs)
    while added:
        reached |= added
        added = {each for job in added for each in dependencies.of(job[0], plan.batch(*job))} - reached
    return reached


def _omitted_jobs(plan: Plan, run: Run, names: RuleNames, omit: Collection[str]) -> set[JobId]:
    """Return the jobs that `--omit-from` removes. Only a target also stands for its stored results."""
    rules = names.of_jobs(omit)
    omitted = {*jobs_from(plan, rules), *jobs_from(with_stored_work(plan, run), names.of_targets(omit))}
    if omitted or "report" in rules:
        omitted.add(_REPORT)
    return omitted
