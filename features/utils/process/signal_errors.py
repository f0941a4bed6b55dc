"""Exceptions that a caller's signal handler raises, such as a time limit's. They never say anything about a file.

A handler runs in whichever Python code comes next, and may raise any class. A reader takes that for damage, and a
tolerant `except OSError` takes a TimeoutError for a missing file. There are two remedies:

- Code that turns any exception into a verdict first calls `raise_if_from_handler`. That costs nothing without an error.
- `features.compute`, whose conclusions are stored, runs in `call_until_signal_error`. That also sees exceptions which a
  library has dropped, and keeps everything that follows one from being written.
"""

import contextlib
import inspect
import signal
import sys
import threading
from collections.abc import Callable, Mapping
from functools import wraps
from itertools import takewhile
from traceback import walk_stack, walk_tb
from types import FrameType
from typing import Any

Handler = Callable[[int, Any], Any]

ALL_SIGNALS = sorted(signal.valid_signals())
set_handler = signal.signal  # `remembering_interrupts` replaces that name


class _Call(threading.local):
    """What the handlers have raised during this thread's `call_until_signal_error`. Only the main thread runs them."""

    raised: list[BaseException] | None = None


_call = _Call()


def installed_handlers() -> dict[int, Handler]:
    """Return signal number -> handler, for those that are written in Python."""
    return {number: handler for number in ALL_SIGNALS if callable(handler := signal.getsignal(number))}


def raise_if_from_handler(error: BaseException) -> None:
    """If a signal handler raised `error`, or the exception that led to it, raise the handler's exception."""
    # The caller may itself be handling an earlier time limit, which is then the context of every new error.
    callers = {frame for frame, _ in walk_stack(sys._getframe())} - set(_frames_of(error))
    link: BaseException | None = error
    while link is not None and (frames := _frames_of(link)) and frames[0] not in callers:
        if _has_handler(frames):
            raise link from link.__cause__
        link = link.__context__


class Tolerating:
    """Like `suppress`, but a signal handler's exception passes. Use it where the fallback would be remembered."""

    def __init__(self, *kinds: type[Exception]) -> None:
        self._kinds = kinds

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        if not isinstance(error, self._kinds):
            return False
        raise_if_from_handler(error)
        return True


def _frames_of(error: BaseException) -> list[FrameType]:
    """Return the frames that an exception has passed, beginning with the one that caught it."""
    return [frame for frame, _ in walk_tb(error.__traceback__)]


def _has_handler(frames: list[FrameType]) -> bool:
    """Return whether one of the frames is a handler's. A handler may have removed itself, or deleted its arguments."""
    installed = [getattr(handler, "__code__", None) for handler in installed_handlers().values()]
    return any(frame.f_code in installed or _has_handler_arguments(frame) for frame in frames)


def _has_handler_arguments(frame: FrameType) -> bool:
    """Return whether a function was passed the frame that called it, as Python passes it to a handler."""
    names, further, _, values = inspect.getargvalues(frame)
    unnamed = values.get(further or "")
    arguments = [*map(values.get, names), *(unnamed if isinstance(unnamed, tuple) else ())]
    return frame.f_back is not None and any(argument is frame.f_back for argument in arguments)


def raise_if_handler_raised() -> None:
    """Inside `call_until_signal_error`, raise again what a handler has raised. Call this before writing anything."""
    if _call.raised:
        raise _call.raised[0] from _call.raised[0].__cause__


def call_until_signal_error[T](work: Callable[[], T], is_foreign: Callable[[FrameType], bool]) -> T:
    """Return `work()`. If a signal handler raises meanwhile, its exception replaces the result or error.

    That does not apply below a frame that `is_foreign`: such code may set an alarm of its own, and catch it.

    This is not a context manager, because a signal can keep one from being left.
    """
    if threading.current_thread() is not threading.main_thread():
        return work()

    raised: list[BaseException] = []
    handlers = installed_handlers()
    wrappers = {number: _noting_errors(handler, raised, is_foreign) for number, handler in handlers.items()}
    enclosing = _call.raised
    try:
        _call.raised = raised
        replace_handlers(handlers, wrappers)
        return work()
    except BaseException as error:
        _finish_context_managers([error, *raised])
        raise
    finally:
        _call.raised = enclosing
        try:
            replace_handlers(wrappers, handlers)
        finally:
            replace_handlers(wrappers, handlers)  # a signal may have cut the first attempt short
        if raised:
            raise raised[0] from raised[0].__cause__


def _noting_errors(handler: Handler, raised: list[BaseException], is_foreign: Callable[[FrameType], bool]) -> Handler:
    """Wrap a handler so that its exceptions are added to `raised`, unless they interrupt foreign code."""

    @wraps(handler)
    def note(number: int, frame: Any) -> None:
        try:
            handler(number, frame)
        except BaseException as error:
            stack = (each for each, _ in walk_stack(sys._getframe()))
            inside = takewhile(lambda each: each.f_code is not call_until_signal_error.__code__, stack)
            if not any(map(is_foreign, inside)):
                raised.append(error)
            raise

    return note


def replace_handlers(old: Mapping[int, Handler], new: Mapping[int, Handler]) -> None:
    """Install the `new` handlers, except where other code has replaced the `old` one."""
    for number, handler in old.items():
        if signal.getsignal(number) is handler:
            set_handler(number, new[number])


def _finish_context_managers(errors: list[BaseException]) -> None:
    """Run the clean-up of any generator that a signal has stranded in `contextlib`, at the start or end of its block.

    Only the traceback still refers to it, and a notebook keeps that. Until then it would hold its lock or its settings.
    """
    for frame in (frame for error in errors for frame in _frames_of(error)):
        if frame.f_globals is vars(contextlib):
            with contextlib.suppress(RuntimeError):  # it is still running
                frame.clear()
