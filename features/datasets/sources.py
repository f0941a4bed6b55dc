"""Where a dataset's files are published, and the error that lists those which a config lacks."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from features.errors import ConfigError, DatasetError, FeaturesError
from features.utils.formatting import format_size

_Content = Literal["videos", "poses", "clips", "lists", "labels"]
# A config reads some of these, and all lists and labels.
_INPUTS: tuple[_Content, ...] = ("videos", "poses", "clips")
# The suffix of the hidden folder in which an archive is unpacked.
_UNPACKING = ".unpacking"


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


class _MissingData(FeaturesError):
    """Files of a dataset are missing. `sources` belong in `folder`, and `--get-data` can add those in `automatic`."""

    sources: Sequence[DataSource] = ()
    automatic: Sequence[DataSource] = ()
    folder = Path()

    def __str__(self) -> str:
        lines = [super().__str__(), f"This config needs these files in {self.folder}, with archives unpacked:"]
        for source in self.sources:
            lines.append(f"- {source}")
            if source._is_in(self.folder):
                lines.append(f"  {source.folder or source.name} is already there; for a fresh copy, set another 'root'")
        if self.automatic:
            names = ", ".join(source.name for source in self.automatic)
            verb = "unpack" if all((self.folder / each.name).is_file() for each in self.automatic) else "download"
            lines.append(f"To {verb} {names}, add --get-data to `features run` or `features plan`.")
        return "\n".join(lines)


class _MissingFiles(_MissingData, DatasetError):
    """The dataset's folder lacks videos, lists or labels."""


class _MissingInput(_MissingData, ConfigError):
    """The config sets no root, or reads an input that the dataset's folder lacks."""


def _with_sources(
    error: FeaturesError, sources: Sequence[DataSource], lacks: Sequence[str], folder: Path, writable: bool
) -> FeaturesError:
    """Return an error that also lists those `sources` which hold what `folder` lacks. `--get-data` needs `writable`."""
    wanted = [source for source in sources if set(source.holds) & set(lacks)]
    if not wanted:
        return error
    extended = (_MissingInput if isinstance(error, ConfigError) else _MissingFiles)(*error.args)
    extended.folder, extended.sources = folder, [each for each in wanted if not each._is_in(folder)] or wanted
    # Labels that come with their videos are looked for beside those, so they would not serve a user's own copy.
    useful = [each for each in wanted if set(lacks) & set(_INPUTS) or not set(each.holds) & set(_INPUTS)]
    extended.automatic = [source for source in useful if writable and source._can_be_added(folder)]
    return extended
