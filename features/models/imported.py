"""The model `import`: scores that another program computed."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar, Self

from pydantic import Field

from features.datasets.discovery.links import files_once
from features.errors import ConfigError
from features.extract.parameters import validate_options
from features.models.base import ModelRecipe, Workload, entry_parameters
from features.recipe import Context, Weights, omitted_at_default
from features.store.digest import digest
from features.user_code.running.opened_files import content_digest

SEED = "{seed}"
SEEDS_ADVICE = f'write e.g. file: "scores-{SEED}.npz", seeds: [0, 1, 2]'


class ScoreImportRecipe(ModelRecipe):
    """Scores from a file.

    file         a file or folder of scores, in any form that `features audit` reads
    list         the order of the videos, if all are in one row
    column       the column of scores, if a table has several
    classes      the columns with scores per class; each is named after its anomaly class, or `normal`
    scores_from  the frame of each video's first score, counted from 0, if the first or last frames have none
    smoothed     whether the program has smoothed the scores, so that no protocol smooths them again
    seed         replaces `{seed}` in `file` and `list`; usually set by `seeds`
    """

    backend: ClassVar[str] = "import"
    worker: ClassVar[str] = "features.pipeline.steps.imported_scores:ImportedScores"
    reads: ClassVar[tuple[str, ...]] = ()
    trains_on: ClassVar[tuple[str, ...]] = ()
    uses_gpu: ClassVar[bool] = False
    scoring_revision: ClassVar[int] = 1  # 0.17.0 stored scores of files that may belong to other videos
    _gets_model_data: ClassVar[bool] = True
    _retries_cheaply: ClassVar[bool] = True
    _has_scores_by_name: ClassVar[bool] = True
    _is_users_own: ClassVar[bool] = True
    _pretraining_caveats: ClassVar[tuple[str, ...]] = ("imported scores",)

    file: Weights
    list: Weights | None = None
    column: str = ""
    classes: tuple[str, ...] = ()
    scores_from: int | None = Field(None, ge=0)
    smoothed: bool = omitted_at_default(False)
    seed: int | None = omitted_at_default(None)

    @classmethod
    def resolve(cls, choice: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe from an entry such as `{name: import, file: scores.npz}`. The files are only hashed."""
        what = f"model {choice.get('label') or cls.backend}"
        options = entry_parameters(choice)
        seed = options.get("seed")
        if seed is not None and SEED not in str(options.get("file", SEED)):
            raise ConfigError(f"{what}: each seed needs its own file; {SEEDS_ADVICE}")
        for name in ("file", "list"):
            if options.get(name) is not None:
                options[name] = _hashed_file(what, name, options[name], seed)
        return validate_options(cls, what, options)

    @property
    def _may_score_classes(self) -> bool:
        return bool(self.classes)

    @property
    def _is_smoothed(self) -> bool:
        return self.smoothed

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Return 0, since nothing is trained."""
        return 0.0

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds to read a table with a row per frame."""
        return (1 + len(self.classes)) * 1e-5 * int(workload.frames.sum())


def family_of_seeds(label: str, seed: object) -> str:
    """Return what the seeds of one import share; "" if it has no seed.

    That is their entry's label, because their files differ, and so do their recipes.
    """
    return "" if seed is None else "import " + label.removesuffix(f" {seed}")


def _hashed_file(what: str, option: str, name: Any, seed: object) -> Weights:
    if not isinstance(name, str | Path) or not name:
        advice = f"; for several seeds, {SEEDS_ADVICE}" if isinstance(name, list | tuple) else ""
        raise ConfigError(f"{what}: {option!r} is {name!r}, expected a path{advice}")
    path = Path(name if seed is None else str(name).replace(SEED, str(seed))).absolute()
    if not (content := digest_of_scores(path)):
        options = f"{option!r} or 'seeds'" if SEED in str(name) else repr(option)
        raise ConfigError(f"{what}: cannot read {path}; correct {options}, or remove the model")
    return Weights(name=path.name, sha256=content, path=path)


def digest_of_scores(path: Path) -> str:
    """Return the digest of a file, or of all that the readers may find in a folder; "" if there is neither."""
    if not path.is_dir():
        return content_digest(path)
    files = (file for file in files_once(path) if not file.name.startswith("."))
    contents = sorted((file.relative_to(path).as_posix(), content_digest(file)) for file in files)
    return digest("folder of scores", ascii(contents))
