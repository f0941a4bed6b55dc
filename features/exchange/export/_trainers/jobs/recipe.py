"""The config entry of the model `repository`, and what it shares with that of `script`."""

import hashlib
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, ClassVar, Self

from pydantic import Field

from features.errors import ConfigError
from features.evaluate import _caveats
from features.exchange.export._trainers.jobs.table import HOSTED, PIP_NAMES, PLACES
from features.extract.parameters import validate_options
from features.extract.pretrained._clones import find_clone
from features.models.base import ModelRecipe, Workload, entry_parameters
from features.recipe import Context, Weights
from features.utils.quoting import quote_shell
from features.validation import require_known

READS = {"clips": ("clips",), "poses": ("poses", "tracks"), "cubes": ("cubes", "boxes")}
_PRINT_MISSING = "import importlib.util, sys; print(*(m for m in sys.argv[1:] if not importlib.util.find_spec(m)))"


class JobRecipe(ModelRecipe):
    """A program that trains on an export of the features, and scores its test videos.

    seed      its seed
    crop      the one crop of the clip features to export in a trainer's layout, counted from 0
    python    the interpreter of an environment with its packages; by default that of the job. It is not in the key
    revision  set automatically: the version of the export, and of a trainer's edits
    """

    one_class: ClassVar[bool] = False
    _has_scores_by_name: ClassVar[bool] = True
    _gets_whole_dataset: ClassVar[bool] = True
    _computes_in_subprocess: ClassVar[bool] = True
    _unmeasured_minutes: ClassVar[int] = 1440  # few trainers resume

    seed: int = Field(0, ge=0)
    crop: int | None = Field(None, ge=0)
    python: str = Field("", exclude=True)
    revision: int

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that it gets. One command trains and tests, so another test video needs another training."""
        return ("train", "test")

    @property
    def _python(self) -> str:
        return (shutil.which(self.python) or self.python) if self.python else sys.executable

    @property
    def _search_path(self) -> str:
        """The program's PATH, which starts with the commands of its Python environment."""
        return os.pathsep.join(filter(None, [self._python.rpartition(os.sep)[0], *os.get_exec_path()]))

    def _scratch_bytes(self, frames: int, features: Mapping[str, Any]) -> int:
        """Estimate the export of clips, whose rows have 16 frames."""
        if "clips" not in self.reads:
            return 0
        source = features["clips"].source
        crops = (source.crops or 1) if self.crop is None else 1
        return int(frames // 16 * crops * (source.channels or 1024) * 4)

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds to read the scores that the training has stored."""
        return 1e-5 * int(workload.frames.sum())


class RepositoryRecipe(JobRecipe):
    """A paper's own code, run on an export of the features.

    trainer    its name in the table of layouts, such as `RTFM`
    code       set automatically: the authors' commit
    args       further words for the command that trains, such as `--max-epoch 100`
    edits      file -> old text -> new text, replaced after the script's own edits
    """

    backend: ClassVar[str] = "repository"
    worker: ClassVar[str] = "features.exchange.export._trainers.jobs.model:RepositoryModel"

    trainer: str
    code: Weights
    args: str = ""
    edits: dict[str, dict[str, str]] = Field(default_factory=dict)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from an entry such as `{name: repository, trainer: RTFM}`. The clone need not exist."""
        what = f"model {choice.get('label') or cls.backend}"
        options = job_options(what, choice)
        if "code" in options:
            raise ConfigError(f"{what}: 'code' is set automatically; to run your own code, use the model 'script'")
        name = str(options.get("trainer", ""))
        require_known(what, [name], HOSTED, "trainer")
        repository = PLACES[name][2]
        commit = hashlib.sha256(repository.commit.encode()).hexdigest()
        options["code"] = find_clone(repository.source, commit, context.weights)
        try:
            shlex.split(str(options.get("args", "")))
        except ValueError as error:
            raise ConfigError(f"{what}: 'args' cannot be split into words: {error}") from None
        return validate_options(cls, what, options | {"revision": HOSTED[name].revision})

    @property
    def reads(self) -> tuple[str, ...]:
        """The features that its export reads."""
        return READS[PLACES[self.trainer][0]]

    @property
    def trains_on(self) -> tuple[str, ...]:
        """The splits that it gets. LBR-SPR trains on the test videos."""
        return ("test",) if self.trainer == "LBR-SPR" else super().trains_on

    @property
    def _is_smoothed(self) -> bool:
        return PLACES[self.trainer][0] != "clips"

    @property
    def _may_score_classes(self) -> bool:
        return PLACES[self.trainer][1] == "vadclip"

    @property
    def _pretraining_caveats(self) -> tuple[str, ...]:
        changes = [_caveats.CHANGED_TRAINING] if self.args or self.edits else []
        return (_caveats.GETS_TEST_LABELS, *changes)

    def _package_problem(self, uses_this_environment: bool) -> str:
        if not (self.python or uses_this_environment):
            return ""
        hosted = HOSTED[self.trainer]
        problem = missing_packages(self._python, (*hosted.common, *hosted.modules))
        return problem and f"{self.trainer} {problem}"


def job_options(what: str, choice: Mapping[str, Any]) -> dict[str, Any]:
    """Return an entry's options, with an absolute path in `python`."""
    options = entry_parameters(choice)
    if "revision" in options:
        raise ConfigError(f"{what}: 'revision' is set automatically; remove it")
    if os.sep in str(options.get("python", "")):
        python = Path(options["python"]).expanduser()
        options["python"] = str(python.parent.resolve() / python.name)  # its link would leave a virtual environment
    return options


@cache
def missing_packages(python: str, modules: tuple[str, ...]) -> str:
    """Ask an interpreter for the modules, without importing them. Return the problem as a phrase; "" if it has all."""
    if not modules:
        return ""
    try:
        answer = subprocess.run([python, "-c", _PRINT_MISSING, *modules], capture_output=True, text=True, check=True)
    except (OSError, subprocess.CalledProcessError):
        return f"needs Python 3, but {python} does not run; correct its 'python'"
    names = " ".join(PIP_NAMES.get(module, module) for module in answer.stdout.split() if module in modules)
    return names and f"lacks packages; run {quote_shell(python)} -m pip install {names}, or set its 'python'"
