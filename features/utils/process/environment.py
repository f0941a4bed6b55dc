"""Repairs of an inherited environment: no user name or writable home, as in a container, or a notebook's backend."""

import getpass
import os
import pwd
import sys
import tempfile
from importlib.util import find_spec
from pathlib import Path

# Variable -> the subfolder of the user's cache that holds downloaded models.
MODEL_CACHES = {"HF_HOME": "huggingface", "TORCH_HOME": "torch"}
# The short names of notebooks' plotting backends -> the package that has each.
NOTEBOOK_BACKENDS = {"inline": "matplotlib_inline", "widget": "ipympl", "ipympl": "ipympl"}
MAX_HUB_TIMEOUT = 86_400  # seconds


def drop_missing_backend() -> None:
    """Unset MPLBACKEND if its package is missing, or Matplotlib fails. A command in a notebook's cell inherits it."""
    backend = os.environ.get("MPLBACKEND", "")
    package = backend.partition("module://")[2].partition(".")[0] or NOTEBOOK_BACKENDS.get(backend)
    if package and not find_spec(package):
        del os.environ["MPLBACKEND"]


def limit_hub_timeout() -> None:
    """Cap HF_HUB_ETAG_TIMEOUT. The Hub client overflows beyond 24 days, which someone who wants no timeout may set."""
    seconds = os.environ.get("HF_HUB_ETAG_TIMEOUT", "")
    if seconds.isdecimal():
        os.environ["HF_HUB_ETAG_TIMEOUT"] = str(min(int(seconds), MAX_HUB_TIMEOUT))


def has_terminal() -> bool:
    """Return whether stderr is a real terminal, which can redraw lines and take an answer.

    A notebook's `!command` gets a pseudo-terminal that can do neither. ipykernel sets these variables for it.
    """
    is_cell = os.environ.get("TERM") == "xterm-color" and os.environ.get("GIT_PAGER") == "cat"
    return sys.stderr.isatty() and not is_cell


def ensure_user_name() -> None:
    """Name the user by ID if the system has no name for them, since Snakemake requires one."""
    try:
        getpass.getuser()
    except OSError:
        os.environ["USER"] = f"uid{os.getuid()}"


def user_folder(variable: str = "XDG_CACHE_HOME", name: str = ".cache") -> Path | None:
    """Return the folder that a variable names, or else `~/NAME`; None without a home."""
    try:
        return Path(os.environ.get(variable) or Path.home() / name)
    except RuntimeError:
        return None


def writable_folders(scratch: Path) -> dict[str, str]:
    """Return the variables that move unwritable folders of Snakemake and the jobs' libraries to `scratch`.

    Models that are already in the user's cache are still read from there.
    """
    cache, settings = user_folder(), user_folder("XDG_CONFIG_HOME", ".config")
    # Snakemake looks for profiles in the home even if all its caches are elsewhere.
    variables = {} if _has_home() else {"HOME": str(scratch)}
    if cache is None or not _can_write(cache / "snakemake"):
        variables["XDG_CACHE_HOME"] = str(scratch)
        for variable, name in MODEL_CACHES.items():
            if cache and not os.environ.get(variable) and os.access(cache / name, os.R_OK):
                variables[variable] = str(cache / name)
    if not os.environ.get("MPLCONFIGDIR") and variables and not (settings and _can_write(settings / "matplotlib")):
        variables["MPLCONFIGDIR"] = str(scratch / "matplotlib")
    return variables


def _has_home() -> bool:
    try:
        return Path(os.environ.get("HOME") or pwd.getpwuid(os.getuid()).pw_dir).is_absolute()
    except KeyError:
        return False


def _can_write(folder: Path) -> bool:
    """Create a folder and a file in it. Permissions alone do not show a full quota or a server's refusal."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=folder):
            return True
    except OSError:
        return False
