"""Name resolution across projects and configs.

A name that refers to different things in two configs is ambiguous. The resulting error explains how to choose one.
"""

import json
import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import Any

from features.errors import StoreError
from features.registry import did_you_mean
from features.store.manifest import Manifest, project_id
from features.utils.files.local_paths import relative_if_inside
from features.utils.text.layout import join_choices
from features.utils.text.quoting import quote_shell

_OVERRIDDEN_KEY = re.compile(r" ([\w.-]+)=")
# The `project` value that selects all projects.
ALL_PROJECTS = "all"
# Config keys that determine what is computed, as opposed to where and on which machine.
RESULT_KEYS = ("limit", "features", "models", "learned", "only", "protocols")
# Config keys that determine which data is read.
DATA_KEYS = ("dataset", "published", "root")
# The config's name for a folder of the user's own videos. In the store, the dataset is named after the folder.
FOLDER_DATASET = "folder"
# The space before each override in a config's name.
OVERRIDE_START = rf" (?=(?:{'|'.join(RESULT_KEYS + DATA_KEYS)})(?:\.[^=]*)?=)"


def config_name(files: Iterable[Path | str], changes: Mapping[str, Any]) -> str:
    """Name a config by its files, relative to the current folder, and the overrides that affect results.

    >>> config_name(["config.yaml"], {"features": {"boxes": "motion"}, "device": "cpu"})
    'config.yaml features={boxes: motion}'
    """
    overrides = [f"{key}={as_text(changes[key])}" for key in RESULT_KEYS if key in changes]
    dotted = sorted(key for key in changes if "." in key and key.partition(".")[0] in RESULT_KEYS)
    overrides += [f"{key}={as_text(changes[key])}" for key in dotted]
    return " ".join([", ".join(relative_if_inside(Path.cwd(), file) for file in files), *overrides])


def work_folder_name(dataset: str) -> str:
    """Return the name of a dataset's work folder. It has no braces, so it is never taken for `{dataset}`.

    >>> work_folder_name("cam{1}")
    'cam(1)'
    """
    return dataset.replace("{", "(").replace("}", ")")


def as_text(value: Any) -> str:
    """Format a value as on a command line. Snakemake passes numbers as strings, so `90` and `"90"` must match."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{name}: {as_text(entry)}" for name, entry in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(as_text, value)) + "]"
    return str(value) if isinstance(value, str | Path) else json.dumps(value, default=str)


def current_project(projects: Iterable[str]) -> str | None:
    """Return the ID of the project that contains the current folder, or None if it is not among `projects`."""
    project_ids, folder = set(projects), Path.cwd()
    return next(
        (candidate for ancestor in (folder, *folder.parents) if (candidate := project_id(ancestor)) in project_ids),
        None,
    )


def filter_by_config(roots: Sequence[Manifest], config: Path | str) -> list[Manifest]:
    """Select the manifests of one config in each project: by exact name, or else by file name with any overrides.

    Legacy project-wide manifests are always kept, because their config is unknown. Raises StoreError if only other
    configs have manifests.
    """
    names = dict.fromkeys(manifest.origin or manifest.config for manifest in roots if manifest.config is not None)
    exact = {manifest.project for manifest in roots if is_name_of(config, manifest.config, manifest, exact=True)}
    selected = [
        manifest
        for manifest in roots
        if manifest.config is None or is_name_of(config, manifest.config, manifest, manifest.project in exact)
    ]
    if names and all(manifest.config is None for manifest in selected):
        advice = f"run it first; available: {join_choices(names)}"
        raise StoreError(
            f"the store has no manifest for the config {str(config)!r}{_spelling_hint(config, names)}; {advice}"
        )
    return selected


def _spelling_hint(config: Path | str, names: Iterable[str]) -> str:
    """Suggest a key that a run has overridden for a typed one that none has. A wrong value is no misspelling."""
    known = {key for name in names for key in _OVERRIDDEN_KEY.findall(name)}
    unknown = [key for key in _OVERRIDDEN_KEY.findall(str(config)) if key not in known]
    return next(filter(None, (_similar_key(key, known) for key in unknown)), "")


def _similar_key(key: str, known: Iterable[str]) -> str:
    parent, _, last = key.rpartition(".")
    siblings = [each.rpartition(".")[2] for each in known if each.rpartition(".")[0] == parent]
    return did_you_mean(last, siblings)


def is_name_of(config: Path | str, name: str | None, manifest: Manifest, exact: bool = False) -> bool:
    """Return whether a name in a manifest is that of a typed config: with any further overrides, unless `exact`."""
    file, *overrides = re.split(OVERRIDE_START, str(config), maxsplit=1)
    spellings = (str(config), " ".join([_path_in_project(manifest.path, os.path.abspath(file)), *overrides]))  # noqa: PTH100
    if exact or not name:
        return name in spellings
    return any(f"{name} ".startswith(f"{each} ") for each in spellings)


@lru_cache(maxsize=256)
def _path_in_project(project: str, absolute_path: str) -> str:
    """Cached, because all manifests of a project ask for the same path, and `pathlib` is slow."""
    return relative_if_inside(Path(project), absolute_path)


def resolve_folder_alias(roots: Sequence[Manifest], name: str) -> str:
    """Replace the alias `folder` at the start of a name with the dataset's name in the store.

    Raises StoreError if the alias matches several datasets.
    """
    head, slash, rest = name.partition("/")
    if head != FOLDER_DATASET or any(head in manifest.datasets for manifest in roots):
        return name
    datasets = sorted({dataset for manifest in roots if _is_folder(manifest) for dataset in manifest.datasets})
    if len(datasets) > 1:
        raise StoreError(f"{FOLDER_DATASET!r} matches several datasets; choose one of: {join_choices(datasets)}")
    return f"{datasets[0]}{slash}{rest}" if datasets else name


def _is_folder(manifest: Manifest) -> bool:
    """Return whether the config has `dataset: folder` without an explicit name."""
    setting = manifest.asked.get("dataset")
    return bool(manifest.place) and not (isinstance(setting, Mapping) and setting.get("as"))


def drop_replaced_datasets(roots: Sequence[Manifest]) -> list[Manifest]:
    """Drop from legacy project-wide manifests the datasets that a per-config manifest now covers."""
    replaced = {
        (manifest.project, dataset)
        for manifest in roots
        if manifest.config is not None
        for dataset in manifest.datasets
    }
    replaced |= {
        (old.project, FOLDER_DATASET)
        for old in roots
        if old.config is None
        for new in roots
        if _is_renamed_folder(old, new)
    }
    return [manifest if manifest.config is not None else _drop_datasets(manifest, replaced) for manifest in roots]


def _is_renamed_folder(old: Manifest, new: Manifest) -> bool:
    """Return whether `new` lists videos of the legacy manifest's `folder` dataset under their folder's name."""
    old_videos = old.datasets.get(FOLDER_DATASET, {}) if old.project == new.project and _is_folder(new) else {}
    return any(not set(old_videos.values()).isdisjoint(videos.values()) for videos in new.datasets.values())


def _drop_datasets(manifest: Manifest, replaced: set[tuple[str, str]]) -> Manifest:
    """Return a manifest without the datasets that `replaced` lists as (project, dataset)."""
    datasets = [dataset for project, dataset in replaced if project == manifest.project]

    def kept[Entry](names: Mapping[str, Entry]) -> dict[str, Entry]:
        """Drop the names that equal one of these datasets or start with `dataset/`."""
        prefixes = tuple(f"{dataset}/" for dataset in datasets)
        return {name: entry for name, entry in names.items() if not f"{name}/".startswith(prefixes)}

    named = {kind: kept(names) for kind, names in manifest.named.items()}
    return replace(manifest, datasets=kept(manifest.datasets), features=kept(manifest.features), named=named)


def filter_by_dataset(roots: Sequence[Manifest], dataset: str) -> list[Manifest]:
    """Return the manifests that list a dataset.

    Raises StoreError if two of them have no video in common, which means that the name refers to two datasets.
    """
    manifests = [manifest for manifest in roots if dataset in manifest.datasets]
    non_empty = [manifest for manifest in manifests if manifest.datasets[dataset]]
    for other in non_empty[1:]:
        first, second = non_empty[0].datasets[dataset], other.datasets[dataset]
        if first != second and set(first.values()).isdisjoint(second.values()):
            raise ambiguity_error(f"the dataset {dataset!r}", [non_empty[0], other])
    return manifests


def ambiguity_error(what: str, roots: Sequence[Manifest]) -> StoreError:
    """Build the error for a name that differs between these manifests, with advice on how to choose one."""
    projects = {manifest.project: manifest.path for manifest in roots}
    configs = {manifest.config: manifest.config or "" for manifest in roots}
    if len(configs) == 1:  # the same file was generated with different overrides
        configs = {manifest.origin: manifest.origin or manifest.config or "" for manifest in roots}
    scope, option, choices = (
        ("project", "--project", projects) if len(projects) > 1 else ("config", "--config-file", configs)
    )
    quoted = join_choices(map(quote_shell, choices.values()))  # quoted so that they can be pasted into a shell
    return StoreError(
        f"{what} differs between the {scope}s {quoted}; choose one with {option} (in Python, {scope}= in features.open)"
    )
