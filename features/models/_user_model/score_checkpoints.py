"""The checkpoints that `score` may read: those of its own training, and never by accident those of another."""

import inspect
import os
import re
from collections.abc import Callable, Collection, Iterable
from pathlib import Path
from typing import Any

from features.extract._user_code import UserCode
from features.models._user_model.fit_effects import NotRestored

BORROWED = "borrowed_checkpoints"  # a statistic of a model: the other trainings whose checkpoints its `fit` read
_TRAINING = re.compile(r"checkpoints/([0-9a-f]{64}(?:/fold-\d+)?(?:\.earlier-\d+)?)")


def checkpoints_parameter(score: Callable[..., Any]) -> inspect.Parameter | None:
    """Return the parameter `checkpoints`, unless it is the state, or its default shows another meaning."""
    for parameter in list(inspect.signature(score).parameters.values())[1:]:
        if parameter.name == "checkpoints" and (parameter.default is None or parameter.default is parameter.empty):
            return parameter
    return None


def find_trainings(paths: Iterable[Path | str]) -> dict[str, str]:
    """Return `KEY` or `KEY/fold-N` -> one of the paths, for each training whose checkpoints they are in."""
    return {training: path for path in sorted(map(str, paths)) for training in _TRAINING.findall(path)}


def trainings_read(code: UserCode) -> dict[str, str]:
    """Return `find_trainings` of the files that the code has opened, or that its `score` passes to a library."""
    return find_trainings([*code.watch.opened_paths(), *code.files_named_by_score()])


def reject_other_trainings(code: UserCode, allowed: Collection[str]) -> None:
    """Raise NotRestored if the code has read the checkpoints of any other training, as through a pasted path."""
    for training, path in trainings_read(code).items():
        if training not in allowed:
            raise NotRestored(
                f"score reads {os.path.relpath(path)}, which belongs to another training ({code.where}); "
                "if you mean that file, copy it elsewhere"
            )
