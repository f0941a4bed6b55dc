"""Runs a repository's script briefly. The repairs for today's libraries and for a GPU are in the export's script.

    python -m bench.support.trainers.shims DRIVER SCRIPT [ARGUMENT ...]

Its training is shortened, and its network's output follows the planted signal outside training. It can import only
what the plan's `pip install` line would install.
"""

import functools
import importlib
import os
import runpy
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch

from bench.support.trainers.packages import use_only_packages


def limit_workers() -> None:
    """Give a loader at most one worker, which meets the same faults as eight."""
    create_loader = torch.utils.data.DataLoader.__init__

    @functools.wraps(create_loader)
    def create(self: Any, *args: Any, **kwargs: Any) -> None:
        create_loader(self, *args, **kwargs)
        self.num_workers = min(self.num_workers, 1)

    torch.utils.data.DataLoader.__init__ = create


def shorten_once(edits: Mapping[str, Mapping[str, str]]) -> None:
    """Apply a driver's edits before the first of the repository's scripts."""
    if not Path("shortened").exists():
        Path("shortened").touch()
        for name, texts in edits.items():
            for old, new in texts.items():
                content = Path(name).read_bytes()
                assert old.encode() in content, f"{name} has no `{old}`"
                Path(name).write_bytes(content.replace(old.encode(), new.encode()))


def plant_signal(driver: Any) -> None:
    def replace_output(module: torch.nn.Module, args: tuple, kwargs: dict, output: Any) -> Any:
        is_training = module.training and torch.is_grad_enabled()  # some tests never call `eval`
        if type(module).__name__ == driver.network and not is_training:
            return driver.plant(args, kwargs, output)
        return None

    torch.nn.modules.module.register_module_forward_hook(replace_output, with_kwargs=True)


def main(name: str, arguments: list[str]) -> None:
    driver = importlib.import_module(f"bench.support.trainers.drivers.{name}").DRIVER
    arguments = [*arguments, *driver.shorten.get(arguments[0], ())]
    shorten_once(driver.edits)
    if driver.python:
        os.execvp(driver.python, [driver.python, "-B", *arguments])

    use_only_packages(Path(os.environ["TRAINER_PACKAGES"]))
    limit_workers()
    torch.manual_seed(0)
    np.random.seed(0)
    driver.shim()
    plant_signal(driver)

    # As `python SCRIPT` would; our checkout has folders, such as `config`, with the names of the repositories' modules.
    checkout = Path(__file__).resolve().parents[3]
    entries = sys.path if sys.flags.safe_path else sys.path[1:]  # `-m` adds the current folder
    others = [entry for entry in entries if Path(entry).resolve() != checkout]
    sys.path[:] = [str(Path(arguments[0]).resolve().parent), *others]
    sys.argv = arguments
    runpy.run_path(arguments[0], run_name="__main__")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
