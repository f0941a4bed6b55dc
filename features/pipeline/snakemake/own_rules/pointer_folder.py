"""The folder `work/features`, in which a pointer becomes newer exactly when its key changes."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from features.pipeline.snakemake.notes import print_notes
from features.pipeline.snakemake.own_rules.hooks import assume_pointer
from features.store.pointers import SUFFIX, Pointer, format_pointer, load_pointer
from features.utils.files.atomic import atomic_write, file_lock, make_folder

_FOLDER = "features"


def pointer_path(work: Path, name: str) -> str:
    """Return the path of a pointer, such as that of `flow/test/01`, or of the whole target `flow`.

    It names no dataset or recipe. Otherwise a return to an earlier one would find a file that is older than the rule's
    output.
    """
    return f"{work}/{_FOLDER}/{name}{SUFFIX}"


@contextmanager
def lock_pointers(work: Path, owner: str) -> Iterator[None]:
    """Keep other runs from changing the pointers of a workflow or import before its jobs have read them."""
    folder = work / _FOLDER
    make_folder(folder)
    with file_lock(folder / owner, lambda: print_notes([f"waiting for another run whose rules read {folder}"])):
        yield


def update_pointer(snakemake: Any, path: str, pointer: Pointer, dry: bool) -> None:
    """Write a pointer unless it is current. A dry run only lets Snakemake assume that it was written."""
    former = load_pointer(path)
    if former == pointer:
        return

    # If only the artifact's location has changed, no job is due.
    has_moved = former is not None and former["key"] == pointer["key"]
    modified = Path(path).stat().st_mtime if has_moved else None
    if not dry:
        with atomic_write(Path(path)) as temporary:
            temporary.write_text(format_pointer(pointer), encoding="ascii")
            if modified is not None:
                os.utime(temporary, (modified, modified))
        modified = Path(path).stat().st_mtime
    assume_pointer(snakemake, path, pointer, time.time() if modified is None else modified)
