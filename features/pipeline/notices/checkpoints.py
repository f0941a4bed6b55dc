"""Notices on `work/checkpoints`: which trainings resume, and how much space the others take."""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from features.config.stages import ModelStage
from features.models.user_model.checkpoints import Checkpoints
from features.pipeline.state.run import Run
from features.pipeline.state.training.checkpoints import checkpoints_root, resumed_checkpoints
from features.pipeline.state.training.model_data import ModelData
from features.store.inspection.usage import folder_bytes
from features.utils.text.formatting import format_count, format_size


def checkpoint_notices(run: Run) -> Iterator[str]:
    """Yield a line for each training that resumes, and one for all checkpoints that this config will not use."""
    root = checkpoints_root(run.config.work)
    found = _checkpoints_with_work(root)
    if not found or not run.videos.known.all():  # a model has no key until its videos are indexed
        return

    used: set[Checkpoints] = set()
    for stage in run.stages.models:
        key = ModelData(run, stage).model_key
        own = Checkpoints(root / key)
        used.add(own)  # those of a stored model stay until it has scored
        if not run.store.has("model", key):
            set_aside = [each for each in own.earlier() if each in found]
            used.update(set_aside)
            yield from _resume_notices(run, stage, set_aside)
    yield from _abandoned_notice(root, [each for each in found if each not in used and not each.is_kept()])


def _checkpoints_with_work(root: Path) -> list[Checkpoints]:
    names = {folder.name.removesuffix(".job") for folder in root.glob("*/")}
    candidates = (Checkpoints(root / name) for name in sorted(names))
    return [each for each in candidates if each.has_work() or each.export.exists()]


def _resume_notices(run: Run, stage: ModelStage, set_aside: Sequence[Checkpoints]) -> Iterator[str]:
    """Say where a training resumes from, and how to resume the work that was set aside instead."""
    resumed = resumed_checkpoints(ModelData(run, stage))
    if resumed:
        folder = os.path.relpath(resumed.folder)
        yield f"{stage.label}: resuming from {folder}; any time estimate is for the whole training"
    if set_aside and resumed not in set_aside:
        yield f"{stage.label}: to resume the work that was set aside, first run: {set_aside[-1].resume_command}"


def _abandoned_notice(root: Path, abandoned: Sequence[Checkpoints]) -> Iterator[str]:
    """Yield the size of these checkpoints, if there are any."""
    folders = (folder for each in abandoned for folder in (each.folder, each.job_folder) if folder.is_dir())
    if sizes := {folder.name: folder_bytes(folder) for folder in folders}:
        yield (
            f"{os.path.relpath(root)} has {format_size(sum(sizes.values()))} from "
            f"{format_count(len(abandoned), 'abandoned training')}, most in {max(sizes, key=sizes.__getitem__)}; "
            "delete those that no other config or setting should resume, or undo your edit to resume one"
        )
