"""Paths as people type them: `~` is their home folder, and `$SCRATCH` the value of a variable. `$$` is a `$`."""

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.errors import ConfigError

# Options that are paths, but are kept as text: they may also be an address, or `all`.
TEXTS = ("store", "project")
_VARIABLE = re.compile(r"\$(?:(\$)|([A-Za-z_]\w*)|\{([^{}]*)\})", re.ASCII)
# How a path begins, or one word with a slash. Where other texts may stand, too, only this is a path.
_SURELY_PATH = re.compile(r"[~$/.]|\S+/\S*$")


def typed_path(text: str) -> str:
    """The path that a text means. Addresses such as `s3://bucket/store` stay as they are.

    Raises ConfigError if a variable has no value, unless there is a file or a folder of that very name.
    """
    if "://" in text:
        return text
    path = _VARIABLE.sub(_value, text)
    if path.startswith("~"):
        with suppress(RuntimeError):  # no user has this name
            return str(Path(path).expanduser())
    return path


def _value(found: re.Match[str]) -> str:
    """What stands for a variable in a path."""
    before, behind = found.string[: found.end()], found.string[found.end() :]
    value = "$" if found[1] else os.environ.get(found[2] or found[3])
    # Folders may be called so. One in the current folder was more likely made when variables were not known.
    if Path(before + behind.partition("/")[0]).exists() and (found.start() or not value):
        return found[0]
    if not value:
        raise ConfigError(f"{found.string}: the variable {found[0]} has no value; set it, or write the path itself")
    return value


def path_to_type(path: str) -> str:
    """The text to write for a path, so that `typed_path` gives it again."""
    return path.replace("$", "$$") if _VARIABLE.search(path) else path


def each_path(value: Any, change: Callable[[str], str], among_words: bool = False) -> Any:
    """Nested values, with `change` applied to each path in them. `among_words`: not every text is a path."""
    if isinstance(value, Mapping):
        return {name: each_path(entry, change, among_words) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return type(value)(each_path(entry, change, among_words) for entry in value)
    return change(value) if isinstance(value, str) and (not among_words or _SURELY_PATH.match(value)) else value


def typed_option(name: str, value: Any) -> Any:
    """The value of a command's option: a path, or several, as `typed_path` gives them. Anything else stays."""
    if isinstance(value, list):
        return [typed_option(name, entry) for entry in value]
    if value is None or not (isinstance(value, Path) or name in TEXTS) or Path(value).exists():
        return value
    path = typed_path(str(value))
    return value if path == str(value) else type(value)(path)
