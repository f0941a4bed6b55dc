"""The user's modified copy of a trainer's code. A job gets exactly the files that the key covers."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from features.errors import ConfigError, UserCodeError
from features.exchange.export._trainers.steps import Replace, Step
from features.recipe import Weights
from features.store.digest import digest
from features.utils._hashing import cached_sha256
from features.utils.atomic import make_folder
from features.utils.quoting import quote_shell


def find_fork(what: str, name: object) -> Weights:
    """Hash the folder that the option `code` names."""
    folder = Path(str(name)).expanduser().resolve()
    if not folder.is_dir():
        raise ConfigError(f"{what}: 'code' is {name!r}, expected the folder of your copy of the trainer's code")
    if not (files := _list_files(folder)):
        advice = f"run git init and git add in {quote_shell(str(folder))}, leaving out data and checkpoints"
        raise ConfigError(f"{what}: 'code' takes the files that Git tracks, but git ls-files lists none; {advice}")
    return Weights(name=folder.name, sha256=_digest(folder, files), path=folder)


def copy_fork(fork: Weights, target: Path) -> None:
    """Copy its files, and raise unless they are those of the plan."""
    folder = Path(str(fork.path))
    files = _list_files(folder)
    for name in files:
        make_folder((target / name).parent)
        shutil.copy(folder / name, target / name)
    if _digest(target, files) != fork.sha256:
        raise UserCodeError(f"{folder} has changed since the plan was made; start the run again")


def fit_steps(steps: Iterable[Step], repairs: Sequence[Step], copy: Path, name: str) -> Iterator[Step]:
    """Yield the steps without the repairs that the fork no longer needs. Raise if it lacks another edit's text."""
    contents: dict[str, str] = {}
    lacking = []
    for step in steps:
        if not isinstance(step, Replace):
            yield step
            continue
        for file in [step.files] if isinstance(step.files, str) else step.files:
            if file not in contents:
                contents[file] = os.fsdecode((copy / file).read_bytes()) if (copy / file).is_file() else ""
            for old, new in step.texts.items():
                # A fork that has replaced `np.int` by `np.int64` needs no repair.
                if old == new or (step in repairs and not re.search(rf"{re.escape(old)}(?!\B\w)", contents[file])):
                    continue
                if old not in contents[file]:
                    lacking.append(f"{old!r} in {file} ({step.reason})")
                contents[file] = contents[file].replace(old, new)
                yield replace(step, files=file, texts={old: new})
    if lacking:
        raise UserCodeError(f"{name} lacks text that the job must edit; restore {', '.join(lacking)}")


def _list_files(folder: Path) -> list[str]:
    """List the tracked files and the new Python files, so that checkpoints and logs stay out of the key."""
    names: set[str] = set()
    for words in (["--cached"], ["--others", "--exclude-standard", "*.py"]):
        listed = subprocess.run(["git", "-C", folder, "ls-files", "-z", *words], capture_output=True, check=False)
        names.update(os.fsdecode(listed.stdout).split("\0"))
    return sorted(name for name in names if (folder / name).is_file())


def _digest(folder: Path, files: Sequence[str]) -> str:
    return digest("fork of a trainer", ascii([(name, cached_sha256(folder / name)) for name in files]))
