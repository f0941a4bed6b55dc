"""Which names are used: those of one project or of all, and of one config or of all.

If two configs mean different things by one name, nobody can tell which is meant. That is an error, and its message says
how to choose.
"""

import json
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, TypeVar

from features.errors import StoreError
from features.store.manifest import Root, project_id
from features.utils.quoting import in_shell

# Stands for all projects, where a project can be chosen.
ALL = "all"
# The config's keys that say what is computed. The others say where, and on which machine.
RESULT_KEYS = ("features", "models", "learned", "only", "protocols")
# What a config calls a folder of the user's own videos. In a store, it has the name of the folder.
OWN_VIDEOS = "folder"
Entry = TypeVar("Entry")


def config_name(files: Iterable[Path | str], changes: Mapping[str, Any]) -> str:
    """The name of a config: its files, relative to the current folder, and the changed keys that say what is computed.

    >>> config_name(["config.yaml"], {"features": {"boxes": "motion"}, "device": "cpu"})
    'config.yaml features={boxes: motion}'
    """
    asked = [f"{key}={_as_text(changes[key])}" for key in RESULT_KEYS if key in changes]
    return " ".join([", ".join(_relative(Path.cwd(), file) for file in files), *asked])


def _as_text(value: Any) -> str:
    """A value as on a command line. Snakemake reads numbers there as text, so `90` and `"90"` must give the same."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{name}: {_as_text(entry)}" for name, entry in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(_as_text, value)) + "]"
    return value if isinstance(value, str) else json.dumps(value)


def _relative(folder: Path, file: Path | str) -> str:
    """A path relative to `folder` if it is in it, else the absolute path."""
    path = Path(os.path.normpath(Path(file).absolute()))
    return str(path.relative_to(folder) if path.is_relative_to(folder) else path)


def current_project(projects: Iterable[str]) -> str | None:
    """The id of the project that the current folder belongs to. None if it belongs to none of `projects`."""
    known, folder = set(projects), Path.cwd()
    return next((found for place in (folder, *folder.parents) if (found := project_id(place)) in known), None)


def of_config(roots: Sequence[Root], config: Path | str) -> list[Root]:
    """The roots of one config: with exactly this name, or else of this file with any changed keys.

    Old roots of whole projects are kept, since nobody knows which config wrote them. Raises StoreError if there are
    only roots of other configs.
    """
    names = {
        root.config: (str(config), _relative(Path(root.path), config)) for root in roots if root.config is not None
    }
    exact = [name for name, wanted in names.items() if name in wanted]
    found = exact or [name for name, wanted in names.items() if name.startswith(tuple(f"{each} " for each in wanted))]
    if names and not found:
        raise StoreError(f"no names by the config {str(config)!r}; run it, or choose one of: {', '.join(names)}")
    return [root for root in roots if root.config in (None, *found)]


def own_videos(roots: Sequence[Root], name: str) -> str:
    """A name of a data set, or one that begins with it. `folder` becomes the name that the store has for it.

    Raises StoreError if configs call several data sets so.
    """
    begin, slash, rest = name.partition("/")
    if begin != OWN_VIDEOS or any(begin in root.datasets for root in roots):
        return name
    found = sorted({dataset for root in roots if _is_folder(root) for dataset in root.datasets})
    if len(found) > 1:
        raise StoreError(f"configs call several data sets {OWN_VIDEOS!r}; name one: {', '.join(found)}")
    return f"{found[0]}{slash}{rest}" if found else name


def _is_folder(root: Root) -> bool:
    """True if the config says `dataset: folder`, and gives no other name."""
    said = root.asked.get("dataset")
    return bool(root.place) and not (isinstance(said, Mapping) and said.get("as"))


def without_replaced(roots: Sequence[Root]) -> list[Root]:
    """The roots. Old roots of whole projects lose the data sets that a config of the project has named since."""
    since = {(root.project, dataset) for root in roots if root.config is not None for dataset in root.datasets}
    since |= {(old.project, OWN_VIDEOS) for old in roots if old.config is None for new in roots if _renamed(old, new)}
    return [root if root.config is not None else _without(root, since) for root in roots]


def _renamed(old: Root, new: Root) -> bool:
    """True if the new root has videos of the data set `folder` in an old root. Each folder has its own name since."""
    former = old.datasets.get(OWN_VIDEOS, {}) if old.project == new.project and _is_folder(new) else {}
    return any(not set(former.values()).isdisjoint(videos.values()) for videos in new.datasets.values())


def _without(root: Root, since: set[tuple[str, str]]) -> Root:
    datasets = [dataset for project, dataset in since if project == root.project]

    def kept(names: Mapping[str, Entry]) -> dict[str, Entry]:
        """The names that are not those of these data sets, and do not begin with `dataset/`."""
        begins = tuple(f"{dataset}/" for dataset in datasets)
        return {name: entry for name, entry in names.items() if not f"{name}/".startswith(begins)}

    named = {kind: kept(names) for kind, names in root.named.items()}
    return replace(root, datasets=kept(root.datasets), features=kept(root.features), named=named)


def same_dataset(roots: Sequence[Root], dataset: str) -> list[Root]:
    """The roots that name a data set.

    Raises StoreError if two of them have no video in common: then the name means two data sets.
    """
    found = [root for root in roots if dataset in root.datasets]
    filled = [root for root in found if root.datasets[dataset]]
    for other in filled[1:]:
        first, second = filled[0].datasets[dataset], other.datasets[dataset]
        if first != second and set(first.values()).isdisjoint(second.values()):
            raise ambiguous(f"the data set {dataset!r}", [filled[0], other])
    return found


def ambiguous(what: str, roots: Sequence[Root]) -> StoreError:
    """The error to raise if a name means something else in each of these roots. It says how to choose one."""
    projects = {root.project: root.path for root in roots}
    configs = {root.config: root.config or "" for root in roots}
    word, option, known = (
        ("project", "--project", projects) if len(projects) > 1 else ("config", "--config-file", configs)
    )
    listed = ", ".join(map(in_shell, known.values()))  # to be typed as they stand here
    return StoreError(
        f"{what} means something else to each {word} of: {listed}; choose one with {option} in a "
        f"command, {word}= in features.open"
    )


def matches(recipe: Any, wanted: str | Mapping[str, Any]) -> bool:
    """True if a recipe, or one nested in it, has a backend of this name, or all of these parameters.

    >>> boxes = {"backend": "merge", "parameters": {"motion": {"backend": "gradient", "parameters": {"blur": 5}}}}
    >>> matches(boxes, "gradient"), matches(boxes, {"motion": {"blur": 5}}), matches(boxes, {"blur": 3})
    (True, True, False)
    """
    asked = {"backend": wanted} if isinstance(wanted, str) else wanted
    return all(_has(recipe, name, value) for name, value in asked.items())


def _has(recipe: Any, name: str, value: Any) -> bool:
    if not isinstance(recipe, Mapping):
        return False
    value = list(value) if isinstance(value, tuple) else value  # as in JSON
    here = name in recipe and (matches(recipe[name], value) if isinstance(value, Mapping) else recipe[name] == value)
    return here or any(_has(entry, name, value) for entry in recipe.values())
