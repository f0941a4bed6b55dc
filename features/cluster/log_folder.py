"""The path of a SLURM job's log. SLURM expands `%` in it, and after a backslash does not fill in the job's ID."""

import os
import secrets
import sys
from pathlib import Path

from features.errors import ConfigError
from features.utils.text.formatting import printable

_PLUGIN_LOGS = Path(".snakemake", "slurm_logs")


def choose_log_folder(stated: Path | None, default: Path) -> Path:
    """Return the user's folder, or else the `default` or a substitute. Raises ConfigError if SLURM cannot use it."""
    wanted = Path(stated or default)
    if _is_usable(wanted):
        return wanted

    problem = f"SLURM cannot log to a path with a backslash or %j, such as {printable(str(wanted.absolute()))}"
    other = (_PLUGIN_LOGS / secrets.token_hex(6)).absolute()
    if stated or not _is_usable(other):
        raise ConfigError(f"{problem}; pass --slurm-logdir with another folder that the nodes can write to")
    print(f"features: {problem}; its logs go to {os.path.relpath(other)}", file=sys.stderr)
    return other


def path_for_plugin(folder: Path) -> Path:
    """Return a folder's path without the project's own if that has `%j`, which the plugin rejects."""
    return Path(os.path.relpath(folder)) if "%j" in str(folder) else folder


def log_pattern(log: Path) -> str:
    """Return the value of `sbatch --output`, in which only the name of the file is expanded.

    >>> log_pattern(Path("/10%subset/%j.log"))
    '/10%%subset/%j.log'
    """
    folder = str(log.parent.absolute()).replace("%", "%%")
    return f"{folder}/{log.name}"


def _is_usable(folder: Path) -> bool:
    path = path_for_plugin(folder.absolute())
    return "%j" not in str(path) and "\\" not in str(path.absolute())
