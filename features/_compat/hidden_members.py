"""Keeps a default that a base class has gained from hiding what a released plug-in provides in another way."""

from collections.abc import Iterable
from typing import Any


def reveal_members(subclass: type, base: type, names: Iterable[str]) -> None:
    """Let a later base class or the `__getattr__` of `subclass` win over the defaults that `base` has for `names`."""
    for name in names:
        owners = [each for each in subclass.__mro__ if name in vars(each)]
        if owners[0] is not base:
            continue
        if len(owners) > 1:
            setattr(subclass, name, vars(owners[1])[name])
        elif hasattr(subclass, "__getattr__"):
            setattr(subclass, name, _Forwarded(base, name))


class _Forwarded:
    """An attribute that asks the instance's `__getattr__`, and falls back on the default."""

    def __init__(self, base: type, name: str) -> None:
        self._base = base
        self._name = name

    def __get__(self, instance: Any, owner: type) -> Any:
        default = vars(self._base)[self._name]
        if instance is None:
            return default
        try:
            return instance.__getattr__(self._name)
        except AttributeError:
            return default.__get__(instance) if callable(default) else default
