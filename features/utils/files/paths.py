"""Expansion of `~` and variables such as `$SCRATCH` in user-supplied paths. `$$` is a literal `$`."""

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from features.errors import ConfigError
from features.utils.files.local_paths import require_local

# Path options that are kept as strings, because they may also be a URL or `all`.
STRING_PATH_OPTIONS = ("store", "project")
_VARIABLE = re.compile(r"\$(?:(\$)|([A-Za-z_]\w*)|\{([^{}]*)\})", re.ASCII)
# Starts like a path, or is one word with a slash. Used where a string may be something other than a path.
_LOOKS_LIKE_PATH = re.compile(r"[~$/.]|\S+/\S*$")


def expand_path(text: str) -> str:
    """Expand `~` and environment variables in a path. URLs such as `s3://bucket/store` are returned unchanged.

    Raises ConfigError if a variable is unset, unless a file or folder has that literal name.
    """
    if "://" in text:
        return text
    path = _VARIABLE.sub(_variable_value, text)
    if path.startswith("~"):
        with suppress(RuntimeError):  # no user has this name
            return str(Path(path).expanduser())
    return path


def _variable_value(match: re.Match[str]) -> str:
    """Return the replacement for one variable in a path."""
    before, after = match.string[: match.end()], match.string[match.end() :]
    value = "$" if match[1] else os.environ.get(match[2] or match[3])
    # An existing folder with this literal name wins. The exception is one in the current folder, which was more likely
    # created by a program that did not expand the variable.
    if Path(before + after.partition("/")[0]).exists() and (match.start() or not value):
        return match[0]
    if not value:
        raise ConfigError(f"{match.string}: the variable {match[0]} is not set; set it, or write out the path")
    return value


def escape_path(path: str) -> str:
    """Escape a path so that `expand_path` returns it unchanged."""
    return path.replace("$", "$$") if _VARIABLE.search(path) else path


def map_paths(value: Any, change: Callable[[str], str], among_words: bool = False) -> Any:
    """Apply `change` to each path in nested values. With `among_words`, only to strings that look like paths."""
    if isinstance(value, Mapping):
        return {name: map_paths(entry, change, among_words) for name, entry in value.items()}
    if isinstance(value, list | tuple):
        return type(value)(map_paths(entry, change, among_words) for entry in value)
    return change(value) if isinstance(value, str) and (not among_words or _LOOKS_LIKE_PATH.match(value)) else value


def expand_option(name: str, value: Any) -> Any:
    """Apply `expand_path` to a command-line option that holds one or more paths. Other values pass through.

    Raises ConfigError for a URL, unless the option accepts one.
    """
    if isinstance(value, list):
        return [expand_option(name, entry) for entry in value]
    if value is None or not (isinstance(value, Path) or name in STRING_PATH_OPTIONS) or Path(value).exists():
        return value
    path = expand_path(str(value))
    if isinstance(value, Path):
        require_local(name.replace("_", "-"), path)
    return value if path == str(value) else type(value)(path)
