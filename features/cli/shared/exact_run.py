"""The one run that --config-file and --config name. Unlike a reader, `gc` accepts no run with further overrides."""

import argparse
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.shared.configs import parse_overrides
from features.errors import ConfigError, NotStored
from features.store.garbage.versions import StoredRun
from features.store.runs.identity import DATA_KEYS, RESULT_KEYS, parse_name
from features.store.runs.names import format_options, run_name


class UnknownRun(NotStored):
    """Its message has a line for each run, which is never shortened, so it can be pasted."""

    def __str__(self) -> str:
        return str(self.args[0])


@dataclass(frozen=True)
class ExactRun:
    """A run on a dataset. `spellings` are its options as typed, and as a run would record them."""

    dataset: str
    spellings: tuple[str, ...]

    def choose(self, runs: Sequence[StoredRun]) -> StoredRun:
        """Return the one run with these options. Raises NotStored, which lists the runs to choose from."""
        matches = [run for run in runs if not set(run.spellings).isdisjoint(self.spellings)]
        if len(matches) == 1:
            return matches[0]

        count = f"{len(matches)} runs on {self.dataset} have" if matches else f"no run on {self.dataset} has exactly"
        problem = f"{count} these options, so nothing is deleted"
        if not runs:
            raise NotStored(f"{problem}; its manifest names no config, so release the whole dataset")
        choices = sorted(run.options for run in matches or runs)
        raise UnknownRun("\n  ".join([f"{problem}; pass one of these:", *choices]))


def read_exact_run(args: argparse.Namespace) -> ExactRun | None:
    """Return the run that the options name, if they name one. No word is ignored: the rest may name another run."""
    has_file = args.config_file is not DEFAULT_CONFIG
    if not has_file and args.config is None:
        return None
    if args.dataset is None or args.changed or args.config == []:
        raise ConfigError("to release one run, write: features gc DATASET [--config-file FILE] [--config KEY=VALUE]")

    from features.cli.short_forms.dotted_keys import full_key  # a plain `gc` needs no config schema

    words = args.config or []
    for word in words:
        if full_key(word.partition("=")[0]).partition(".")[0] not in (*RESULT_KEYS, *DATA_KEYS):
            raise ConfigError(f"{word!r} is not part of a run's name; `features gc DATASET` lists the runs' options")

    # A name drops the quotes of its values. So a pasted one may parse to another name, or not at all.
    names = [parse_name(" ".join([run_name([args.config_file], {}), *words]))]
    with suppress(ConfigError):
        names.append(parse_name(run_name([args.config_file], parse_overrides(words))))
    return ExactRun(args.dataset, tuple(format_options(name, has_file) for name in names))
