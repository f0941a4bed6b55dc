"""Name resolution across projects and configs.

A name that refers to different things in two configs is ambiguous. The resulting error explains how to choose one.
"""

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
from features.store.runs.identity import RESULT_KEYS, RunName, as_text
from features.utils.files.local_paths import relative_if_inside
from features.utils.text.layout import join_choices
from features.utils.text.quoting import quote_shell

_OVERRIDDEN_KEY = re.compile(r" ([\w.-]+)=")
# The `project` value that selects all projects.
ALL_PROJECTS = "all"
# The config's name for a folder of the user's own videos. In the store, the dataset is named after the folder.
FOLDER_DATASET = "folder"


def config_name(files: Iterable[Path | str], changes: Mapping[str, Any]) -> str:
    """Name a config by its files, relative to the current folder, and the overrides that affect results.

    >>> config_name(["config.yaml"], {"features": {"boxes": "motion"}, "device": "cpu"})
    'config.yaml features={boxes: motion}'
    """
    overrides = [f"{key}={as_text(changes[key])}" for key in RESULT_KEYS if key in changes]
    dotted = sorted(key for key in changes if "." in key and key.partition(".")[0] in RESULT_KEYS)
    overrides += [f"{key}={as_text(changes[key])}" for key in dotted]
    return " ".join([", ".join(relative_if_inside(Path.cwd(), file) for file in files), *overrides])


def current_project(projects: Iterable[str]) -> str | None:
    """Return the ID of the project that contains the current folder, or None if it is not among `projects`."""
    project_ids, folder = set(projects), Path.cwd()
    return next(
        (candidate for ancestor in (folder, *folder.parents) if (candidate := project_id(ancestor)) in project_ids),
        None,
    )


def filter_by_config(runs: Sequence[Manifest], wanted: RunName) -> list[Manifest]:
    """Select the runs of a file that have at least these overrides of the results. The file "" stands for any.

    Raises StoreError if there is none, unless only legacy manifests exist, whose config is unknown.
    """
    selected = _with_overrides(runs, wanted) or _last_generated_as(runs, wanted.config)
    names = dict.fromkeys(str(run.identity) for run in runs if run.config is not None)
    if names and not selected:
        config = wanted.config.strip()
        advice = f"run it first; available: {join_choices(names)}"
        raise StoreError(
            f"the store has no manifest for the config {config!r}{_spelling_hint(config, names)}; {advice}"
        )
    return selected


def _with_overrides(runs: Sequence[Manifest], wanted: RunName) -> list[Manifest]:
    def has_file(run: Manifest) -> bool:
        without_module = run.identity.file.partition(" module=")[0]  # of a workflow that imports this one twice
        return any(is_file_of(wanted.file, file, run) for file in (run.config, without_module))

    of_file = [run for run in runs if not wanted.file or has_file(run)]
    selected = [run for run in of_file if run.config is not None and {*wanted.results} <= {*run.identity.results}]
    if wanted.results:
        return selected
    # `run VIDEOS --config clips=i3d` is only named after the default file.
    return [run for run in selected if not run.videos] or selected


def _last_generated_as(runs: Sequence[Manifest], file: str) -> list[Manifest]:
    """A generated file stands for the run that it was last written for."""
    generated = [run for run in runs if is_file_of(file, run.generated, run)]
    return list({(run.project, *run.datasets): run for run in reversed(generated)}.values())


def _spelling_hint(config: Path | str, names: Iterable[str]) -> str:
    """Suggest a key that a run has overridden for a typed one that none has. A wrong value is no misspelling."""
    known = {key for name in names for key in _OVERRIDDEN_KEY.findall(name)}
    unknown = [key for key in _OVERRIDDEN_KEY.findall(str(config)) if key not in known]
    return next(filter(None, (_similar_key(key, known) for key in unknown)), "")


def _similar_key(key: str, known: Iterable[str]) -> str:
    parent, _, last = key.rpartition(".")
    siblings = [each.rpartition(".")[2] for each in known if each.rpartition(".")[0] == parent]
    return did_you_mean(last, siblings)


def is_file_of(typed: str, recorded: str | None, run: Manifest) -> bool:
    """Return whether a typed path means a file that a run has recorded, which is relative to its project."""
    return bool(recorded) and recorded in (typed, _path_in_project(run.path, os.path.abspath(typed)))  # noqa: PTH100


def has_exact_name(run: Manifest, wanted: RunName) -> bool:
    """Return whether a run has this file, and these overrides of the results and no others."""
    has_file = not wanted.file or is_file_of(wanted.file, run.config, run)
    return has_file and {*wanted.results} == {*run.identity.results}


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
    configs = {name: name for name in (str(manifest.identity) for manifest in roots)}
    scope, option, choices = (
        ("project", "--project", projects) if len(projects) > 1 else ("config", "--config-file", configs)
    )
    quoted = join_choices(map(quote_shell, choices.values()))  # quoted so that they can be pasted into a shell
    return StoreError(
        f"{what} differs between the {scope}s {quoted}; choose one with {option} (in Python, {scope}= in features.open)"
    )
