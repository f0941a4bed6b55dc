"""The lock that makes runs in one work folder take turns."""

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from features.errors import Unwritable
from features.utils.formatting import printable


@contextmanager
def lock_work_folder(work: Path) -> Iterator[bool]:
    """Lock a work folder, which holds one generated config and one report. Yields whether it had to wait."""
    from features.utils.atomic import file_lock, make_folder

    waited = False

    def announce() -> None:
        nonlocal waited
        waited = True
        notice = f"waiting for another run in {work}; to run both at once, give each its own 'work' folder"
        print(printable(notice), file=sys.stderr, flush=True)

    with ExitStack() as stack:
        try:
            make_folder(work)
            stack.enter_context(file_lock(work / "run", announce))
        except OSError as error:
            raise Unwritable(f"cannot write {work} ({error.strerror}); check the disk and your permissions") from error
        yield waited
