"""Notes on the options that Snakemake accepts, but that drop a value without a word."""

import sys
from argparse import Action, ArgumentParser, _StoreAction
from collections.abc import Iterator, Sequence
from typing import Any

from features.cluster.options import is_snakemake_command
from features.cluster.partitions import evaluate_setting
from features.pipeline.snakemake.selection import RuleNames
from features.utils.text.formatting import format_count


def command_line_notes() -> list[str]:
    """Name the options that take a list, and lose values because they are repeated."""
    if not is_snakemake_command():
        return []
    from snakemake.cli import get_argument_parser

    options = [action for action in get_argument_parser()._actions if action.option_strings]
    occurrences = _parse_occurrences(options, sys.argv[1:])
    notes = []
    for option in filter(_replaces_list, options):
        name = option.option_strings[0]
        *earlier, last = occurrences[name] or [[]]
        if any(value not in last for values in earlier for value in values):
            items = "KEY=VALUE pairs" if name == "--config" else "values"
            notes.append(f"Snakemake reads only the last {name}; put all {items} after one")
    return notes


def _replaces_list(option: Action) -> bool:
    return isinstance(option, _StoreAction) and option.nargs in ("+", "*")


def _parse_occurrences(options: Sequence[Action], words: Sequence[str]) -> dict[str, Any]:
    """Return each option's first name -> the values of all its occurrences, in any spelling or abbreviation."""
    parser = ArgumentParser(add_help=False)
    for option in options:
        names = option.option_strings
        if option.nargs == 0:
            parser.add_argument(*names, dest=names[0], action="count")
        else:
            parser.add_argument(*names, dest=names[0], action="append", nargs=option.nargs)
    return vars(parser.parse_known_args(words)[0])


def target_setting_notes(settings: Any, names: RuleNames) -> Iterator[str]:
    """Name the targets that Snakemake's resource `settings` give threads or resources, and the rules to use instead."""
    sections = {"set-resources": settings.overwrite_resources, "set-threads": settings.overwrite_threads}
    for section, by_rule in sections.items():
        for target in sorted(names.targets.keys() & {*(by_rule or ())}):
            rules = [rule for rule, work in names.jobs.items() if work in names.targets[target] and work != "report"]
            instead = " and ".join(rules) or "each rule that does the work"
            yield f"{section} for {target} reaches no job, because a target only collects results; set it for {instead}"


def default_cores_notes(settings: Any) -> Iterator[str]:
    """Name a default `cpus_per_task` that replaces the cores of jobs. An expression that follows `threads` does not."""
    for_few, for_many = (_default_cores(settings, threads) for threads in (1, 64))
    if for_few == for_many and for_few > 0:  # a negative value is for a site that takes no request for cores
        yield (
            f"cpus_per_task under default-resources makes the SLURM plug-in request {format_count(for_few, 'core')} "
            "for a job, whatever it needs and despite set-threads; remove it, unless your site requires it"
        )


def _default_cores(settings: Any, threads: int) -> int:
    """Return the default `cpus_per_task` of a job with these threads; 0 if there is none, or it needs a real job."""
    setting = evaluate_setting(settings.default_resources, "cpus_per_task", threads)
    if setting is None or setting.is_evaluable():
        return 0
    return setting.value if isinstance(setting.value, int) else 0
