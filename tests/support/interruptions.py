"""Real signals at chosen points of a call. Python runs handlers when a function starts or a C function returns."""

import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from traceback import walk_stack
from typing import Any

import pytest

# An exception inside Python's own locks can leave them held, which no caller can prevent.
_FRAGILE_MODULES = ("threading", "concurrent.futures._base", "concurrent.futures.thread")
# So can one just after `with` has acquired a lock, in Python 3.14.
_FRAGILE_CALLS = ("lock.__enter__", "RLock.__enter__")
# A signal may land in a finalizer, or between an `open` and its `with`. Such tests end with `gc.collect()`.
at_random_points = pytest.mark.filterwarnings(
    "ignore::pytest.PytestUnraisableExceptionWarning", "ignore::ResourceWarning"
)


class TimeLimitError(Exception):
    """Like the class that submitit's handler raises."""


@contextmanager
def raising_on_signal(kind: type[BaseException]) -> Iterator[Callable[[], None]]:
    """Yield a function that presses Ctrl-C for KeyboardInterrupt, or else lets a timer expire that raises `kind`."""

    def time_is_up(number, frame):
        raise kind

    def expire():
        signal.setitimer(signal.ITIMER_REAL, 1e-4)
        while signal.getitimer(signal.ITIMER_REAL)[0]:  # the handler may be deferred, and then raises nothing here
            time.sleep(1e-4)
        time.sleep(1e-3)

    is_ctrl_c = kind is KeyboardInterrupt
    number = signal.SIGINT if is_ctrl_c else signal.SIGALRM
    pytests_timer = signal.getitimer(signal.ITIMER_REAL)
    previous = signal.signal(number, signal.default_int_handler if is_ctrl_c else time_is_up)
    try:
        yield (lambda: signal.raise_signal(number)) if is_ctrl_c else expire
    finally:
        signal.signal(number, previous)
        signal.setitimer(signal.ITIMER_REAL, *pytests_timer)


def list_points(call: Callable[[], Any]) -> list[str]:
    """Make a call, and return for each point at which a handler could run the functions that it is in."""
    points = []
    _profile(call, lambda frame: points.append(" ".join(each.f_code.co_name for each, _ in walk_stack(frame))))
    return points


def call_with_signal(call: Callable[[], Any], point: int, send: Callable[[], None]) -> Any:
    """Make a call, and `send` a signal at the point with this index."""
    remaining = point

    def count(frame):
        nonlocal remaining
        remaining -= 1
        if remaining < 0:
            sys.setprofile(None)
            send()

    return _profile(call, count)


def _profile(call: Callable[[], Any], visit: Callable[[Any], None]) -> Any:
    def profile(frame, event, argument):
        if event == "c_return" and getattr(argument, "__qualname__", "") in _FRAGILE_CALLS:
            return
        if event in ("call", "c_return") and frame.f_globals.get("__name__") not in (*_FRAGILE_MODULES, __name__):
            visit(frame)

    sys.setprofile(profile)
    try:
        return call()
    finally:
        sys.setprofile(None)
