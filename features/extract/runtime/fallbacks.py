"""Tracking of the networks that fall back to the CPU, so that artifacts name the device that computed them."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_PROBLEMS: ContextVar[list[str]] = ContextVar("cpu_fallbacks")


def record_fallback(problem: str) -> None:
    """Record that one network runs on the CPU instead of the job's GPU."""
    _PROBLEMS.get([]).append(problem)


@contextmanager
def collect_fallbacks() -> Iterator[list[str]]:
    """Yield a list that receives one problem for each network that this thread moves to the CPU."""
    problems: list[str] = []
    token = _PROBLEMS.set(problems)
    try:
        yield problems
    finally:
        _PROBLEMS.reset(token)
