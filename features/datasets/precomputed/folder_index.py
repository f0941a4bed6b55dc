"""An index of files by name and folders, which finds a video's file among thousands of the same name."""

from collections.abc import Hashable, Iterable
from itertools import count
from pathlib import Path


class FolderIndex:
    """A trie of each name's sets of folders, so a lookup visits only the subsets of a video's own folders."""

    def __init__(self) -> None:
        # (name, *sorted folders) -> (order of addition, file). Every prefix of a key is a key too.
        self._nodes: dict[tuple[Hashable, ...], list[tuple[int, Path]]] = {}
        self._order = count()

    def __contains__(self, name: Hashable) -> bool:
        return (name,) in self._nodes

    def add(self, name: Hashable, path: Path, folders: Iterable[str]) -> None:
        """Add a file under a name, with those of its folders that a video must have too."""
        key = (name, *sorted(set(folders)))
        for length in range(1, len(key) + 1):
            self._nodes.setdefault(key[:length], [])
        self._nodes[key].append((next(self._order), path))

    def nearest(self, name: Hashable, folders: Iterable[str]) -> list[Path]:
        """Return a name's files whose folders are all among these, in the order of addition.

        Files without folders count only if no other fits.
        """
        if name not in self:
            return []

        keys: list[tuple[Hashable, ...]] = [(name,)]
        for folder in sorted(set(folders)):
            keys += [(*key, folder) for key in keys if (*key, folder) in self._nodes]
        in_folders = sorted(file for key in keys[1:] for file in self._nodes[key])
        return [path for _, path in in_folders or self._nodes[keys[0]]]
