"""Finding the config or the manifests that trained a model."""

import os
from collections.abc import Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from features.errors import ConfigError, StoreError
from features.store.lookup.catalogue import Catalogue
from features.store.lookup.naming import ALL_PROJECTS, is_file_of
from features.store.manifest import Manifest
from features.store.retention.trainings import is_training, model_keys
from features.store.runs.identity import parse_name
from features.store.runs.times import latest_first
from features.store.runs.trials import RelatedRuns
from features.user_code.references import is_reference
from features.utils.text.quoting import quote_shell


def needs_own_code(frozen: Any) -> bool:
    """Return whether a stored recipe, or any within it, has a user's `FILE.py:NAME` as its backend."""
    if isinstance(frozen, Mapping):
        return is_reference(frozen.get("backend")) or needs_own_code(list(frozen.values()))
    return isinstance(frozen, list) and any(map(needs_own_code, frozen))


def named_config(library: Catalogue, learned: str) -> Path | None:
    """Return the config file `learned`. A dataset's name is never one: the store chose it."""
    file = Path(parse_name(learned).file)
    if not file.is_file():
        return None
    return None if any(learned in manifest.datasets for manifest in with_all_projects(library).roots) else file


def training_manifests(library: Catalogue, learned: str) -> list[Manifest]:
    """Return the manifests that trained a model of this name: the library's own, or else one other project's.

    The latest run comes first.
    A config whose models are not stored yet is represented by its last finished training. So is one that trains none
    any more, if no other does. Raises ConfigError if several projects have different models of this name.
    """
    is_own_config = bool(runs_of_config(library, learned))
    libraries = [library] if is_own_config else [library, with_all_projects(library)]
    searches = chain(
        (_current_trainings(each, learned) for each in libraries),
        (_former_trainings(each, learned) for each in libraries if not _applies_models(library, learned)),
    )
    roots = latest_first(next(filter(None, searches), []))
    roots = [manifest for manifest in roots if not _is_provisional(library, manifest)] or roots
    newest = {manifest.project: manifest for manifest in reversed(roots)}.values()
    if len({frozenset(model_keys(manifest)) for manifest in newest}) > 1:
        choices = ", ".join(
            sorted(quote_shell(f"{manifest.path}/{next(iter(manifest.datasets))}") for manifest in newest)
        )
        raise ConfigError(f"several projects have a model {learned!r}; choose one of {choices}")
    if len(newest) == 1 and not is_own_config and learned in library.datasets():
        library.roots_of(learned)  # raises if the name stands for two datasets
    return roots


def _is_provisional(library: Catalogue, run: Manifest) -> bool:
    """Return whether a run lacked the weights for one of its models. The others may be stored."""
    return any(library.selection.is_provisional(run, "model", [key]) for key in run.named["model"].values())


def _current_trainings(library: Catalogue, learned: str) -> list[Manifest]:
    return [
        library.selection.last_finished_training(root) or root for root in _named(library, learned) if is_training(root)
    ]


def _former_trainings(library: Catalogue, learned: str) -> list[Manifest]:
    return list(filter(None, (library.selection.last_finished_training(root) for root in _named(library, learned))))


def _applies_models(library: Catalogue, learned: str) -> bool:
    """Return whether the name is that of one of the project's runs with `learned`, whose models then count."""
    return library.selection.project is not None and any(
        root.frozen.get("learned") for root in _named(library, learned)
    )


def _named(library: Catalogue, learned: str) -> list[Manifest]:
    """Return the current manifests that have this name: as their config, dataset, or `PROJECT/DATASET`."""
    return runs_of_config(library, learned) or _runs_on_dataset(library, learned)


def _runs_on_dataset(library: Catalogue, learned: str) -> list[Manifest]:
    name = library.called(learned)
    return [
        manifest
        for manifest in library.roots
        if any(name in (each, f"{manifest.path}/{each}") for each in manifest.datasets)
    ]


def runs_of_config(library: Catalogue, learned: str) -> list[Manifest]:
    """Return the runs that `learned` selects as a config, like --config-file, but without trials on other datasets."""
    if all(str(manifest.identity) != learned for manifest in library.roots) and _runs_on_dataset(library, learned):
        return []
    selected = Catalogue(library.store, library.selection.project or ALL_PROJECTS, learned)
    try:
        runs = [run for run in selected.roots if run.config is not None]
    except StoreError:  # no such config
        return []
    # `run VIDEOS --config clips=i3d` is only named after config.yaml.
    if not (typed := parse_name(learned)).results:
        runs = [run for run in runs if not run.videos or run.config != typed.file]
    related = RelatedRuns(runs)
    return [run for run in runs if not related.with_fewer_overrides(run)]


def chosen_config(library: Catalogue, learned: str, training: Manifest) -> str:
    """Name the config of a training if `learned` could have meant another run; otherwise return ""."""
    typed = parse_name(learned)
    if training.overrides and is_file_of(typed.file, training.config, training):
        is_chosen = typed.overrides != training.overrides
    else:
        is_chosen = len(training_manifests(library, learned)) > 1
    return config_from_here(training) if is_chosen else ""


def config_from_here(manifest: Manifest) -> str:
    """Return the name of a manifest's run, with a path that works in the current folder; "" if it has none."""
    name = manifest.generated if manifest.videos else str(manifest.identity)
    if not name or os.path.isabs(name):  # noqa: PTH117 - overrides may follow the path
        return name or ""
    project = os.path.relpath(manifest.path or os.curdir)
    return name if project == os.curdir else f"{project}/{name}"


def current_version(library: Catalogue, training: Manifest) -> Manifest:
    """Return the current manifest of a training's run, which may be the training itself."""
    is_selected = library.selection.project in (None, training.project)
    runs = (library if is_selected else Catalogue(library.store, training.project)).selection.runs
    return next((run for run in runs if run.name == training.name), training)


def with_all_projects(library: Catalogue) -> Catalogue:
    """Return a catalogue of the same store that is limited to no project or config."""
    return Catalogue(library.store, ALL_PROJECTS)
