"""Where a run's trainings keep their checkpoints, and which of them the next job resumes from."""

from pathlib import Path

from features.config.stages import ModelStage
from features.extract.user_code import UserCodeRecipe
from features.models.user_model.checkpoints import Checkpoints
from features.models.user_model.fit_files import changed_entries, read_journal
from features.pipeline.state.run import Run


def checkpoints_root(work: Path) -> Path:
    """Return the folder in `work` that has one folder of checkpoints per model key."""
    return work / "checkpoints"


def is_interrupted(run: Run, stage: ModelStage) -> bool:
    """Return whether an earlier training of this model has left checkpoints."""
    own = _own_checkpoints(run, stage)
    return own is not None and own.has_work()


def resumed_checkpoints(run: Run, stage: ModelStage) -> Checkpoints | None:
    """Return the checkpoints from which a model's training would resume, or None if it would start from scratch."""
    own = _own_checkpoints(run, stage)
    if own is None:
        return None
    if requested := own.requested():
        return requested
    return own if own.has_work() and not _is_outdated(own, stage) else None


def _own_checkpoints(run: Run, stage: ModelStage) -> Checkpoints | None:
    root = checkpoints_root(run.config.work)
    if not root.is_dir() or not run.videos.known.all():  # a model's key needs indexed videos
        return None
    return Checkpoints(root / run.model_key(stage))


def _is_outdated(checkpoints: Checkpoints, stage: ModelStage) -> bool:
    """Return whether the job will start again, which it then explains."""
    model = stage.recipe._unwrapped
    if not isinstance(model, UserCodeRecipe):
        return False
    return any(
        changed_entries(read_journal(each.journal, model.folder), "input") or each.changed_orders(model.options)
        for each in checkpoints.with_folds()
    )
