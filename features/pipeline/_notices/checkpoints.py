"""Notices on `work/checkpoints`: which trainings resume, and how much space the others take."""

import os
from collections.abc import Iterator

from features.models._user_model.checkpoints import Checkpoints
from features.pipeline._state.run import Run
from features.pipeline._state.training_checkpoints import checkpoints_root, resumed_checkpoints
from features.store.usage import folder_bytes
from features.utils.formatting import format_count, format_size


def checkpoint_notices(run: Run) -> Iterator[str]:
    """Yield a line for each training that resumes, and one for all checkpoints that this config will not use."""
    root = checkpoints_root(run)
    names = {folder.name.removesuffix(".job") for folder in root.glob("*/")}
    found = {name: each for name in sorted(names) if (each := Checkpoints(root / name)).has_work()}
    if not found or not run.videos.known.all():  # a model has no key until its videos are indexed
        return
    for stage in run.stages.models:
        if run.store.has("model", key := run.model_key(stage)):
            found.pop(key, None)  # they stay until the model has scored
            continue
        own = Checkpoints(root / key)
        found.pop(key, None)
        earlier = [each for each in own.earlier() if found.pop(each.folder.name, None)]
        if resumed := resumed_checkpoints(run, stage):
            folder = os.path.relpath(resumed.folder)
            yield f"{stage.label}: resuming from {folder}; the estimated time is that of a whole training"
        if earlier and not own.requested():
            yield f"{stage.label}: to resume the work that was set aside, first run: {earlier[-1].resume_command}"
    found = {name: each for name, each in found.items() if not each.is_kept()}
    folders = (folder for each in found.values() for folder in (each.folder, each.job_folder) if folder.is_dir())
    if sizes := {folder.name: folder_bytes(folder) for folder in folders}:
        yield (
            f"{os.path.relpath(root)} has {format_size(sum(sizes.values()))} from "
            f"{format_count(len(found), 'abandoned training')}, most in {max(sizes, key=sizes.__getitem__)}; "
            "delete those that no other config or setting should resume, or undo your edit to resume one"
        )
