"""Holding a lock that no interruption leaves locked."""

from collections.abc import Callable
from threading import RLock
from typing import Any


def call_locked[T](lock: RLock, function: Callable[..., T], *arguments: Any) -> T:
    """Return `function(*arguments)`, holding the lock.

    In Python 3.14, Ctrl-C can arrive just after `with` has acquired a lock, which is then never released. This needs an
    RLock, because only its owner can release that.
    """
    try:
        lock.acquire()
        return function(*arguments)
    finally:
        try:  # noqa: SIM105 - `suppress` could be interrupted before the release
            lock.release()
        except RuntimeError:  # interrupted while waiting
            pass
