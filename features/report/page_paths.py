"""Keeps known folders out of HTML pages, which are made to be sent to others. It never guesses where a path ends."""

import json
import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from urllib.parse import quote

from markupsafe import escape

from features.store.manifest import user_name
from features.utils.text.formatting import printable

HIDDEN = "…"
_NAME_START = r"(?<![\w.-])(?<!:/)"  # nor is it the host of a URL
_NAME_END = r"(?:(?<=/)|(?![\w-]|\.\w))"
_MARKUP = r'(?:src|href|poster)="[^"]*"|</\w+'  # embedded files and closing tags only look like paths
_CUT_NAME = re.compile(r"/([^/<>\n]+)\.\.\.")  # at the end of a long error, which `error_text` shortens


class FolderFilter:
    """Puts `…` for the folders above the known paths, and for the user's name where it is a whole part of a path.

    `known` holds paths at any depth. The current folder, the home folder and Python's folders are always known.
    `videos` are the names of the page's videos. They only look like paths, so they keep the user's name.
    """

    def __init__(self, known: object = (), videos: Iterable[str] = ()) -> None:
        name = user_name()
        user = re.escape(name)
        kept = {spelling for video in videos if name in video for spelling in _spellings(video)}
        self._replacements = {
            spelling: short for folder, short in _shortened_folders(known).items() for spelling in _spellings(folder)
        }
        alternatives = [
            rf"(?P<kept>{_MARKUP}|(?<![\w./-])(?:{_any_of(kept)})(?![\w/-]))",
            f"(?=[/.~]){_NAME_START}(?:{_any_of(self._replacements)}){_NAME_END}",
            f"(?<=/){user}{_NAME_END}",
            f"{_NAME_START}{user}(?=/)",
        ]
        self._pattern = re.compile("|".join(alternatives))

    def __call__(self, text: str) -> str:
        """Return HTML or plain text without the folders."""
        text = _CUT_NAME.sub(self._hide_cut_name, text)
        return self._pattern.sub(lambda found: found["kept"] or self._replacements.get(found[0], HIDDEN), text)

    def _hide_cut_name(self, found: re.Match[str]) -> str:
        is_known = any(folder.rpartition("/")[2].startswith(found[1]) for folder in self._replacements)
        return "/..." if is_known else found[0]


def _any_of(texts: Iterable[str]) -> str:
    """Return a pattern for the longest of these texts that matches."""
    return "|".join(map(re.escape, sorted(texts, key=len, reverse=True))) or "(?!)"


def _shortened_folders(known: object) -> dict[str, str]:
    """Return the text to show for each folder. Paths inside the current folder become relative."""
    here = Path.cwd()
    paths = {form for path in _find_paths([known, sys.path, here, "~/file"]) for form in _forms(path)}
    folders = {folder for path in paths for folder in path.parents}
    shortened = {}
    if here.name:  # in `/`, every path would be inside
        folders = {folder for folder in folders if here not in folder.parents}
        shortened[f"{here}/"] = ""

    user_as_word = re.compile(rf"(?<![a-z]){re.escape(user_name())}(?![a-z])")  # as in `ann_store`
    folders.update(path for path in paths if user_as_word.search(path.name))
    return shortened | {str(folder): HIDDEN for folder in folders if folder.name.strip(".~")}


def _find_paths(value: object) -> Iterator[str]:
    """Yield the paths in nested containers, and the strings that may be paths."""
    if isinstance(value, Mapping):
        value = list(value.values())

    if isinstance(value, list | tuple | set):
        for item in value:
            yield from _find_paths(item)
    elif isinstance(value, Path) or (isinstance(value, str) and "/" in value):
        yield str(value)


def _forms(path: str) -> list[Path]:
    """Return a path as absolute and as resolved, and also as given or relative if that leaves the current folder."""
    full = Path(os.path.expanduser(path)).absolute()  # noqa: PTH111 - `Path.expanduser` may raise
    forms = path, str(full), os.path.normpath(full), os.path.realpath(full), os.path.relpath(full)
    return [Path(form) for form in forms if form.startswith(("/", "..", "~"))]


def _spellings(folder: str) -> set[str]:
    """Return a folder as in a message, a URL, a shell command, JSON and Python, each also escaped for HTML."""
    plain = {
        printable(folder),
        quote(os.fsencode(folder)),
        folder.replace("'", "'\"'\"'"),
        json.dumps(folder)[1:-1],
        json.dumps(folder, ensure_ascii=False)[1:-1],
        repr(folder)[1:-1],
    }
    return plain | {str(escape(spelling)) for spelling in plain}
