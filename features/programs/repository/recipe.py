"""The config entry of the model `repository`."""

import hashlib
import shlex
from collections.abc import Mapping
from itertools import permutations
from pathlib import Path
from typing import Any, ClassVar, Self

from pydantic import Field

from features.errors import ConfigError
from features.evaluate import caveats
from features.exchange.trainers.layouts import TRAINER_BY_NAME, Trainer
from features.extract.parameters import validate_options
from features.extract.pretrained.clones import clone_problem, find_clone
from features.extract.pretrained.weights import find_weights
from features.pipeline.state.training.model_data import ModelData
from features.programs.packages import missing_packages
from features.programs.recipe import JobRecipe, job_options
from features.recipe import Context, Weights, omitted_at_default
from features.validation import require_known

_CLIP_FILE = "ViT-B-16.pt"
_CLIP_CACHE = "~/.cache/clip"  # where OpenAI's package keeps it


class RepositoryRecipe(JobRecipe):
    """A paper's own code, run on an export of the features.

    trainer    its name in the table of layouts, such as `RTFM`
    args       further words for the command that trains, such as `--max-epoch 100`
    edits      file -> old text -> new text, replaced in this order after our own edits
    chained    set automatically: the old texts of the edits that may depend on their order
    code       set automatically: the authors' commit
    clip       set automatically: CLIP ViT-B/16, if the trainer needs it
    """

    backend: ClassVar[str] = "repository"
    worker: ClassVar[str] = "features.programs.repository.model:RepositoryModel"

    trainer: str
    args: str = ""
    edits: dict[str, dict[str, str]] = Field(default_factory=dict)
    chained: tuple[str, ...] = omitted_at_default(())
    code: Weights
    clip: Weights | None = None

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from an entry such as `{name: repository, trainer: RTFM}`. The clone need not exist."""
        what = f"model {choice.get('label') or cls.backend}"
        options = job_options(what, choice)
        if name := next((name for name in ("chained", "code", "clip") if name in options), ""):
            raise ConfigError(f"{what}: {name!r} is set automatically; to run your own code, use the model 'script'")
        try:
            shlex.split(str(options.get("args", "")))
        except ValueError as error:
            raise ConfigError(f"{what}: 'args' cannot be split into words: {error}") from None

        repository = _find_trainer(what, str(options.get("trainer", ""))).repository
        commit = hashlib.sha256(repository.commit.encode()).hexdigest()
        options["code"] = find_clone(repository.source, commit, context.weights)
        if repository.clip_loader:
            options["clip"] = find_weights(_CLIP_FILE, [*context.weights, Path(_CLIP_CACHE).expanduser()])
        recipe = validate_options(cls, what, options | {"revision": repository.revision})
        chained = [old for _, texts in sorted(recipe.edits.items()) for old in _list_chained(texts)]
        return recipe.model_copy(update={"chained": tuple(chained)})

    @property
    def _trainer(self) -> Trainer:
        return TRAINER_BY_NAME[self.trainer]

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that its export reads."""
        return self._trainer.reads

    @property
    def _is_smoothed(self) -> bool:
        return self._trainer.kind != "clips"

    @property
    def _may_score_classes(self) -> bool:
        return self._trainer.layout == "vadclip"

    @property
    def _pretraining_caveats(self) -> tuple[str, ...]:
        changes = [caveats.CHANGED_TRAINING] if self.args or self.edits else []
        return (caveats.GETS_TEST_LABELS, *changes)

    def _input_problem(self, data: ModelData) -> str:
        return super()._input_problem(data) or clone_problem(self.code, self._trainer.repository.commit)

    def _software_problem(self) -> str:
        repository = self._trainer.repository
        problem = missing_packages(self._python, repository.modules)
        if problem and repository.setup:
            problem = f"needs another Python; run `{repository.setup}`, and set its 'python' to that interpreter"
        return problem and f"{self.trainer} {problem}"


def _list_chained(texts: Mapping[str, str]) -> list[str]:
    """Return a file's old texts in order if one edit can change what another finds. A key ignores a mapping's order."""
    pairs = permutations(texts, 2)
    is_chained = any(_can_overlap(old, text) for old, other in pairs for text in (other, texts[other]))
    return [*texts] if is_chained else []


def _can_overlap(first: str, second: str) -> bool:
    """Return whether one text contains the other, or starts with its end. Planning has no clone to look them up in."""
    sizes = range(1, min(len(first), len(second)))
    is_joined = any(first[-size:] == second[:size] or second[-size:] == first[:size] for size in sizes)
    return is_joined or first in second or second in first


def _find_trainer(what: str, name: str) -> Trainer:
    trainer = TRAINER_BY_NAME.get(name)
    if trainer and not trainer.repository.splits:
        command = f"features export {trainer.kind} --layout {trainer.layout}"
        raise ConfigError(f"{what}: {name} only tests a checkpoint of yours; run the script that `{command}` writes")
    require_known(what, [name], [name for name, each in TRAINER_BY_NAME.items() if each.repository.splits], "trainer")
    return TRAINER_BY_NAME[name]
