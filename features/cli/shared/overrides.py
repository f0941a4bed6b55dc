"""The words of --config that select nothing in a command that reads a store.

Such a command picks the keys that name a run, and validates no others. It falls back to a config's other runs if none
has the overrides of the data.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import PurePath
from typing import Any, NamedTuple

from features.errors import ConfigError, StoreError
from features.registry import did_you_mean, names
from features.store.library import Library
from features.store.lookup.naming import filter_by_config
from features.store.manifest import Manifest
from features.store.runs.identity import DATA_KEYS, RESULT_KEYS
from features.store.runs.names import data_overrides, is_dataset_option

# These need no look at the config's schema, which is slow to import and needs the extra `pipeline`.
_READING_KEYS = (*RESULT_KEYS, *DATA_KEYS, "store", "format")


class UnusedOverride(NamedTuple):
    """A word of --config, and why it selects nothing. `reason` ends with what to write instead."""

    word: str
    reason: str


def reject_unused(overrides: Iterable[UnusedOverride]) -> None:
    """Raise ConfigError for the first of these words. The command would otherwise take another run."""
    if unused := next(iter(overrides), None):
        raise ConfigError(f"--config {unused.word}: {unused.reason}")


def unknown_keys(changes: Mapping[str, Any]) -> Iterator[UnusedOverride]:
    """Yield the keys that no config has. Others, such as `device`, are quiet: users repeat the options of a run."""
    for key in changes:
        head = key.partition(".")[0]
        if head in _READING_KEYS:
            continue

        from features.config.schema import Config

        if head not in Config.model_fields:
            hint = did_you_mean(head, [*Config.model_fields, *names("feature")])
            yield UnusedOverride(key, f"no config has the key {head!r}{hint}; correct or remove it")


def unused_dataset_options(changes: Mapping[str, Any], library: Library) -> Iterator[UnusedOverride]:
    """Yield the dataset options that no run of the library's configs had, in its file or as an override."""
    options = sorted(filter(is_dataset_option, data_overrides(changes)))
    if not options:
        return

    with suppress(StoreError):  # the command itself reports an unknown config
        selection = library.selection
        runs = filter_by_config(selection.runs, selection.config) if selection.config else selection.runs
        for word in not_given_to(runs, options):
            yield UnusedOverride(word, "no selected run was given it; remove it, or first pass it to `features run`")


def not_given_to(runs: Iterable[Manifest], words: Iterable[str]) -> list[str]:
    """Return the overrides of the dataset that none of these runs had, in its file or on the command line."""
    given: set[str] = set()
    for run in runs:
        given |= run.identity.data | data_overrides({"dataset": run.asked.get("dataset")})
    known = set(map(_comparable, given))
    return [word for word in words if _comparable(word) not in known]


def _comparable(word: str) -> tuple[str, str]:
    """A manifest has only the last part of a path. Snakemake may have passed `true` on as the text `True`."""
    key, _, value = word.partition("=")
    return key, PurePath(value).name.lower()
