"""What the Snakefile asks about a plan: paths, dependencies, resources. So each rule is a few lines."""

import math
import os
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date
from pathlib import Path
from types import MappingProxyType
from typing import Any

import yaml

from features.cluster.options import UNKNOWN, complete, sending
from features.cluster.resources import VIDEO_MEMORY, Resources, resources_of_job, resources_of_rules, resources_of_run
from features.config.schema import OFF, Config, has_braces
from features.config.yaml_loader import PATHS, parse_yaml, read_yaml, restore_nulls
from features.errors import ConfigError, FeaturesError
from features.extract.feature import FeatureRecipe
from features.installation import default_config
from features.pipeline.checks.config_errors import check_config
from features.pipeline.checks.preflight import LARGEST_GPU, gres_problem, local_memory, memory_problem, software_problem
from features.pipeline.checks.required_weights import describe, required_weights
from features.pipeline.checks.trainable import UntrainableModels
from features.pipeline.dependencies import Dependencies, JobId
from features.pipeline.inspection import scratch_store
from features.pipeline.job_labels import label_nodes
from features.pipeline.partial_report import only_models_failed, record_failures, write_partial_report
from features.pipeline.plan import PLAN_VARIABLE, Batch, Plan, load
from features.pipeline.planner import Draft, draft_plan, save_plan
from features.pipeline.receipts import failed_models, left_out
from features.registry import names
from features.store.layout import kind_of
from features.store.naming import config_name
from features.utils.formatting import count

# Lets glibc's malloc ask for memory pages of 2 MB. A network on a CPU uses more memory than a processor can address
# quickly in pages of 4 KB. Large pages are faster, and the run time varies less. A process reads this when it starts.
LARGE_PAGES = ("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")

# For `--sdm conda`: the pins in envs/ are complete, and a file for conda cannot tell pip to add nothing to them.
PINS_ALONE = ("PIP_NO_DEPS", "1")

FORCED = (
    "features: --force, --forceall and --forcerun compute nothing again, because the store keeps what it has; "
    "run 'features verify --recompute 100%' to compute again and compare, or add -n to --forceall to list every job"
)

Wildcards = Any
InputFunction = Callable[[Wildcards], list[str]]


class Workflow:
    """One run's plan as the rules see it: batch ids and receipts, never lists of videos.

    resources  what its jobs may use
    run        Snakemake's own workflow object in the main process, and None in jobs
    by_rule    feature or step -> what its jobs may use, where that differs
    draft      the plan before it is saved. It is saved once Snakemake is about to run jobs, so never in a dry run
    untrainable  why the config's models cannot be trained. The plan then has none, and serves feature targets only
    features   name of each feature -> megabytes that a job asks for
    """

    def __init__(
        self,
        plan: Plan,
        resources: Resources,
        run: Any = None,
        by_rule: Mapping[str, Resources] = MappingProxyType({}),
        draft: Draft | None = None,
        untrainable: str = "",
    ) -> None:
        self.plan = plan
        self._dependencies = Dependencies(plan)
        self._draft, self._unsaved = draft, False
        self._untrainable = untrainable
        self.resources = resources
        self._by_rule = by_rule
        self._run = run
        # A feature that the config does not have is a target that says so, once.
        self._lacking: set[str] = set()
        self.features = dict.fromkeys(names("feature"), FeatureRecipe.memory)
        self.features |= {name: recipe.memory for name, recipe in plan.stages.features.items()}
        self.report = str(plan.config.work / "report.html")

    def receipt(self, rule: str) -> str:
        """The path pattern of a rule's receipts."""
        return str(self.plan.folder / "receipts" / rule / "{batch}.json")

    def log(self, rule: str) -> str:
        """The path pattern of a rule's logs."""
        return str(self.plan.folder / "logs" / rule / "{batch}.log")

    def benchmark(self, rule: str) -> str:
        """The path pattern of a rule's benchmark files."""
        return str(self.plan.folder / "benchmarks" / rule / "{batch}.tsv")

    def all(self, *rules: str) -> InputFunction:
        """Input function: the receipts of all batches of these rules.

        If the config lacks a feature that was asked for, a line says that there is nothing to do for it.
        """

        def receipts(wildcards: Wildcards) -> list[str]:
            if self._untrainable and not {"train", "score", "evaluate"}.isdisjoint(rules):
                sys.exit(f"features: {self._untrainable}")
            self._look_at_options()
            for name in {*rules} & {*self.features} - {*self.plan.stages.recipes} - self._lacking:
                self._lacking.add(name)
                print(
                    f"features: nothing to do for {name}: the config does not have it below 'features'", file=sys.stderr
                )
            return self._receipts(*rules)

        return receipts

    def variants(self, name: str) -> list[str]:
        """The rules of a feature and of its variants: `flow` and `flow-raft`; of a variant, its own alone."""
        return [name, *(each for each in self.features if kind_of(each) == name != each)]

    def _look_at_options(self) -> None:
        """Act on Snakemake's options. It knows them only after it has read the rules, when it asks for inputs.

        A real run saves the plan, and rejects forcing anything but the report. A dry run or a graph saves nothing, and
        takes --forceall as `plan: all`.
        """
        settings = None if self._run is None else self._run.dag_settings
        if settings is None:
            return
        draft, self._draft = self._draft, None
        if draft:
            self._unsaved = self._run.execution_settings is None or self._run.dryrun
        forced = {*settings.forcerun, *(settings.targets or {"all"} if settings.forcetargets else ())}
        if (settings.forceall and not self._unsaved) or forced - {"report", self.report}:
            sys.exit(FORCED)
        if draft and self._run.execution_settings is not None and (problem := self._preflight()):  # not for a graph
            sys.exit(f"features: {problem}")
        try:
            if draft and self._unsaved:
                self._inspect(draft, everything=settings.forceall)
            elif draft:
                save_plan(draft)
        except FeaturesError as error:
            sys.exit(f"features: {error}")
        if not self._unsaved:
            complete(self._run, self.plan.folder / "logs" / "slurm")

    def _inspect(self, draft: Draft, everything: bool) -> None:
        if everything:
            config = self.plan.config.model_copy(update={"plan": "all"})
            plan = self.plan
            self.plan = draft_plan(config, self.resources.groups, plan.named, plan.folder, plan.devices).plan
            self._dependencies = Dependencies(self.plan)
        if missing := required_weights(draft.run):
            print(f"features: before a real run, {describe(missing, self.plan.config)}", file=sys.stderr)
        label_nodes(self._run.dag, self.plan)

    def _receipts(self, *rules: str) -> list[str]:
        return [str(self.plan.receipt(rule, b.id)) for rule in rules for b in self.plan.batches.get(rule, ())]

    def before(self, rule: str) -> InputFunction:
        """Input function: the receipts of the jobs that produce the inputs of one job of this rule."""

        def receipts(wildcards: Wildcards) -> list[str]:
            return self._paths(self._dependencies.of(rule, self.plan.batch(rule, wildcards.batch)))

        return receipts

    def _paths(self, jobs: Sequence[JobId]) -> list[str]:
        return [str(self.plan.receipt(*job)) for job in jobs]

    def after_features(self, rule: str) -> list[str]:
        """Receipts of the survey, and of all batches of the features that a step over all videos reads."""
        return self._receipts("survey", *self.plan.reads.get(rule, ()))

    def results(self, wildcards: Wildcards = None) -> list[str]:
        """Input function: what the report waits for.

        The plan file is among it if there is work, or if the page shows another run. Snakemake would not write the page
        again if it is newer than all receipts, but the plan file is always newer.
        """
        if self._untrainable:
            sys.exit(f"features: {self._untrainable}")
        self._look_at_options()
        receipts = self._paths(self._dependencies.final)
        current = self.plan.report and page_digest(Path(self.report)) == self.plan.report
        if current and not receipts:
            return []
        if self._unsaved:  # there is no plan file, and the scratch store is as new
            return receipts or [str(scratch_store() / "format")]
        return [*receipts, str(self.plan.folder / "plan.zip")]

    def end(self) -> None:
        """End Snakemake with status 1 and one line if videos have failed. All else is done by then."""
        if failed := left_out(self.plan.folder):
            video, reason = next(iter(failed.items()))
            sys.exit(f"features: {count(len(failed), 'video')} failed, all others are done; {video}: {reason}")

    def end_after_failure(self) -> None:
        """If only models have failed, write the report without them. Snakemake then exits with status 1."""
        receipts = [Path(file) for job in self._run.scheduler.failed for file in job.output]
        failed = [(path.parent.name, path.stem) for path in receipts]
        if not only_models_failed(self.plan, failed):
            return
        record_failures(self.plan, failed)
        try:
            if any(self.report in job.output for job in self._run.dag.jobs):
                write_partial_report(self.plan, self._run.resource_settings.cores or 1)
        except FeaturesError as error:
            print(f"features: the report could not be written: {error}", file=sys.stderr)
        for label, reason in failed_models(self.plan.folder).items():
            print(f"features: model {label} failed: {reason}", file=sys.stderr)

    def minutes(self, rule: str, unknown: int = 10) -> Callable[..., int]:
        """Resource function: run time in minutes. Three times the estimate, or `unknown`, and more at each attempt.

        It stays below what the cluster grants: a job that asks for more would wait for ever. One that runs out of time
        goes on where it was when it is started again.
        """

        def runtime(wildcards: Wildcards, attempt: int) -> int:
            seconds = self.plan.batch(rule, wildcards.batch).seconds
            asked = max(10, round(3 * seconds / 60)) if seconds else unknown
            return int(min(asked * attempt, self._resources(rule).minutes))

        return runtime

    def memory(self, megabytes: int, kind: str = "") -> Callable[..., int]:
        """Resource function: memory in MB, and more at each attempt, up to what a node has.

        A batch of the feature `kind` works on as many videos at once as it has cores, if it feeds a GPU.
        """
        resources = self._resources(kind)

        def mem_mb(wildcards: Wildcards, attempt: int, threads: int) -> int:
            needed = megabytes
            if kind and self.gpus(kind):
                needed += VIDEO_MEMORY * (threads - 1)
            elif kind in self.plan.batches and kind in self.plan.stages.features:
                needed += self.plan.batch(kind, wildcards.batch).extra_memory
            return int(min(needed * attempt + resources.overhead, resources.memory))

        return mem_mb

    def threads(self, kind: str) -> int:
        """Number of cores for a batch of videos: those that feed a GPU, or one, and what no other batch needs."""
        resources = self._resources(kind)
        if self.gpus(kind):
            return max(resources.feeding, min(self.plan.gpus[kind], resources.most))
        return max(resources.plain, self.plan.spare_cores(kind, resources.groups))

    def named(self, rule: str) -> Callable[..., str]:
        """Params function: what messages call a batch, by its videos or its model."""
        return lambda wildcards: self.plan.batch(rule, wildcards.batch).name

    @property
    def cores(self) -> int:
        """Number of cores of a job that trains or scores."""
        return self.resources.cores

    def gpus(self, kind: str) -> int:
        """Number of GPUs that a batch of a feature asks for."""
        return min(self._resources(kind).gpus, int(self.uses_gpu(kind)))

    def gpus_of_model(self, rule: str) -> Callable[..., int]:
        """Resource function: number of GPUs for training a model, or for scoring with it."""
        return lambda wildcards: self._gpus_of_model(rule, self.plan.batch(rule, wildcards.batch))

    def _gpus_of_model(self, rule: str, batch: Batch) -> int:
        return min(self._resources(rule).gpus, int(self.plan.stages.model(batch.name).recipe.uses_gpu))

    def refusal(self) -> str:
        """Why the cluster will refuse jobs of this plan; "" if it will not."""
        changed = (self._run.resource_settings.overwrite_resources or {}) if self._run else {}
        own = {rule.rpartition("_")[0] for rule, resources in changed.items() if "gpu" in resources}
        reasons = (self._resources(rule).refusal for rule in self._gpu_rules() if rule not in own)
        return next(filter(None, reasons), "")

    def notes(self) -> list[str]:
        """What the user should know about the resources of the planned jobs that could use a GPU."""
        models = ("train", "score") if any(stage.recipe.uses_gpu for stage in self.plan.stages.models) else ()
        rules = [rule for rule in (*self.plan.gpus, *models) if rule in self.plan.batches]
        return sorted({self._resources(rule).note for rule in rules} - {""})

    def _gpu_rules(self) -> list[str]:
        """The planned rules that have a job with a GPU."""

        def gpus(rule: str, batch: Batch) -> int:
            return self._gpus_of_model(rule, batch) if rule in ("train", "score") else self.gpus(rule)

        return [rule for rule, batches in self.plan.batches.items() if any(gpus(rule, each) for each in batches)]

    def _preflight(self) -> str:
        """Why a job of this plan is certain to fail once it starts; "" if none is."""
        settings, problems = self._run.resource_settings, []
        for rule in self.plan.stages.features:
            resources = self._resources(rule)
            host = (resources.memory or math.inf) if resources.overhead else local_memory()
            problems.append(memory_problem(self.plan, rule, LARGEST_GPU if self.gpus(rule) else host))
        for rule in self._gpu_rules():
            # With conda or a container, jobs get an environment that matches their device.
            if self.plan.device(rule).startswith("cuda") and not self._run.deployment_settings.deployment_method:
                problems.append(software_problem(self.plan, rule))
        for resources in (settings.default_resources, *(settings.overwrite_resources or {}).values()):
            problems.append(gres_problem(resources) if self._gpu_rules() else "")
        return next(filter(None, problems), "")

    def _resources(self, name: str) -> Resources:
        """What the jobs of a feature or a step may use."""
        return self._by_rule.get(name, self.resources)

    def uses_gpu(self, kind: str) -> bool:
        """True if the feature, with the config's recipe, uses a GPU."""
        return kind in self.plan.gpus

    @property
    def network(self) -> str:
        """The environment of jobs with a network, for `--sdm conda`: `cuda` if the device is a GPU, else `torch`."""
        return "cuda" if self.plan.config.device.startswith("cuda") else "torch"

    def environment(self, rule: str) -> str:
        """The same for one feature or step, which may run in a partition of its own."""
        if rule not in ("train", "score") and not self.uses_gpu(rule):
            return "core"
        return "cuda" if self._resources(rule).gpus or self.plan.device(rule).startswith("cuda") else "torch"

    @property
    def page(self) -> str:
        """The environment of the job that makes the report. A detector that names what is unusual needs a network."""
        return self.network if self.plan.config.names not in ("", OFF) else "core"

    @property
    def report_log(self) -> str:
        """The log of the report, which has no batches."""
        return str(self.plan.folder / "logs" / "report" / "report.log")

    @property
    def report_benchmark(self) -> str:
        """The benchmark file of the report."""
        return str(self.plan.folder / "benchmarks" / "report" / "report.tsv")


def default_file() -> str:
    """The config file that Snakemake reads if none is named. If it cannot, this ends it with one line."""
    file = default_config()
    try:
        read_yaml(file)
        file.read_text(encoding="utf-8")
    except ConfigError as error:
        sys.exit(f"features: {error}")
    except UnicodeDecodeError:
        sys.exit(f"features: {file} is not in UTF-8, and Snakemake reads nothing else; save it so, or say features run")
    return str(file)


def workflow_of(
    config: Mapping[str, Any],
    main: bool,
    files: Sequence[str | Path] = (),
    changes: Mapping[str, Any] = MappingProxyType({}),
    folder: str = "",
    run: Any = None,
) -> Workflow:
    """The workflow for a Snakefile. The main process makes the plan; jobs read it.

    files    the config files; with `changes` they give the config its name
    changes  what the command line says in addition
    folder   the Snakefile's folder
    run      Snakemake's own workflow object

    An error that the user can correct ends Snakemake with one line and no trace. Jobs use large memory pages, unless
    the user's environment says something else.
    """
    os.environ.setdefault(*LARGE_PAGES)
    os.environ.setdefault(*PINS_ALONE)
    planned = Path(os.environ[PLAN_VARIABLE]) if PLAN_VARIABLE in os.environ else None
    try:
        if has_braces(folder):
            raise ConfigError(f"the Snakefile lies in {folder}, and Snakemake takes {{...}} for a wildcard; rename it")
        if planned is not None and not main:
            plan = load(planned)
            own = {rule: resources_of_job(device) for rule, device in plan.devices.items()}
            return Workflow(plan, resources_of_job(plan.config.device), by_rule=own)
        if not run.modifier.skip_configfile:  # as a module, it gets its config from another workflow
            config = as_typed(config, run.configfiles, run.config_settings.config_args)
        asked = check_config(config)
        sent = sending() if run.resource_settings.nodes else UNKNOWN
        resources = resources_of_run(asked.device, run.resource_settings, sent)
        by_rule = resources_of_rules(asked.device, run.resource_settings, sent)
        # A named folder without a plan waits for this one. A plan that somebody named is not for this run.
        place = planned if planned and planned.is_dir() and not (planned / "plan.zip").exists() else None
        asked = asked.model_copy(update={"device": resources.device})
        devices = {rule: each.device for rule, each in by_rule.items()}
        draft, untrainable = _draft(asked, resources.groups, config_name(files, changes), place, devices)
    except FeaturesError as error:
        sys.exit(f"features: {error}")
    for label, reason in draft.run.stages.skipped.items():
        print(f"features: skipping model {label}: {reason}", file=sys.stderr)
    os.environ[PLAN_VARIABLE] = str(draft.plan.folder)
    if run.resource_settings.cores and resources.gpus and "gpu" not in run.global_resources:
        run.register_resource("gpu", resources.gpus)  # else Snakemake starts more jobs than there are GPUs
    workflow = Workflow(draft.plan, resources, run, by_rule, draft, untrainable)
    if refusal := workflow.refusal():
        sys.exit(f"features: {refusal}")
    for note in workflow.notes():
        print(f"features: {note}", file=sys.stderr)
    return workflow


def _draft(
    config: Config, cores: int, named: str, folder: Path | None, devices: Mapping[str, str]
) -> tuple[Draft, str]:
    """The draft, and why it has no models if they cannot be trained: the targets are not known yet."""
    try:
        return draft_plan(config, cores, named, folder, devices), ""
    except UntrainableModels as error:
        return draft_plan(config.model_copy(update={"models": ()}), cores, named, folder, devices), str(error)


def as_typed(config: Mapping[str, Any], files: Sequence[str | Path], words: Any) -> dict[str, Any]:
    """The config that Snakemake has read from these files and the `words` of --config.

    Snakemake takes a folder called `01_0014` for a number, and the end of `vids #1` for a comment. Of a key that stands
    twice it drops the first without a word, and a `null` in --config is text to it. So everything is read once more as
    `features` reads it. Raises ConfigError for what is refused there.

    `root=DIR` alone replaces the demo dataset of the default config with the videos in DIR.
    """
    from snakemake.utils import update_config

    typed: dict[str, Any] = {}
    for file in files:
        update_config(typed, read_yaml(Path(file)) or {})
    words = words if isinstance(words, list) else []  # it is a text if no command line was given
    for word in words:
        with suppress(yaml.YAMLError, ValueError):  # Snakemake takes what is no YAML as text
            key, _, value = word.partition("=")
            update_config(typed, {key: parse_yaml(value, key)})
    values = {
        key: _meant(value, typed.get(key)) if key in (*PATHS, "dataset") else value
        for key, value in restore_nulls(dict(config), typed).items()
    }
    changed = {word.partition("=")[0] for word in words}
    is_demo = values.get("dataset") == "plaza" and [Path(file).resolve() for file in files] == [
        default_config().resolve()
    ]
    if is_demo and values.get("root") and "root" in changed and "dataset" not in changed:
        values["dataset"] = "folder"
    return values


def _meant(read: Any, typed: Any) -> Any:
    """A value that Snakemake has `read`, with its names as they were `typed`, unless another Snakefile changed them."""
    if isinstance(read, Mapping) and isinstance(typed, Mapping):
        return {name: _meant(value, typed.get(name)) for name, value in read.items()}
    if isinstance(read, list) and isinstance(typed, list) and len(read) == len(typed):
        return [*map(_meant, read, typed)]
    cut = isinstance(read, str) and str(typed).removeprefix(read).lstrip().startswith("#")
    return typed if isinstance(typed, str) and (cut or isinstance(read, int | float | date)) else read


def page_digest(page: Path) -> str:
    """The digest of what a report page shows, read from its head; "" if there is no page."""
    try:
        with page.open(encoding="utf-8") as file:
            head = file.read(4096)
    except FileNotFoundError:
        return ""
    found = re.search(r'<meta name="features-shows" content="([0-9a-f]*)">', head)
    return found.group(1) if found else ""
