"""Finding the config or the manifests that trained a model."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from features._user_code.references import is_reference
from features.errors import ConfigError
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

    Raises ConfigError if several projects have different models of this name.
    """

    def matching(library: Library) -> list[Manifest]:
        name = library.called(learned)
        return [root for root in library.roots if is_training(root) and _has_name(root, name)]

    is_own_config = any(root.config == learned for root in library.roots)
    roots = matching(library) or ([] if is_own_config else matching(with_all_projects(library)))
    newest = {root.project: root for root in reversed(roots)}.values()
    if len({frozenset(root.named["model"].values()) for root in newest}) > 1:
        choices = ", ".join(sorted(quote_shell(f"{root.path}/{next(iter(root.datasets))}") for root in newest))
        raise ConfigError(f"several projects have a model {learned!r}; choose one of {choices}")
    if len(newest) == 1 and not any(root.config == learned for root in roots) and learned in library.datasets():
        library.roots_of(learned)  # raises if the name stands for two datasets
    return roots


def _has_name(root: Manifest, name: str) -> bool:
    return name == root.config or any(name in (dataset, f"{root.path}/{dataset}") for dataset in root.datasets)


def is_training(root: Manifest) -> bool:
    return bool(root.named.get("model")) and not root.frozen.get("learned")


def with_all_projects(library: Library) -> Library:
    return Library(library.store, ALL_PROJECTS)
