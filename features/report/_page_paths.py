"""Keeps known folders out of HTML pages, which are made to be sent to others. It never guesses where a path ends."""

import os
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from urllib.parse import quote

from markupsafe import Markup, escape

from features.store.manifest import _user_name
from features.utils.formatting import printable

_START, _END = r"(?<![\w.-])(?<!:/)", r"(?:(?<=/)|(?![\w-]|\.\w))"  # of a whole name, which is not a URL's host
_MARKUP = r'(?:src|href|poster)="[^"]*"|</\w+'  # embedded files and closing tags only look like paths


def hide_folders(html: str, known: object = ()) -> Markup:
    """Put `…` for the folders above each path in `known`, which may be nested, and for the user's name in a path."""
    here, user = Path.cwd(), re.escape(_user_name())
    paths = {*_paths([known, sys.path, here, "~/file"])}
    folders = {each for path in paths for each in path.parents if not (here.name and here in each.parents)}
    folders |= {path for path in paths if re.search(rf"(?<![a-z]){user}(?![a-z])", path.name)}  # as in `ann_store`
    hidden = {str(each): "…" for each in folders if each.name.strip(".~")} | ({f"{here}/": ""} if here.name else {})
    shown = {str(escape(form)): short for text, short in hidden.items() for form in _spellings(text)}
    exact = "|".join(map(re.escape, sorted(shown, key=len, reverse=True)))
    pattern = rf"({_MARKUP})|(?=[/.~]){_START}(?:{exact}){_END}|(?<=/){user}{_END}|{_START}{user}(?=/)"
    return Markup(re.sub(pattern, lambda found: found[1] or shown.get(found[0], "…"), html))  # noqa: S704 (escaped)


def _spellings(folder: str) -> tuple[str, ...]:
    """Return a folder as in a message, a URL and a shell command."""
    return printable(folder), quote(os.fsencode(folder)), folder.replace("'", "'\"'\"'")


def _paths(value: object) -> Iterator[Path]:
    """Yield each path as absolute and as resolved, and also as given or relative if that leaves the current folder."""
    if isinstance(value, Mapping | list | tuple | set):
        yield from (path for each in (value.values() if isinstance(value, Mapping) else value) for path in _paths(each))
    elif isinstance(value, Path) or (isinstance(value, str) and "/" in value):
        full = Path(os.path.expanduser(value)).absolute()  # noqa: PTH111 - `Path.expanduser` may raise
        forms = value, full, os.path.normpath(full), os.path.realpath(full), os.path.relpath(full)
        yield from (Path(form) for form in forms if str(form).startswith(("/", "..", "~")))
