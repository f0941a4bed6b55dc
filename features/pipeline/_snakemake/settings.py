"""Snakemake's settings that conflict with a store that decides what is computed."""

from typing import Any

from features.utils._optional_modes import rejects_chmod


def drop_metadata_without_chmod(run: Any) -> None:
    """Turn off Snakemake's job metadata where it cannot set their permissions, which would stop the run.

    Elsewhere they are kept, for `snakemake --report`. Only the store decides what is computed.
    """
    if rejects_chmod(run.persistence.path):
        run.execution_settings.keep_metadata = False


def forces_stored_results(settings: Any, report: str, dry: bool) -> bool:
    """Return whether Snakemake's DAG settings force anything but the report."""
    forced = {*settings.forcerun, *(settings.targets or {"all"} if settings.forcetargets else ())}
    return bool((settings.forceall and not dry) or forced - {"report", report})


def complete_rule_graph(run: Any) -> None:
    """Make `--rulegraph` imply `--forceall`. It draws the rules that have jobs, and stored results have none."""
    if print_graph := getattr(run, "printrulegraph", None):

        def print_all_rules() -> None:
            run.dag_settings.forceall = True
            print_graph()

        run.printrulegraph = print_all_rules
