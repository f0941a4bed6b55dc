"""The import path of the user's code. A job takes that of its plan, so that both find the same files."""

import json
import os
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import cache

from features.installation import workflow_folder

_planned: list[Sequence[str]] = []


@contextmanager
def planned_path(path: Sequence[str]) -> Iterator[None]:
    """Use a plan's import path in the block, without what Snakemake adds for a script."""
    _planned.append(path)
    try:
        yield
    finally:
        _planned.pop()


def inherited_path() -> list[str]:
    """Return the import path that the user's code starts with, after its own folder."""
    if not _planned:
        return [each for each in map(os.fspath, sys.path) if not _is_job_scripts(each)]

    planned = _planned[-1]
    if set(sys.path) <= set(planned):
        return list(planned)
    # In a Conda environment or a container, the job's own libraries come before those of the plan's Python.
    own = [each for each in _interpreter_path() if each not in planned]
    standard = (at for at, each in enumerate(planned) if os.path.isfile(f"{each}/os.py"))  # noqa: PTH113 - never raises
    first = next(standard, 0)
    return [*planned[:first], *own, *planned[first:]]


def job_scripts_last[FolderT: str | os.PathLike[str]](folders: Iterable[FolderT]) -> list[FolderT]:
    """Order a package's folders. Python merges a repository's `scripts` with the workflow's, which has a `train.py`."""
    return sorted(folders, key=_is_job_scripts)


def _is_job_scripts(folder: str | os.PathLike[str]) -> bool:
    if not os.fspath(folder).endswith("scripts"):
        return False
    return os.path.realpath(folder) == os.path.realpath(workflow_folder() / "scripts")


@cache
def _interpreter_path() -> list[str]:
    """Return the import path with which this Python starts."""
    command = [sys.executable, "-P", "-c", "import json, sys; print(); print(json.dumps(sys.path))"]
    lines = subprocess.run(command, capture_output=True, check=True, stdin=subprocess.DEVNULL).stdout.splitlines()
    path: list[str] = json.loads(next(line for line in lines if line.startswith(b'["')))  # a start-up hook may print
    return path
