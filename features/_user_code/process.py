"""The state of the process that the user's code gets for itself: arguments, working folder and random generators."""

import os
import random
import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path

import numpy as np


class ScriptState:
    """The arguments and the working folder of a script of its own. Its changes last from one call to the next."""

    def __init__(self, name: str) -> None:
        self._arguments, self._folder = [name], Path.cwd()

    @contextmanager
    def active(self) -> Iterator[None]:
        """Use them in the block, and restore the caller's afterwards."""
        arguments, folder = sys.argv, Path.cwd()
        os.chdir(self._folder)
        sys.argv = self._arguments
        try:
            yield
        finally:
            self._arguments, sys.argv = sys.argv, arguments
            try:
                self._folder = Path.cwd()
            except FileNotFoundError:  # a temporary folder
                self._folder = folder
            os.chdir(folder)


@contextmanager
def seeded(seed: int) -> Iterator[None]:
    """Seed the global generators of Python, NumPy and torch in the block, and restore the caller's afterwards."""
    states, torch = (random.getstate(), np.random.get_state()), sys.modules.get("torch")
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
