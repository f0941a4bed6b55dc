"""Step-by-step progress of training, from the training loops to whoever runs them.

`Model.train` only gets a callback for log lines, and that interface is public. So the listener is a context variable.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

Listener = Callable[[float], None]
_LISTENER: ContextVar[Listener | None] = ContextVar("training_progress", default=None)
_SHOW: ContextVar[Callable[[Mapping[str, Any]], None] | None] = ContextVar("training_values", default=None)


def report_fraction(fraction: float) -> None:
    """Report how much of the current training is done, from 0 to 1."""
    if listener := _LISTENER.get():
        listener(fraction)


def report_values(values: Mapping[str, Any]) -> None:
    """Report the latest values of the current training, such as its epoch and its loss."""
    if show := _SHOW.get():
        show(values)


@contextmanager
def reporting_to(listener: Listener | None) -> Iterator[None]:
    """Pass the fractions that are reported within the block to `listener`, and the values to its `show`, if any."""
    token, shown = _LISTENER.set(listener), _SHOW.set(getattr(listener, "show", _SHOW.get()))
    try:
        yield
    finally:
        _LISTENER.reset(token)
        _SHOW.reset(shown)


@contextmanager
def training_part(first: int, count: int, total: int) -> Iterator[None]:
    """Count the block, such as one fold or epoch, as `count` of `total` units of work, starting at `first`."""
    outer = _LISTENER.get()
    with reporting_to(outer and (lambda fraction: outer((first + count * fraction) / total))):
        yield
