"""Snakemake's settings that conflict with a store that decides what is computed."""

import sys
import warnings
from collections.abc import Callable, Collection
from functools import partial
from typing import Any

from features.utils.files.optional_modes import rejects_chmod

# Snakemake's methods that act on output files -> what acts on the store.
STORE_COMMANDS = {
    "summary": "`features ls` lists them, and `features plan` what is missing",
    "delete_output": "`features gc DATASET --delete` deletes them",
    "list_untracked": "it lists them and your videos as unused, so delete nothing by this list; use `features gc`",
}


def drop_metadata_without_chmod(run: Any) -> None:
    """Turn off Snakemake's job metadata where it cannot set their permissions, which would stop the run.

    Elsewhere they are kept, for `snakemake --report`. Only the store decides what is computed.
    """
    if rejects_chmod(run.persistence.path):
        run.execution_settings.keep_metadata = False


def forces_stored_results(settings: Any, rules: Collection[str], dry: bool) -> bool:
    """Return whether Snakemake's DAG settings force any of the pipeline's `rules` but the report."""
    targets = {*settings.targets} or {"all"}
    if settings.forceall and not dry and targets <= {*rules}:
        return True
    forced = {*settings.forcerun, *(targets if settings.forcetargets else ())}
    return not (forced - {"report"}).isdisjoint(rules)


def ignore_changed_inputs(run: Any, output: str) -> None:
    """Keep Snakemake from running the job of an output only because it has other inputs than last time."""
    input_changed = run.persistence.input_changed

    def changed_unless_ignored(job: Any, file: Any = None) -> Any:
        return () if file is None and output in job.output else input_changed(job, file)

    run.persistence.input_changed = changed_unless_ignored


def complete_rule_graph(run: Any) -> None:
    """Make `--rulegraph` and `--filegraph` imply `--forceall`. They draw rules with jobs; stored results have none."""

    def print_all_rules(print_graph: Callable[[], None]) -> None:
        run.dag_settings.forceall = True
        print_graph()

    for name in ("printrulegraph", "printfilegraph"):
        if method := getattr(run, name, None):
            setattr(run, name, partial(print_all_rules, method))


def point_to_store(run: Any) -> None:
    """End `--summary`, `--delete-all-output` and `--list-untracked` with the equivalent command for the store."""

    def call_and_advise(method: Callable[..., None], advice: str, *arguments: Any, **options: Any) -> None:
        method(*arguments, **options)
        print(f"features: Snakemake does not see the features and models in the store; {advice}", file=sys.stderr)

    for name, advice in STORE_COMMANDS.items():
        if method := getattr(run, name, None):
            setattr(run, name, partial(call_and_advise, method, advice))


def hide_unawaited_sizes() -> None:
    """Hide the warning that Snakemake causes when it postpones a default resource that needs the inputs' size.

    A job's message reads its resources while the graph is built, and that size is not known until afterwards.
    """
    warnings.filterwarnings("ignore", r"coroutine 'InputFiles\._predicated_size_files", RuntimeWarning)


def is_dry_run(run: Any) -> bool:
    """Return whether Snakemake got `-n`. Unlike `run.dryrun`, this is known while the Snakefile is read."""
    settings = getattr(run, "output_settings", None)
    return bool(settings and settings.dryrun)
