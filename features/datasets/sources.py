"""Where a dataset's files are published."""

from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from features.utils.text.formatting import format_size

_Content = Literal["videos", "poses", "clips", "lists", "labels"]


@dataclass(frozen=True)
class DataSource:
    """One published file of a dataset, or a group of files that need a browser.

    Attributes:
        name: The file's name. For a group, the files that are expected.
        url: The file itself if it has a `sha256`; otherwise the file or the page that offers it.
        holds: Any of `videos`, `poses`, `clips`, `lists` and `labels`.
        folder: For a zip or tar archive, its top folder, which is unpacked into the dataset's root.
        size: In bytes; 0 if unknown.
        sha256: The full digest. `--get-data` downloads only files that have one.
        terms: The licence or terms of use.
        note: What else a user must know, such as an access code, or that this is a third party's copy.
    """

    name: str
    url: str
    holds: tuple[_Content, ...]
    folder: str = ""
    size: int = 0
    sha256: str = ""
    terms: str = "terms unknown"
    note: str = ""

    def __str__(self) -> str:
        facts = filter(None, (", ".join(self.holds), format_size(self.size) if self.size else "", self.terms))
        return f"{self.name} ({'; '.join(facts)})\n  {self.url} (unverified)" + (self.note and f"\n  {self.note}")

    @property
    def _is_pinned(self) -> bool:
        return len(self.sha256) == 64

    def _is_in(self, root: Path) -> bool:
        """Return whether anything but an empty folder is where this file goes, or is unpacked to."""
        path = root / (self.folder or self.name)
        return path.is_symlink() or (any(path.iterdir()) if path.is_dir() else path.exists())

    def _can_be_added(self, root: Path) -> bool:
        return not self._is_in(root) and (self._is_pinned or (root / self.name).is_file())
