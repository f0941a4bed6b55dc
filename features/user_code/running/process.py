"""The state of the process that the user's code gets for itself: arguments, folder, environment, generators."""

import os
import random
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np

SECOND_RANK = (
    "the code starts itself again as a second rank, which a job cannot do; use one device, as with Trainer(devices=1)"
)
_running: list[str] = []  # the script of each active `ScriptState`


class ScriptState:
    """The arguments and the working folder of a script of its own. Its changes last from one call to the next."""

    def __init__(self, name: str) -> None:
        self._arguments, self._folder = [name], Path.cwd()
        self._name = name

    @contextmanager
    def active(self) -> Iterator[None]:
        """Use them in the block, and restore the caller's afterwards."""
        arguments = sys.argv
        folder = Path.cwd()
        os.chdir(self._folder)
        sys.argv = self._arguments
        _install_hook()
        _running.append(self._name)
        try:
            yield
        finally:
            _running.pop()
            self._arguments, sys.argv = sys.argv, arguments
            try:
                self._folder = Path.cwd()
            except FileNotFoundError:  # a temporary folder
                self._folder = folder
            os.chdir(folder)


@cache
def _install_hook() -> None:
    sys.addaudithook(_reject_second_rank)


def _reject_second_rank(event: str, arguments: tuple[Any, ...]) -> None:
    """Raise if the script is started with a rank. That process would not call `fit`, so this one would wait for it."""
    if event != "subprocess.Popen" or not _running:
        return
    _, command, _, environment = arguments
    if all((environment or os.environ).get(name, "0") in ("", "0", "-1") for name in ("LOCAL_RANK", "RANK")):
        return
    main = sys.modules["__main__"].__spec__
    scripts = [_running[-1], *sys.argv[:1], *([main.name] if main else [])]
    if {*map(os.path.realpath, scripts)} & {*map(os.path.realpath, command[1:])}:
        raise RuntimeError(SECOND_RANK)


class ScriptEnvironment:
    """The environment variables that a script has set or removed. Its changes last from one block to the next."""

    def __init__(self) -> None:
        self._changes: dict[str, str | None] = {}

    @contextmanager
    def active(self) -> Iterator[None]:
        """Use them in the block, and restore the caller's afterwards. Start threads that read them only inside it."""
        before = dict(os.environ)
        _set_variables(self._changes)
        try:
            yield
        finally:
            self._changes = {name: os.environ.get(name) for name, _ in before.items() ^ os.environ.items()}
            _set_variables({name: before.get(name) for name in self._changes})


def _set_variables(values: Mapping[str, str | None]) -> None:
    for name, value in values.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed the global generators of Python, NumPy and torch in the block, and restore the caller's afterwards."""
    states = (random.getstate(), np.random.get_state())
    torch = sys.modules.get("torch")
    gpus = range(torch.cuda.device_count()) if torch and torch.cuda.is_initialized() else ()
    with torch.random.fork_rng(devices=gpus) if torch else nullcontext():
        random.seed(seed)
        np.random.seed(seed)
        if torch:
            torch.manual_seed(seed)
        try:
            yield
        finally:
            random.setstate(states[0])
            np.random.set_state(states[1])
