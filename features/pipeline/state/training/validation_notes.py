"""What a run records and says about its models' validation videos."""

from collections.abc import Iterable, Sequence

from features.datasets.splits import says_validation_is_unused, says_what_is_tested
from features.evaluate.caveats import SEEN_IN_TRAINING
from features.models.program import ProgramRecipe
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.validation_videos import VALIDATION_SOURCES, wants_validation


def withheld_warning(data: ModelData) -> str:
    """Explain why an optional `validation` lacks some or all of the validation videos; "" if it does not."""
    offered = len(data.rows_for_validation)
    if not wants_validation(data.stage) or offered == len(data.run.validation_rows):
        return ""
    given = f"{offered:,} of {len(data.run.validation_rows):,} validation videos" if offered else "validation=None"
    receiver = "the script" if isinstance(data.recipe, ProgramRecipe) else "fit"
    return (
        f"{receiver} gets {given}, since {'the others' if offered else 'the validation videos'} are also test videos; "
        "put different videos into val/ and test/"
    )


def validation_sources(data: ModelData) -> list[str]:
    """Return the digests of a model's validation videos, in this run or in the one that trained it."""
    run = data.run
    if data.stage.learned and run.store.has("model", data.stage.learned):
        with run.store.open("model", data.stage.learned) as model:
            return list(model.meta["statistics"].get(VALIDATION_SOURCES, ()))
    return sorted(run.videos.digests[row] for row in data.validated_on.used)


def validation_caveats(data: ModelData, evaluated: Sequence[int]) -> list[str]:
    """Return a caveat if `fit` got evaluated videos, or copies of them, to validate on. A fold never gets its own."""
    sources = set(validation_sources(data))
    seen = sum(data.run.videos.digests[row] in sources for row in evaluated)
    if not seen or (data.recipe._held_out_folds and not data.stage.learned):
        return []
    return [SEEN_IN_TRAINING + (f" ({seen:,} of {len(evaluated):,})" if seen < len(evaluated) else "")]


def missing_validation(data: ModelData) -> str:
    """Explain that a model lacks validation videos, as a phrase to follow its name; "" if it does not."""
    if not wants_validation(data.stage) or data.recipe._validation == "optional" or data.run.validation_rows:
        return ""
    return f"needs labelled validation videos for fit, but there are none; {_validation_advice(data.run)}"


def unmet_validation_option(data: ModelData) -> str:
    """Explain that a script asks for validation videos, but would get none; "" if it would not."""
    if not wants_validation(data.stage) or data.rows_for_validation:
        return ""
    problem = "has 'validation_videos', but there are no labelled ones besides the test videos"
    return f"{data.stage.label} {problem}; {_validation_advice(data.run)}"


def _validation_advice(run: Run) -> str:
    folders = "put some into val/normal/ and val/abnormal/, or " if run.dataset.own else ""
    return f"{folders}set the dataset's holdout: 0.2"


def without_unused_notes(run: Run, notes: Iterable[str]) -> list[str]:
    """Leave out a dataset's notes on its split that do not hold for this run's models, or for a run without any."""
    if not run.stages.models:
        return [note for note in notes if not says_what_is_tested(note)]
    used = any(map(wants_validation, run.stages.models)) and run.validation_rows
    return [note for note in notes if not (used and says_validation_is_unused(note))]
