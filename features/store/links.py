"""Symbolic links among a store's folders. A copy of a store can bring them along, so writers do not follow them."""

import logging
import re
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePath

from features.errors import StoreError
from features.utils.text.quoting import quote_shell

LOGGER = logging.getLogger("features")
# The folders of artifacts, and what file systems, file servers and file managers add to a disk and hide.
_OBJECTS_ENTRY = re.compile(
    r"[0-9a-f]{2}|[.@#$~].*|lost\+found|System Volume Information|Thumbs\.db|[Dd]esktop\.ini|Icon\r", re.DOTALL
)


def linked_folders(store: Path, folder: Path) -> list[Path]:
    """Return the links among a folder of a store and its parents, outermost first. The store itself may be a link."""
    parts = folder.relative_to(store).parts
    return [path for depth in range(len(parts)) if (path := store.joinpath(*parts[: depth + 1])).is_symlink()]


def writable_path(store: Path, relative: PurePath | str) -> Path:
    """Return the path of a file in a store. Raises StoreError if one of its folders is a link.

    `objects` may be a link to another disk, if nothing but artifacts and hidden files is kept there.
    """
    path = store / relative
    for link in linked_folders(store, path.parent):
        if remedy := _remedy(store, link):
            raise StoreError(
                f"{link} is a link to {link.readlink()}, and nothing is written outside the store; {remedy}"
            )
    return path


def _remedy(store: Path, link: Path) -> str:
    """Return how to make a linked folder writable without losing its content; "" if it is writable."""
    if not link.is_dir():
        return "there is no such folder, so mount its disk, or remove the link if the folder is gone for good"
    # It holds no path, since a long message is shortened in the middle.
    command = f"f={quote_shell(link.name)}; cp -RLp $f/. $f.new && rm $f && mv $f.new $f"
    copy = f"go to the link's parent folder and replace it with a copy: {command}"
    if link != store / "objects":
        return f"if that folder belongs to the store, {copy}"
    foreign = [path.name for path in link.iterdir() if not _OBJECTS_ENTRY.fullmatch(path.name)]
    return f"move all but the artifacts out of that folder, such as {min(foreign)!r}, or {copy}" if foreign else ""


def deletable_folders(store: Path, folders: Iterable[Path]) -> Iterator[Path]:
    """Yield the distinct folders of a store that are not reached through a link, and warn of each link once."""
    reported: set[Path] = set()
    for folder in dict.fromkeys(folders):
        links = linked_folders(store, folder)
        if not links:
            yield folder
        elif links[0] not in reported:
            reported.add(links[0])
            LOGGER.warning("%s is a link, so nothing in it is deleted", links[0])
