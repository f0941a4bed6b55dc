"""What the worker processes of one program should do only once, although a data loader starts new ones every epoch."""

import atexit
import hashlib
import shutil
import sys
import tempfile
from contextlib import suppress
from pathlib import Path


def is_first_among_workers(event: str) -> bool:
    """Return False if this is a worker process, and one of the program's workers has already asked about `event`.

    Workers inherit nothing from each other, so the first leaves an empty file. If it cannot, each counts as the first.
    """
    if not _is_worker():
        return True

    try:
        folder = _marker_folder()
        folder.mkdir(mode=0o700, exist_ok=True)
        (folder / hashlib.sha256(ascii(event).encode()).hexdigest()).touch(exist_ok=False)
    except OSError as error:
        return not isinstance(error, FileExistsError)
    return True


def _is_worker() -> bool:
    multiprocessing = sys.modules.get("multiprocessing")  # a program that has not imported it has no workers
    return multiprocessing is not None and multiprocessing.parent_process() is not None


def _marker_folder() -> Path:
    """Name a folder after the random key that a program passes to its workers, however it starts them."""
    from multiprocessing import current_process

    program = hashlib.sha256(current_process().authkey).hexdigest()[:16]
    return Path(tempfile.gettempdir(), f"features-workers-{program}")


@atexit.register
def _remove_markers() -> None:
    if "multiprocessing" in sys.modules and not _is_worker():
        with suppress(OSError):  # most programs have none
            shutil.rmtree(_marker_folder())
