"""Keeping the names of folders as text in the paths of rules.

Snakemake expands `<pathvars>` and `{wildcards}` anywhere in a path, and has no escape for them.
"""

import re
from collections.abc import Callable
from functools import cache
from pathlib import Path
from typing import Any


def keep_literal(*folders: Path | str) -> None:
    """Make Snakemake leave these folders alone at the start of a path, as in `a{b}/c<d>/report.html`."""
    for folder in folders:
        if re.search("[<{}]", str(folder)):
            _protect(f"{folder}/")


@cache
def _protect(prefix: str) -> None:
    from snakemake import io, pathvars, sourcecache
    from snakemake_interface_storage_plugins import io as plugin_io

    pathvars.PATHVAR_REGEX = _outside_prefix(pathvars.PATHVAR_REGEX, prefix)
    io.WILDCARD_REGEX = plugin_io.WILDCARD_REGEX = _outside_prefix(io.WILDCARD_REGEX, prefix)

    # The path of a rule's conda environment goes through `str.format` instead.
    format_source: Callable[..., Any] = sourcecache.LocalSourceFile.format

    def format_after_prefix(file: Any, **values: Any) -> Any:
        if not str(file.path).startswith(prefix):
            return format_source(file, **values)
        rest = format_source(type(file)(str(file.path).removeprefix(prefix)), **values)
        return type(file)(prefix + rest.path)

    sourcecache.LocalSourceFile.format = format_after_prefix


def _outside_prefix(pattern: re.Pattern[str], prefix: str) -> re.Pattern[str]:
    """Return a pattern whose matches do not begin at a bracket of `prefix`, in a text that starts with it.

    >>> _outside_prefix(re.compile("<.>"), "a<b>/").findall("a<b>/<b>/<c>")
    ['<b>', '<c>']
    """
    starts = [match.start() for match in re.finditer("[<{]", prefix)]
    guards = [rf"(?!(?<=\A{re.escape(prefix[:start])}){re.escape(prefix[start:])})" for start in starts]
    return re.compile("".join(guards) + pattern.pattern, pattern.flags)
