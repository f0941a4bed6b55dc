"""Which video of a `folder` dataset a typed name means."""

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from pathlib import Path, PurePosixPath

from features.datasets.discovery.file_types import is_video_name
from features.datasets.discovery.videos import LABELS_FOLDER, normalize_nfc
from features.errors import DatasetError
from features.registry import did_you_mean
from features.utils.readers.tables import normalize_spaces
from features.utils.text.layout import MAX_LISTED, join_first


def _plain(name: str) -> str:
    """Drop the differences that a reader cannot see: the Unicode form, and the kind of space."""
    return normalize_spaces(normalize_nfc(name))


def _loosely(name: str) -> str:
    """Drop the case, and the leading zeros that a spreadsheet removes from a name such as `007`."""
    return name.lstrip("0") or "0" if name.isdecimal() else name.casefold()


def ids_by_name(videos: Mapping[str, Path]) -> dict[str, str]:
    """Map the full names of each video to its ID: the ID itself, with or without the suffix."""
    suffixes = {name: path.suffix if is_video_name(path.name) else "" for name, path in videos.items()}
    longer = {name.removesuffix(suffix) + suffix: name for name, suffix in suffixes.items()}
    return longer | {name: name for name in videos}


def _ends(name: str) -> list[str]:
    """Return `a/b/c`, `b/c` and `c` for `a/b/c`."""
    parts = name.split("/")
    return ["/".join(parts[start:]) for start in range(len(parts))]


class VideoNames:
    """The names of the videos in `paths`: IDs, their ends and longer paths, with or without the suffix.

    `aliases` maps the ID under which a video is listed to those of its duplicates.
    """

    def __init__(
        self, root: Path, paths: Mapping[str, Path], aliases: Mapping[str, Sequence[str]] | None = None
    ) -> None:
        self._roots = [PurePosixPath(_plain(str(path))) for path in (root.absolute(), root.resolve())]
        self._listed_as = {alias: video for video, others in (aliases or {}).items() for alias in others}
        ids = ids_by_name(paths)
        self._ids = {_plain(name): video for name, video in ids.items()} | ids

    @cached_property
    def _exact(self) -> dict[str, set[str]]:
        return self._by_end(str)

    @cached_property
    def _loose(self) -> dict[str, set[str]]:
        return self._by_end(_loosely)

    @cached_property
    def _stems(self) -> dict[str, set[str]]:
        """For `a.avi` and `a.mp4`, whose IDs keep the suffix."""
        return self._by_end(lambda name: name.rpartition(".")[0] if is_video_name(name) else name)

    def _by_end(self, spelling: Callable[[str], str]) -> dict[str, set[str]]:
        videos: dict[str, set[str]] = {}
        for name, video in self._ids.items():
            for end in _ends(name):
                videos.setdefault(spelling(end), set()).add(video)
        return videos

    def _below_root(self, path: PurePosixPath) -> list[str]:
        """Return what may be the part of a path below the root, which may since have been moved."""
        inside = [str(path.relative_to(root)) for root in self._roots if path.is_relative_to(root)]
        starts = [depth for depth, part in enumerate(path.parts, 1) if part == self._roots[0].name]
        return inside + ["/".join(path.parts[start:]) for start in reversed(starts)]

    def by_full_name(self, name: str) -> str | None:
        """Return the ID that a name spells out, with or without the suffix."""
        return self._ids.get(normalize_nfc(name)) or self._ids.get(_plain(name))

    def candidates(self, name: str) -> list[str]:
        """Return the IDs that a name fits best. Duplicates keep their own."""
        if video := self.by_full_name(name):
            return [video]

        path = str(PurePosixPath(_plain(name).replace("\\", "/").strip('"')))
        for full_name in (path, *self._below_root(PurePosixPath(path))):
            if full_name in self._ids:
                return [self._ids[full_name]]
        return sorted(self._exact.get(path) or self._loose.get(_loosely(path)) or self._stems.get(path) or ())

    def find(self, name: str) -> list[str]:
        """Return the IDs of the videos that a name fits best. A duplicate counts as the video that is listed."""
        return sorted({self._listed_as.get(video, video) for video in self.candidates(name)})

    def identify(self, name: str, where: str) -> str:
        """Like `require`, but a name that fits only a duplicate gives that duplicate's ID."""
        videos = self.candidates(name)
        return videos[0] if len(videos) == 1 else self.require(name, where)

    def identify_file(self, name: str, file: Path) -> str:
        """Like `identify`, for a label file whose path below `labels/` gives the name."""
        videos = self.find(name)
        if len(videos) > 1:
            raise DatasetError(
                f"{file}: {name!r} fits {join_first(videos, MAX_LISTED)}; move or rename the file to match one of "
                f"these, such as {LABELS_FOLDER}/{videos[0]}{file.suffix}"
            )
        return self.identify(name, str(file))

    def require(self, name: str, where: str) -> str:
        """Return the ID of the one video with this name. Raises DatasetError, which starts with `where`."""
        videos = self.find(name)
        if not videos:
            raise DatasetError(
                f"{where}: unknown video {name!r}{did_you_mean(name, self._exact)}; "
                "correct the name, or remove the entry if the video is missing or its folder is empty"
            )
        if len(videos) > 1:
            raise DatasetError(f"{where}: {name!r} fits {join_first(videos, MAX_LISTED)}; write one of these")
        return videos[0]
