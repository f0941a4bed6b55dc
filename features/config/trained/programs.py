"""The programs in a trained model's recipes: AlphaPose checkouts and OpenMMLab configs.

Their recorded paths come from a store, so they are never used. Each is replaced with the user's own copy of the same
files, from their configs, their earlier runs or their weights folders.
"""

import json
import zipfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from features.config.files.own_configs import leaves_folder
from features.config.stages import find_recipe_class
from features.errors import FeaturesError
from features.extract.adapters.openmmlab import OpenMMLabRecipe, find_config
from features.extract.poses.alphapose import PROGRAM, AlphaPoseRecipe, implicit_files, locate_checkout
from features.recipe import Weights, recipe_json

Frozen = Mapping[str, Any]
PLAN_FILES = ("work/plans/*/plan.zip", "work/*/plans/*/plan.zip")


def programs_in(frozen: Any) -> Iterator[Frozen]:
    """Yield the frozen recipes, at any depth, that run a program."""
    if isinstance(frozen, Mapping) and _program_fields(frozen):
        yield frozen
    if isinstance(frozen, Mapping | list):
        for entry in frozen.values() if isinstance(frozen, Mapping) else frozen:
            yield from programs_in(entry)


def _program_fields(frozen: Frozen) -> tuple[str, ...]:
    """Return the parameters of a frozen recipe that locate what it runs; () if it is not such a recipe."""
    if frozen.keys() != {"kind", "backend", "version", "parameters"}:
        return ()
    with suppress(FeaturesError):  # an unknown recipe is rejected when it is rebuilt
        recipe = find_recipe_class(frozen["kind"], frozen["backend"])
        if issubclass(recipe, AlphaPoseRecipe):
            return "cfg", "checkpoint", "own", "checkout"  # AlphaPose unpickles its checkpoints
        if issubclass(recipe, OpenMMLabRecipe):
            return ("config",)
    return ()


def _files(recipe: Frozen) -> list[Frozen]:
    """Return the frozen `Weights` of a recipe's program."""
    values = [recipe["parameters"][name] for name in _program_fields(recipe) if name != "checkout"]
    return [file for value in values for file in (value if isinstance(value, list) else [value])]


def _is_installed(recipe: Frozen) -> bool:
    """Return whether a program is still where one of the user's configs or runs found it."""
    paths = [file["path"] for file in _files(recipe)]
    if checkout := recipe["parameters"].get("checkout"):
        paths += [checkout["python"], Path(checkout["folder"], PROGRAM)]
    return all(path and Path(path).is_file() for path in paths)


@dataclass
class OwnPrograms:
    """The programs that the user has chosen.

    configured  returns the frozen recipes of their configs; only called if a model needs a program
    weights     their weights folders
    project     their project folder, whose plans record what its runs used
    missing     the recipes for which `replace` found no program
    """

    configured: Callable[[], Iterable[Frozen]]
    weights: Sequence[Path]
    project: Path
    missing: list[Frozen] = field(default_factory=list)

    def substitute(self, frozen: Any) -> Any:
        """Put the user's programs into frozen recipes. Those in `missing` are left as they are, and must not be run."""
        if isinstance(frozen, list):
            return [self.substitute(entry) for entry in frozen]
        if not isinstance(frozen, Mapping):
            return frozen
        entries = {name: self.substitute(entry) for name, entry in frozen.items()}
        if not (names := _program_fields(frozen)):
            return entries
        digests = [file["sha256"] for file in _files(frozen)]
        for own in self._candidates(frozen):
            if [file["sha256"] for file in _files(own)] == digests and _is_installed(own):
                located = {name: own["parameters"][name] for name in names}
                return {**entries, "parameters": entries["parameters"] | located}
        self.missing.append(entries)
        return entries

    def _candidates(self, recipe: Frozen) -> Iterator[Frozen]:
        yield from (own for own in self._chosen if _program_fields(own) == _program_fields(recipe))
        with suppress(FeaturesError):
            yield {**recipe, "parameters": recipe_json(self._in_weights_folders(recipe), places=True)}

    @cached_property
    def _chosen(self) -> list[Frozen]:
        return [*programs_in([*self.configured(), *_planned_recipes(self.project)])]

    def _in_weights_folders(self, recipe: Frozen) -> dict[str, Any]:
        """Locate a program by the names of its files, as a config without further settings would."""
        recorded = recipe["parameters"]
        if any(leaves_folder(file["name"]) for file in _files(recipe)):
            raise FeaturesError("only a config can name a file outside the weights folders")
        if "checkout" not in _program_fields(recipe):
            return {"config": self._find_config(recorded["config"]["name"], recipe["backend"])}
        files = locate_checkout({name: recorded[name]["name"] for name in ("cfg", "checkpoint")}, self.weights)
        return {**files, "own": implicit_files(files["checkout"].folder, recorded["detector"], recorded["track"])}

    def _find_config(self, recorded: str, package: str) -> Weights:
        """Find an OpenMMLab config, but not in the current folder, which may hold other people's stores and data."""
        name = Path(recorded).as_posix()  # without a leading `./`, the weights folders come first
        if name.endswith(".py") and not any((folder / name).is_file() for folder in self.weights):
            raise FeaturesError("only a config can name a file outside the weights folders")
        return find_config(name, package, self.weights)


def _planned_recipes(project: Path) -> Iterator[Frozen]:
    """Yield the recipes of a project's plans, newest first, except those that were loaded from a store."""
    files = (file for pattern in PLAN_FILES for file in project.glob(pattern))
    for file in sorted(files, key=lambda file: file.parent.name, reverse=True):
        with suppress(OSError, ValueError, KeyError, zipfile.BadZipFile), zipfile.ZipFile(file) as plan:
            frozen = json.loads(plan.read("plan.json"))["frozen"]
            if not frozen["learned"]:
                yield frozen
