"""Notices on `work/checkpoints`: which trainings resume, and how much space the others take."""

import os
from collections.abc import Iterator

from features.config.stages import ModelStage
from features.extract._user_code import UserCodeRecipe
from features.models._user_model.checkpoints import Checkpoints
from features.models._user_model.fit_files import changed_entries, read_journal
from features.pipeline._state.run import Run
from features.store.usage import folder_bytes
from features.utils.formatting import format_count, format_size


def checkpoint_notices(run: Run) -> Iterator[str]:
    """Yield a line for each training that resumes, and one for all checkpoints that this config will not use."""
    root = run.config.work / "checkpoints"
    names = {folder.name.removesuffix(".job") for folder in root.glob("*/")}
    found = {name: each for name in sorted(names) if (each := Checkpoints(root / name)).has_work()}
    if not found or not run.videos.known.all():  # a model has no key until its videos are indexed
        return
    for stage in run.stages.models:
        if run.store.has("model", key := run.model_key(stage)):
            found.pop(key, None)  # they stay until the model has scored
            continue
        own = Checkpoints(root / key)
        has_work, earlier = found.pop(key, None), [each for each in own.earlier() if found.pop(each.folder.name, None)]
        if requested := own.requested():
            yield f"{stage.label}: resuming from {os.path.relpath(requested.folder)}"
            continue
        if has_work and not _is_outdated(own, stage):
            yield f"{stage.label}: resuming from {os.path.relpath(own.folder)}"
        if earlier:
            yield f"{stage.label}: to resume the work that was set aside, first run: {earlier[-1].resume_command}"
    found = {name: each for name, each in found.items() if not each.is_kept()}
    folders = (folder for each in found.values() for folder in (each.folder, each.job_folder) if folder.is_dir())
    if sizes := {folder.name: folder_bytes(folder) for folder in folders}:
        yield (
            f"{os.path.relpath(root)} has {format_size(sum(sizes.values()))} from "
            f"{format_count(len(found), 'abandoned training')}, most in {max(sizes, key=sizes.__getitem__)}; "
            "delete those that no other config or setting should resume, or undo your edit to resume one"
        )


def _is_outdated(checkpoints: Checkpoints, stage: ModelStage) -> bool:
    """Return whether the job will start again, which it then explains."""
    model = stage.recipe._unwrapped
    if not isinstance(model, UserCodeRecipe):
        return False
    return any(changed_entries(read_journal(each.journal, model.folder), "input") for each in checkpoints.with_folds())
