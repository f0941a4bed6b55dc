"""Remembering Ctrl-C and SIGTERM, so that no partial result is stored as a finished one.

An exception is not enough. scikit-learn and many training loops catch KeyboardInterrupt and return what they have, and
others install a handler that only ends their loop.
"""

import inspect
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from features.utils.process.signal_errors import (
    installed_handlers,
    raise_if_handler_raised,
    replace_handlers,
    set_handler,
)

REASONS: dict[int, str] = {
    signal.SIGINT: "interrupted",
    signal.SIGTERM: "terminated by SIGTERM: cancelled, timed out, or preempted",
}
_received: list[BaseException] = []


@dataclass(frozen=True)
class _RecordingHandler:
    """Wraps a signal handler. Only a handler of the calling program may let the work continue, by not raising."""

    handler: Callable[[int, Any], Any]
    is_callers: bool

    @property
    def __name__(self) -> str:
        """That of the wrapped handler, as with `functools.wraps`."""
        return self.handler.__name__

    def __call__(self, number: int, frame: Any) -> None:
        if not self.is_callers:
            _record(KeyboardInterrupt(REASONS[number]))
        try:
            self.handler(number, frame)
        except BaseException as error:
            _record(error)
            raise


def _is_remembering() -> bool:
    return signal.signal is _set_recording_handler


def _record(error: BaseException) -> None:
    if _is_remembering():  # other code may have kept the handler beyond the block
        _received.append(error)


def _set_recording_handler(signalnum: int, handler: Any) -> Any:
    if signalnum in REASONS and callable(handler) and not isinstance(handler, _RecordingHandler):
        handler = _RecordingHandler(handler, is_callers=False)
    return set_handler(signalnum, handler)


@contextmanager
def remembering_interrupts() -> Iterator[None]:
    """Record both signals during the block, also if code in it installs its own handlers."""
    if _is_remembering() or threading.current_thread() is not threading.main_thread():
        yield
        return
    original = signal.signal
    try:
        signal.signal = _set_recording_handler
        for number in REASONS:
            if callable(handler := signal.getsignal(number)):
                set_handler(number, _RecordingHandler(handler, is_callers=True))
        yield
    finally:
        signal.signal = original
        try:
            _received.clear()
            _unwrap_handlers()
        finally:
            _unwrap_handlers()  # a signal may have cut the first attempt short


def _unwrap_handlers() -> None:
    for number in REASONS:
        if isinstance(handler := signal.getsignal(number), _RecordingHandler):
            set_handler(number, handler.handler)


@contextmanager
def deferring_interrupts() -> Iterator[None]:
    """Run the handlers of all signals only after the block, for a short call into C code that calls back into Python.

    A handler runs in whichever Python code comes next. A library may drop its exception, and the callback's work too.
    Besides Ctrl-C and SIGTERM, a caller's time limit raises on SIGALRM, and submitit on SIGUSR2.
    """
    if threading.current_thread() is not threading.main_thread():  # where no handler runs
        yield
        return

    is_deferring = True

    def defer(handler: Callable[[int, Any], Any], number: int, frame: Any) -> None:
        if is_deferring:
            # Keeping `frame` would keep h5py's objects beyond Python's end, when HDF5 crashes as it releases them.
            deferred.callback(lambda: handler(number, inspect.currentframe()))
        else:  # the block has ended, but this handler is not restored yet
            handler(number, frame)

    handlers = installed_handlers()
    wrappers = {number: partial(defer, handler) for number, handler in handlers.items()}
    with ExitStack() as deferred:
        try:
            replace_handlers(handlers, wrappers)
            yield
        finally:
            is_deferring = False
            try:
                replace_handlers(wrappers, handlers)
            finally:
                replace_handlers(wrappers, handlers)  # a signal may have cut the first attempt short


@contextmanager
def entering_safely(*managers: AbstractContextManager[Any]) -> Iterator[list[Any]]:
    """Enter context managers and yield their values. Signals wait while they are entered and left, but not in between.

    Use it for those that never wait long, and whose half-done work would outlive the call, such as a lease.
    """
    with ExitStack() as deferral, ExitStack() as entered:
        with deferring_interrupts():
            values = [entered.enter_context(manager) for manager in managers]
        try:
            yield values
        finally:
            deferral.enter_context(deferring_interrupts())


def raise_if_interrupted() -> None:
    """Raise the exception of a recorded Ctrl-C or SIGTERM again, in any thread, or that of a caller's time limit."""
    if _received:
        raise _received[0]
    raise_if_handler_raised()


@contextmanager
def unless_interrupted() -> Iterator[None]:
    """Run a block of foreign code. After a recorded signal, that replaces its result or its error."""
    raise_if_interrupted()
    try:
        yield
    finally:
        raise_if_interrupted()
