"""Keeps this machine's folders out of HTML pages, which are made to be sent to others."""

import getpass
import re
from contextlib import suppress
from pathlib import Path

from markupsafe import Markup, escape

# The first slash of a path: after a space, punctuation, a tag or a quotation mark, but not in an embedded image.
_ROOT = r"""/(?:(?<=[\s(\[{=:,>"“`]/)|(?<=&#3[49];/))(?<!base64,/)(?![\s<>"/])"""
# A folder's name may have spaces. It does not go on past a quotation, a clause, an override or the start of
# another path. Where that is ambiguous, too much is hidden rather than too little.
_FOLDER = r"""(?:&(?:amp|lt|gt);|&#39;(?=\w)|(?!&#3[49];|[:;] |[,.)] [a-z]| /| [\w.]+=)[^/<>"\n])++"""
_ABSOLUTE_FOLDERS = re.compile(f"{_ROOT}(?:{_FOLDER}/)*")


def hide_folders(html: str) -> Markup:
    """Make each absolute path in escaped HTML relative if it is in the current folder, or else keep only its name.

    >>> str(hide_folders("<p>/home/ann/my videos/a.mp4: cannot read test/a</p>"))
    '<p>…/a.mp4: cannot read test/a</p>'
    """
    here, user = f"{escape(Path.cwd())}/", _user_name()

    def shorten(folders: re.Match[str]) -> str:
        inside = folders[0].removeprefix(here)
        return "…/" if inside == folders[0] or user in inside.split("/") else inside

    shortened = _ABSOLUTE_FOLDERS.sub(shorten, html)
    return Markup(re.sub(rf"…/{re.escape(user)}\b", "…", shortened))  # noqa: S704 (it was escaped already)


def _user_name() -> str:
    with suppress(KeyError, OSError):  # users in containers may have no name
        return getpass.getuser()
    return "unknown"
