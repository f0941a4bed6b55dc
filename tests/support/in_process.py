"""Replaces Snakemake with a loop that runs the jobs in this process."""

from collections.abc import Iterator
from pathlib import Path

from features.config.schema import load_config
from features.pipeline.commands import launcher
from features.pipeline.planning.planner import make_plan
from features.store.lookup.naming import config_name
from tests.support.lab import do_all


def in_this_process(file: Path, folder: Path, cores: int) -> Iterator[list[launcher.RuleProgress]]:
    """Mimic `run_workflow` without the start-up cost of Snakemake and of each job."""
    plan = make_plan(load_config(file), cores, config_name([file], {}), folder)
    do_all(plan)
    yield launcher.rule_progress(plan)
