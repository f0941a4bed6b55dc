"""The error that lists the published files which a config lacks."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from features.datasets.sources import DataSource
from features.errors import ConfigError, DatasetError, FeaturesError

# A config reads some of these, and all lists and labels.
INPUTS = ("videos", "poses", "clips")
# The suffix of the hidden folder in which an archive is unpacked.
UNPACKING = ".unpacking"
OWN_VIDEOS_ADVICE = "If these are your own videos, add dataset=folder to --config."


class MissingData(FeaturesError):
    """Files of a dataset are missing. `sources` belong in `folder`, and `--get-data` can add those in `automatic`."""

    sources: Sequence[DataSource] = ()
    automatic: Sequence[DataSource] = ()
    folder = Path()
    has_other_files = False  # the folder may be the user's own dataset, or a copy in another layout

    @property
    def own_videos_advice(self) -> list[str]:
        """The message's line for users whose folder may not be this benchmark; empty if it has no other files."""
        return [OWN_VIDEOS_ADVICE] if self.has_other_files else []

    def __str__(self) -> str:
        lines = [super().__str__(), *self.own_videos_advice]
        lines.append(f"This config needs these files in {self.folder}, with archives unpacked:")
        for source in self.sources:
            lines.append(f"- {source}")
            if source._is_in(self.folder):
                lines.append(f"  {source.folder or source.name} is already there; for a fresh copy, set another 'root'")
        if self.automatic:
            names = ", ".join(source.name for source in self.automatic)
            verb = "unpack" if all((self.folder / each.name).is_file() for each in self.automatic) else "download"
            lines.append(f"To {verb} {names}, add --get-data to `features run` or `features plan`.")
        return "\n".join(lines)


class _MissingFiles(MissingData, DatasetError):
    """The dataset's folder lacks videos, lists or labels."""


class _MissingInput(MissingData, ConfigError):
    """The config sets no root, or reads an input that the dataset's folder lacks."""


def with_sources(
    error: FeaturesError, sources: Sequence[DataSource], lacks: Sequence[str], folder: Path, writable: bool
) -> FeaturesError:
    """Return an error that also lists those `sources` which hold what `folder` lacks. `--get-data` needs `writable`."""
    wanted = [source for source in sources if set(source.holds) & set(lacks)]
    if not wanted:
        return error
    extended = (_MissingInput if isinstance(error, ConfigError) else _MissingFiles)(*error.args)
    extended._stated_problem = error._problem
    extended.folder, extended.sources = folder, [each for each in wanted if not each._is_in(folder)] or wanted
    # Labels that come with their videos are looked for beside those, so they would not serve a user's own copy.
    useful = [each for each in wanted if set(lacks) & set(INPUTS) or not set(each.holds) & set(INPUTS)]
    extended.automatic = [source for source in useful if writable and source._can_be_added(folder)]
    return extended


def has_other_files(root: Path, sources: Sequence[DataSource]) -> bool:
    """Return whether `root` is a file, or holds anything but the published files and what they are unpacked to."""
    published = {name for source in sources for name in (source.name, source.folder)}
    with suppress(OSError):
        entries = [root] if root.is_file() else root.iterdir()
        return any(not entry.name.startswith(".") and entry.name not in published for entry in entries)
    return False
