"""Symbolic links among a store's folders. A copy of a store can bring them along, so writers do not follow them."""

import logging
import re
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePath

from features.errors import StoreError

LOGGER = logging.getLogger("features")


def linked_folders(store: Path, folder: Path) -> list[Path]:
    """Return the links among a folder of a store and its parents, outermost first. The store itself may be a link."""
    parts = folder.relative_to(store).parts
    return [path for depth in range(len(parts)) if (path := store.joinpath(*parts[: depth + 1])).is_symlink()]


def writable_path(store: Path, relative: PurePath | str) -> Path:
    """Return the path of a file in a store. Raises StoreError if one of its folders is a link.

    `objects` may be a link to another disk, if nothing but artifacts is kept there.
    """
    path = store / relative
    for link in linked_folders(store, path.parent):
        if link != store / "objects" or not _holds_only_artifacts(link):
            raise StoreError(f"{link} is a link, and nothing is written outside the store; replace it with a folder")
    return path


def _holds_only_artifacts(folder: Path) -> bool:
    return folder.is_dir() and all(re.fullmatch(r"[0-9a-f]{2}|lost\+found", path.name) for path in folder.iterdir())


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
