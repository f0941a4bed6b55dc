"""Finding the config or the manifests that trained a model."""

from collections.abc import Mapping
from itertools import chain
from pathlib import Path
from typing import Any

from features._user_code.references import is_reference
from features.errors import ConfigError
from features.store._retention.trainings import is_training
from features.store.library import Library
from features.store.manifest import Manifest
from features.store.naming import ALL_PROJECTS
from features.utils.quoting import quote_shell


def needs_own_code(frozen: Any) -> bool:
    if isinstance(frozen, Mapping):
        return is_reference(frozen.get("backend")) or needs_own_code(list(frozen.values()))
    return isinstance(frozen, list) and any(map(needs_own_code, frozen))


def named_config(library: Library, learned: str) -> Path | None:
    """Return the config file `learned`. A dataset's name is never one: the store chose it."""
    if not Path(learned).is_file():
        return None
    return None if any(learned in root.datasets for root in with_all_projects(library).roots) else Path(learned)


def training_manifests(library: Library, learned: str) -> list[Manifest]:
    """Return the manifests that trained a model of this name: the library's own, or else one other project's.

    A config whose models are not stored yet is represented by its last finished training. So is one that trains none
    any more, if no other does. Raises ConfigError if several projects have different models of this name.
    """
    is_own_config = any(root.config == learned for root in library.roots)
    libraries = [library] if is_own_config else [library, with_all_projects(library)]
    searches = chain(
        (_current_trainings(each, learned) for each in libraries),
        (_former_trainings(each, learned) for each in libraries if not _applies_models(library, learned)),
    )
    roots = sorted(next(filter(None, searches), []), key=lambda root: root.time, reverse=True)
    newest = {root.project: root for root in reversed(roots)}.values()
    if len({frozenset(root.named["model"].values()) for root in newest}) > 1:
        choices = ", ".join(sorted(quote_shell(f"{root.path}/{next(iter(root.datasets))}") for root in newest))
        raise ConfigError(f"several projects have a model {learned!r}; choose one of {choices}")
    if len(newest) == 1 and not any(root.config == learned for root in roots) and learned in library.datasets():
        library.roots_of(learned)  # raises if the name stands for two datasets
    return roots


def _current_trainings(library: Library, learned: str) -> list[Manifest]:
    return [library._last_finished_training(root) or root for root in _named(library, learned) if is_training(root)]


def _former_trainings(library: Library, learned: str) -> list[Manifest]:
    return list(filter(None, map(library._last_finished_training, _named(library, learned))))


def _applies_models(library: Library, learned: str) -> bool:
    """Return whether the name is that of one of the project's runs with `learned`, whose models then count."""
    return library._project is not None and any(root.frozen.get("learned") for root in _named(library, learned))


def _named(library: Library, learned: str) -> list[Manifest]:
    """Return the current manifests that have this name: as their config, dataset, or `PROJECT/DATASET`."""
    name = library.called(learned)
    return [
        root
        for root in library.roots
        if name == root.config or any(name in (dataset, f"{root.path}/{dataset}") for dataset in root.datasets)
    ]


def current_version(library: Library, training: Manifest) -> Manifest:
    """Return the manifest of the last run of a training's config, which may be the training itself."""
    return library._read_manifest(training.name) if training.name in library._store_by_manifest else training


def with_all_projects(library: Library) -> Library:
    return Library(library.store, ALL_PROJECTS)
