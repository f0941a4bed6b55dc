"""Where a run's trainings keep their checkpoints, who may write there, and which of them the next job resumes from."""

from contextlib import AbstractContextManager, suppress
from pathlib import Path

from features.config.stages import ModelStage
from features.extract.user_code import UserCodeRecipe
from features.models.user_model.checkpoints import Checkpoints
from features.models.user_model.fit_files import changed_entries, read_journal
from features.pipeline.state.training.model_data import ModelData
from features.store.leases import acquire_lease
from features.utils.files.atomic import remove_path, write_text

# A script's `{data}` among its checkpoints, and the file in their `job_folder` that tells it from a folder of a `fit`.
DATA = "data"
_DATA_MARK = "has-data"


def checkpoints_root(work: Path) -> Path:
    """Return the folder in `work` that has one folder of checkpoints per model key."""
    return work / "checkpoints"


def lease_checkpoints(work: Path, key: str) -> AbstractContextManager[bool]:
    """Try to lock a model's checkpoints for a block. The model's own lease would not do: stores can share `work`."""
    return acquire_lease(work, f"checkpoints-{key}")


def mark_data(checkpoints: Checkpoints) -> None:
    """Record that a script's job has written `DATA`, and that it is the latest one to use its own."""
    write_text(checkpoints.job_folder / _DATA_MARK, "")


def delete_earlier_data(work: Path) -> None:
    """Delete the `DATA` of all failed scripts but the latest. Each has a link per feature file, and none is resumed.

    The caller must hold no lease. Then the last of several jobs that fail at once finds all the others' folders free.
    """
    has_kept_one = False
    for mark in _data_marks(work):
        folder = mark.parent.with_suffix("")
        with lease_checkpoints(work, folder.name) as is_free:
            if not (is_free and mark.exists()):
                continue
            if has_kept_one:
                remove_path(folder / DATA)
                remove_path(mark)
            has_kept_one = True


def _data_marks(work: Path) -> list[Path]:
    """List the files of `mark_data`, latest first."""
    times = {}
    for mark in checkpoints_root(work).glob(f"*.job/{_DATA_MARK}"):
        with suppress(OSError):  # another job has just deleted it
            times[mark] = mark.stat().st_mtime_ns
    return sorted(times, key=times.__getitem__, reverse=True)


def is_interrupted(data: ModelData) -> bool:
    """Return whether an earlier training of this model has left checkpoints."""
    own = _own_checkpoints(data)
    return own is not None and own.has_work()


def resumed_checkpoints(data: ModelData) -> Checkpoints | None:
    """Return the checkpoints from which a model's training would resume, or None if it would start from scratch."""
    own = _own_checkpoints(data)
    if own is None:
        return None
    if requested := own.requested():
        return requested
    return own if own.has_work() and not _is_outdated(own, data.stage) else None


def _own_checkpoints(data: ModelData) -> Checkpoints | None:
    root = checkpoints_root(data.run.config.work)
    if not root.is_dir() or not data.run.videos.known.all():  # a model's key needs indexed videos
        return None
    return Checkpoints(root / data.model_key)


def _is_outdated(checkpoints: Checkpoints, stage: ModelStage) -> bool:
    """Return whether the job will start again, which it then explains."""
    model = stage.recipe._unwrapped
    if not isinstance(model, UserCodeRecipe):
        return False
    return any(
        changed_entries(read_journal(each.journal, model.folder), "input") or each.changed_orders(model.options)
        for each in checkpoints.with_folds()
    )
