"""What a further export leaves in its folder. The export checks that in Python, and the script again when it starts."""

import hashlib
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from features.utils.text.quoting import quote_shell


class Expected(ABC):
    """A fact about exported files."""

    @abstractmethod
    def holds(self) -> bool:
        """Return whether the files are there."""

    @abstractmethod
    def condition(self, out: Path) -> str:
        """Return the shell command that succeeds if they are. It runs in `out`, the export's folder."""


@dataclass(frozen=True)
class ExpectedFolders(Expected):
    """These folders exist."""

    folders: Sequence[Path]

    def holds(self) -> bool:
        """Return whether each path is a directory, whatever it contains."""
        return all(map(Path.is_dir, self.folders))

    def condition(self, out: Path) -> str:
        """Return one `[ -d ... ]` per folder, with paths relative to `out`."""
        return " && ".join(f"[ -d {_relative(folder, out)} ]" for folder in self.folders)


@dataclass(frozen=True)
class ExpectedContents(Expected):
    """The files with these names have these contents, and not those of a benchmark or an earlier export."""

    folder: Path
    files: Mapping[str, bytes]

    def holds(self) -> bool:
        """Compare each file byte by byte. A missing one differs."""
        paths = {self.folder / name: content for name, content in self.files.items()}
        return all(path.is_file() and path.read_bytes() == content for path, content in paths.items())

    def condition(self, out: Path) -> str:
        """Return a shell test of Git's hash of the concatenated files, with paths relative to `out`."""
        # The script needs Git anyway, whereas the programs for checksums differ between systems.
        content = b"".join(self.files.values())
        digest = hashlib.sha1(b"blob %d\0" % len(content) + content, usedforsecurity=False).hexdigest()
        names = " ".join(map(quote_shell, self.files))
        return f'[ "$(cd {_relative(self.folder, out)} && cat -- {names} | git -C / hash-object --stdin)" = {digest} ]'


@dataclass(frozen=True)
class ExpectedImages(Expected):
    """Exactly the subfolders in `counts` have images with this suffix, and each has its number of them."""

    folder: Path
    suffix: str
    counts: Mapping[str, int]

    def holds(self) -> bool:
        """Count the images in each subfolder, without opening them. Subfolders without any are ignored."""
        counts = {video.name: len([*video.glob(f"*{self.suffix}")]) for video in self.folder.glob("*/")}
        return {name: count for name, count in counts.items() if count} == self.counts

    def condition(self, out: Path) -> str:
        """Compare only the total, which keeps the script short."""
        find = f"find -L {_relative(self.folder, out)} -mindepth 2 -maxdepth 2 -name '*{self.suffix}'"
        return f"[ $({find} | wc -l) = {sum(self.counts.values())} ]"


def _relative(path: Path, out: Path) -> str:
    return quote_shell(f"./{path.relative_to(out)}")
