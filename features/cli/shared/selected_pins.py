"""The pins that the --config-file and --config of `features pin --remove` select. A doubt removes none."""

import argparse
import os
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.cli.shared import stores
from features.cli.shared.arguments import DEFAULT_CONFIG
from features.cli.shared.configs import parse_overrides
from features.cli.shared.overrides import not_given_to, unknown_keys
from features.errors import ConfigError, NotStored, StoreError
from features.store.garbage.versions import group_by_run
from features.store.library import Library, UnpinnedLibrary
from features.store.lookup.naming import ALL_PROJECTS, has_exact_name
from features.store.manifest import Manifest
from features.store.retention.pins import Pin, holder_id
from features.store.retention.roles import Role, role_of
from features.store.runs.names import data_overrides, format_options, run_name, selecting_options
from features.store.runs.trials import RelatedRuns
from features.store.store import Store
from features.utils.files.paths import expand_path
from features.utils.text.layout import join_first


def select_pins(args: argparse.Namespace, store: Store, dataset: str, pins: Sequence[Pin]) -> list[Pin]:
    """Of a dataset's pins, keep those of the run that `gc` would select, or else of the one that the options mean.

    Raises NotStored if it is not pinned or ambiguous, and ConfigError if a word of --config selects nothing.
    """
    changes = parse_overrides(args.config)
    if unknown := next(unknown_keys(changes), None):
        raise ConfigError(f"nothing is unpinned, because {unknown.reason}")

    # A pin may be of another project's results, whose config it then has.
    library = stores.select_names(args, store, ALL_PROJECTS, UnpinnedLibrary)
    library.selection.load_manifests()
    projects = {each for pin in pins for each in (pin.manifest.project, holder_id(pin.manifest))}
    stored = _stored_runs(library, projects, dataset)
    pinned = [_pinned_run(pin, stored) for pin in pins]
    runs = [*stored, *pinned]
    if unused := _unused_data_overrides(changes, runs):
        raise _not_pinned(f"no run on {dataset!r} was given {join_first(unused)}", pinned)
    if library.selection.config is None:
        if not data_overrides(changes):
            return list(pins)
        # Overrides of the data name a run of config.yaml, as in `gc`.
        library = UnpinnedLibrary(store, ALL_PROJECTS, run_name([args.config_file], changes))

    versions = _selected_versions(args, library, changes, _group_by_project(runs))
    selected = [pin for pin, run in zip(pins, pinned, strict=True) if any(run is each for each in versions)]
    if not selected:
        raise _not_pinned(f"{str(library.selection.config)!r} is not pinned on {dataset!r}", pinned)
    return selected


def _stored_runs(library: Library, projects: set[str], dataset: str) -> list[Manifest]:
    """Return the current and earlier versions of these projects' runs on a dataset."""
    stored = library.selection.versions
    return [run for run in stored if run.project in projects and dataset in run.datasets]


def _pinned_run(pin: Pin, runs: Sequence[Manifest]) -> Manifest:
    """Return the run of a pin. A pin in a store that the project only reads lacks the overrides."""
    if role_of(pin.name) is not Role.READER_PIN:
        return pin.manifest
    versions = [run for run in runs if (run.project, run.recipes) == (pin.manifest.project, pin.manifest.recipes)]
    return min(versions, key=lambda run: abs(run.time - pin.manifest.time), default=pin.manifest)


def _unused_data_overrides(changes: Mapping[str, Any], runs: Sequence[Manifest]) -> list[str]:
    """Return the overrides of the data that no run had. A reader would fall back to other runs."""
    words = data_overrides(changes)
    unused = not_given_to(runs, sorted(word for word in words if word.startswith("dataset")))
    for word in (word for word in words if word.startswith("root=")):
        if not any(word in run.identity.data or _may_have_read(run, changes["root"]) for run in runs):
            unused.append(word)
    return unused


def _may_have_read(run: Manifest, root: object) -> bool:
    """Return whether a run read this folder. Manifests from before 0.9.0 lack that of a benchmark."""
    folder = run.folder or run.place
    if not folder:
        return not run.data_digest or not root
    return os.path.realpath(Path(run.path, folder)) == os.path.realpath(expand_path(str(root)))


def _group_by_project(runs: Sequence[Manifest]) -> list[list[Manifest]]:
    groups = defaultdict(list)
    for run in runs:
        groups[run.project].append(run)
    return list(groups.values())


def _selected_versions(
    args: argparse.Namespace, library: Library, changes: Mapping[str, Any], by_project: Sequence[Sequence[Manifest]]
) -> list[Manifest]:
    """Return the versions of the run that the options select in each project."""
    versions = []
    for runs in by_project:
        versions += _exact_versions(args, library, runs) or _implied_versions(library, changes, runs)
    return versions


def _exact_versions(args: argparse.Namespace, library: Library, runs: Sequence[Manifest]) -> list[Manifest]:
    """Return the versions of the run that `gc` would select in a project, if any. Raises NotStored for several runs."""
    assert library.selection.config
    options = format_options(library.selection.config, with_file=args.config_file is not DEFAULT_CONFIG)
    numbered = {str(number): run for number, run in enumerate(runs)}
    matches = [run for run in group_by_run(numbered) if options in run.spellings]
    if len(matches) > 1:
        choices = " or ".join(sorted(f"`{run.options}`" for run in matches))
        raise NotStored(f"{len(matches)} runs have these options, so nothing is unpinned; pass {choices}")
    return [numbered[number] for run in matches for number in run.manifests]


def _implied_versions(library: Library, changes: Mapping[str, Any], runs: Sequence[Manifest]) -> list[Manifest]:
    """Return the versions of the run that options mean although they omit or repeat where its data is.

    A reader would also accept a trial with further overrides, or a run on other data. Those keep their pins.
    """
    wanted = library.selection.config
    assert wanted
    related = RelatedRuns(runs)

    def is_implied(run: Manifest) -> bool:
        if not has_exact_name(run, wanted) or _unused_data_overrides(changes, [run]):
            return False
        return run.identity.data <= wanted.data or not related.with_fewer_overrides(run)

    implied = set()
    with suppress(StoreError):  # the config has no manifest left
        implied = {run.name for run in library.roots if is_implied(run)}
    return [run for run in runs if run.name in implied]


def _not_pinned(problem: str, pinned: Sequence[Manifest]) -> NotStored:
    options = join_first(dict.fromkeys(f"`{selecting_options(run)}`" for run in pinned))
    return NotStored(f"{problem}, so nothing is unpinned; pass {options}, or neither option to unpin all")
