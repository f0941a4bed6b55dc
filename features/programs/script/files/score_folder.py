"""The folder in which `score` runs: the one that the training has left, with the user's own programs."""

import filecmp
import os
import shutil
from collections.abc import Collection
from pathlib import Path

from features.errors import UserCodeError
from features.exchange.file_archive import CODE, OUT, extract_files, restore_times
from features.pipeline.jobs.job_logging import LOGGER
from features.store.artifact import Artifact
from features.utils.files.atomic import make_folder, remove_path

# A store never chooses what is run, so `score` gets such files of the code only from the user's folder.
_PROGRAM_SUFFIXES = (".py", ".pyc", ".so", ".sh")


def restore_training(model: Artifact, folder: Path, own: Path, score_code: Collection[str], program: str) -> None:
    """Write a training's files, and move in the programs of `own`, a fresh copy of the code.

    score_code  the files that the training did not get. If it has saved one of these names, that stays
    program     the first word of the command, which is a program whatever its suffix

    Raises UserCodeError if the training has rewritten a program.
    """
    members = extract_files(model, folder)
    code = folder / CODE
    make_folder(code)
    make_folder(folder / OUT)

    def is_program(name: str) -> bool:
        return name.endswith(_PROGRAM_SUFFIXES) or name == os.path.normpath(program)

    given = [name for name in _list_files(own) if is_program(name) and name not in score_code]
    kept = [name for name in given if os.path.lexists(code / name)]  # the training has deleted the others
    _require_unchanged(own, code, kept)

    for name in filter(is_program, _list_files(code)):
        (code / name).unlink()
    for name in [*kept, *score_code]:
        if not os.path.lexists(code / name):
            _move_in(own, code, name)

    for name in _list_files(code):
        if (code / name).is_symlink() and _leads_to_programs(code / name):
            LOGGER.warning("'score' does not get the link %s in the code, since Python could import from it", name)
            (code / name).unlink()
    restore_times(members, folder)


def _require_unchanged(own: Path, code: Path, programs: list[str]) -> None:
    """Reject a rewritten program. `score` may not run the stored one, and would be wrong with the user's."""
    for name in programs:
        if not ((code / name).is_file() and filecmp.cmp(own / name, code / name, shallow=False)):
            raise UserCodeError(
                f"the training has rewritten the program {name}, but 'score' runs no code from a stored model; "
                "save the fitted values as data in {out}, such as JSON"
            )


def _list_files(folder: Path) -> list[str]:
    """List all but the folders. A link to one counts as a file."""
    return [str((parent / name).relative_to(folder)) for parent, _, names in folder.walk() for name in names]


def _move_in(own: Path, code: Path, name: str) -> None:
    """Move one of the user's files into place, whatever the training has left on its path."""
    for parent in reversed(Path(name).parents):
        if not (code / parent).is_dir(follow_symlinks=False):
            remove_path(code / parent)
            make_folder(code / parent)
    remove_path(code / name)
    shutil.move(own / name, code / name)


def _leads_to_programs(link: Path) -> bool:
    """Return whether a link leads to a folder with programs. Named `numpy`, it would have them run."""
    seen = set()
    for parent, folders, names in os.walk(link, followlinks=True):
        if (resolved := os.path.realpath(parent)) in seen:
            folders.clear()
        seen.add(resolved)
        if any(name.endswith(_PROGRAM_SUFFIXES) for name in names):
            return True
    return False
