"""The folder in which `score` runs: the one that the training has left, with the files that only `score` needs."""

import os
import shutil
import stat
from collections.abc import Collection
from pathlib import Path

from features.exchange.export.trainers.jobs.files.archive import CODE, OUT, extract_files, restore_times
from features.store.artifact import Artifact
from features.utils.files.atomic import make_folder, remove_path


def restore_training(model: Artifact, folder: Path, own: Path, score_code: Collection[str], program: str) -> None:
    """Write a training's files, and move in the others of `own`, a fresh copy of the code.

    The model's key covers the files that the training got, so those that it has left alone equal the user's.

    score_code  the files that the training did not get. If it has saved one of these names, that stays
    program     the first word of the command
    """
    members = extract_files(model, folder)
    code = folder / CODE
    make_folder(code)
    make_folder(folder / OUT)

    _allow_execution(own, code, program)
    for name in score_code:
        if not os.path.lexists(code / name):
            _move_in(own, code, name)
    restore_times(members, folder)


def _allow_execution(own: Path, code: Path, program: str) -> None:
    """No key covers permissions, so the user may have made the program executable since the training."""
    stored = code / program
    if stored.is_file() and os.access(own / program, os.X_OK) and not os.access(stored, os.X_OK):
        stored.chmod(stored.stat().st_mode | stat.S_IXUSR)


def _move_in(own: Path, code: Path, name: str) -> None:
    """Move one of the user's files into place, whatever the training has left on its path."""
    for parent in reversed(Path(name).parents):
        if not (code / parent).is_dir(follow_symlinks=False):
            remove_path(code / parent)
            make_folder(code / parent)
    remove_path(code / name)
    shutil.move(own / name, code / name)
