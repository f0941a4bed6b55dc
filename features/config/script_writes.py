"""A way to resolve scripts in which their own writes, such as a log, are no edit.

A key ignores only the writes of its very command. But a file's digest covers a command that may never run, while the
commands of its trials write to the same log.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_IGNORED: ContextVar[bool] = ContextVar("ignore_program_writes", default=False)


@contextmanager
def ignore_program_writes() -> Iterator[None]:
    """Hash named paths as they were before a script's program wrote there, with any options. This gives no keys."""
    token = _IGNORED.set(True)
    try:
        yield
    finally:
        _IGNORED.reset(token)


def are_program_writes_ignored() -> bool:
    """Return whether the caller is inside `ignore_program_writes`."""
    return _IGNORED.get()
