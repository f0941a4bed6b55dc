"""The checkpoints that `score` may read: those of its own training, and never by accident those of another."""

import inspect
import os
import re
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from features.extract.user_code import UserCode
from features.models.user_model.checkpoints import Checkpoints
from features.models.user_model.fit_effects import NotRestored
from features.models.user_model.recipe import UserClassRecipe
from features.store.artifact import Artifact
from features.user_code.signatures import read_parameters

BORROWED = "borrowed_checkpoints"  # a statistic of a model: the other trainings whose checkpoints its `fit` read
_TRAINING = re.compile(r"checkpoints/([0-9a-f]{64}(?:/fold-\d+)?(?:\.earlier-\d+)?)")


def checkpoints_parameter(score: Callable[..., Any]) -> inspect.Parameter | None:
    """Return the parameter `checkpoints`, unless it is the state, or its default shows another meaning."""
    for parameter in list(read_parameters(score).values())[1:]:
        if parameter.name == "checkpoints" and (parameter.default is None or parameter.default is parameter.empty):
            return parameter
    return None


def find_trainings(paths: Iterable[Path | str]) -> dict[str, str]:
    """Return `KEY` or `KEY/fold-N` -> one of the paths, for each training whose checkpoints they are in."""
    return {training: path for path in sorted(map(str, paths)) for training in _TRAINING.findall(path)}


def trainings_read(code: UserCode) -> dict[str, str]:
    """Return `find_trainings` of the files that the code has opened, or that its `score` passes to a library."""
    return find_trainings([*code.watch.opened_paths(), *code.files_named_by_score()])


def borrowed_trainings(code: UserCode, own: Path) -> list[str]:
    """Return the statistic `BORROWED`. Call this as soon as `fit` has ended."""
    return sorted(find_trainings(code.watch.opened_paths()).keys() - find_trainings([own]))


class CheckpointReads:
    """Checks whose checkpoints `score` reads. Create it before the first call; `folder` has the model's own."""

    def __init__(self, code: UserCode, recipe: UserClassRecipe, model: Artifact, folder: Path | None) -> None:
        self._code = code
        self._folder = folder
        self._is_trained = recipe.has_fit
        self._own = set(find_trainings([folder])) if folder else {model.key, f"{model.key}/fold-0"}
        self._allowed = self._own | _named_by_options(recipe) | _used_by_training(code, model)

    def check(self) -> None:
        """Keep the model's checkpoints if they were read. Raises NotRestored for another's, as from a pasted path."""
        read = trainings_read(self._code) if self._is_trained else {}
        if others := sorted(read.keys() - self._allowed):
            raise NotRestored(
                f"score reads {os.path.relpath(read[others[0]])}, which belongs to another training "
                f"({self._code.where}); if you mean that file, copy it elsewhere"
            )
        if self._folder and self._folder.is_dir() and self._own & read.keys():
            Checkpoints(self._folder).keep()


def _named_by_options(recipe: UserClassRecipe) -> set[str]:
    """Return the trainings that the config chooses. `files` only lists what the code reads anyway."""
    values = [value for name, value in recipe.options.items() if name != "files"]
    return set(find_trainings(map(str, [*values, recipe.weights and recipe.weights.path])))


def _used_by_training(code: UserCode, model: Artifact) -> set[str]:
    """Return the trainings that `fit` or the constructor reads, such as a teacher's."""
    return {*model.meta["statistics"].get(BORROWED, ()), *find_trainings(code.watch.opened_paths())}
