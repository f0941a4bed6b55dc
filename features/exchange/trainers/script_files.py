"""Writes the scripts together with their export, so that a failed export leaves the earlier ones in force."""

import itertools
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from features.exchange.trainers.instructions import format_instructions
from features.exchange.trainers.script import Script
from features.exchange.trainers.script_text import is_same_script, script_text
from features.utils.files.atomic import temporary_name, write_text


@dataclass(frozen=True)
class StagedScript:
    """A script that moves with the export's files. Under its temporary `name`, it needs no --replace."""

    script: Script
    name: str


def stage_scripts(scripts: Iterable[Script], staging: Path) -> list[StagedScript]:
    """Write the scripts into an export's staging folder."""
    staged = [StagedScript(script, temporary_name(script.path.name)) for script in scripts]
    for each in staged:
        path = staging / each.name
        write_text(path, script_text(each.script))
        mode = stat.S_IMODE(path.stat().st_mode)
        with suppress(OSError):  # some file systems have no permissions; bash and sbatch need none
            path.chmod(mode | (mode & 0o444) >> 2)
    return staged


def install_scripts(staged: Sequence[StagedScript]) -> list[str]:
    """Give the scripts of a finished export their names, and return their instructions."""
    kept = [line for each in staged for line in _install(each)]
    return kept + [line for each in staged for line in ("", *format_instructions(each.script))]


def _install(staged: StagedScript) -> Iterator[str]:
    """An earlier script may have the user's edits, so it is kept. Yield a line that says where."""
    path = staged.script.path
    new = path.with_name(staged.name)
    if path.is_file() and is_same_script(path.read_bytes(), new.read_bytes()):
        new.unlink()
        return

    if os.path.lexists(path):
        names = (path.with_name(f"{path.name}.{number}") for number in itertools.count(1))
        aside = path.rename(next(name for name in names if not os.path.lexists(name)))
        yield f"the earlier {path.name} differs, and is now {aside}; repeat any edits of yours in the new one"
    new.rename(path)
