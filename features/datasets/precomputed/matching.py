"""Published files that a config names by folder, matched to videos by name."""

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import chain
from pathlib import Path, PurePosixPath
from typing import Any

from features.datasets.annotations.video_lists import HEAD, read_lines
from features.datasets.base import Video, files_of, numbered_files
from features.datasets.discovery.videos import composed
from features.datasets.precomputed.boxes import ROLE as SHARED
from features.datasets.precomputed.boxes import files_by_split
from features.errors import ConfigError
from features.registry import find, names
from features.video.source import IMAGE_SUFFIXES

# Role -> the registry's group of its file formats. Files of another role may have any ending.
FORMATS = {"poses": "format", "clips": "clip-format"}
# A folder counts as one file if it holds only files with these endings: trajectories, or the pictures of a role.
MEMBERS = {"flow": IMAGE_SUFFIXES}
TRAJECTORIES = (".csv",)
# The files of a video of clips: `<video>__0.npy`, `<video>__1.npy`, ..., or with one `_`.
_NUMBERED = re.compile("(?P<name>.+?)__?(?P<number>[0-9])")
# Ending that video_features (v-iashin/video_features @a2f61b7) adds to a video's name -> the number of the file. Other
# names end so, too. So it counts only where a video has no other file.
_KEYS = {"rgb": 0, "flow": 1, "r21d": 0, "s3d": 0, "clip": 0, "resnet": 0}


def with_published(videos: Sequence[Video], folders: Mapping[str, Path]) -> list[Video]:
    """The videos with their published files: those below the folder of a role that have the video's name.

    A video may have several files of a role, one for each crop. Or one file holds all videos, or all of a split
    (see `boxes.py`); then the config may name that file itself. Where a file lies in folders that are
    named like folders of the data set (`train`, `test`), they must be the video's own. A video without such a file
    keeps the files that the data set has found for that role.

    Raises ConfigError where a folder is missing, nothing in it fits, two files fit a video, or one fits two videos.
    """
    listed = list(videos)
    for role, folder in folders.items():
        found = _by_split(folder, listed) if role == SHARED else _named(role, folder, listed)
        for place, (video, paths) in enumerate(zip(listed, found, strict=True)):
            if paths:
                former = files_of(video.files, role)
                others = {name: path for name, path in video.files.items() if path not in former}
                listed[place] = replace(video, files={**others, **numbered_files(role, paths)})
    return listed


def require_published(videos: Sequence[Video], kinds: Iterable[str]) -> None:
    """Check that what is to be imported was published: a file for at least one video, or in place of all pictures.

    Raises ConfigError that says where to name the files.
    """
    for kind in kinds if videos else ():
        if not any(video.recording or files_of(video.files, kind) for video in videos):
            raise ConfigError(
                f"{kind}: import reads published {kind}, and there are none; name their folder below 'published' "
                f"in the config: {{{kind}: FOLDER}}"
            )


def _by_split(named: Path, videos: Sequence[Video]) -> list[list[Path]]:
    """The file of each video's split."""
    files = files_by_split(named)
    return [[files[video.split]] if video.split in files else [] for video in videos]


def _named(role: str, folder: Path, videos: Sequence[Video]) -> list[list[Path]]:
    """The files that are named like each video."""
    published = PublishedFiles(role, folder, [video.id for video in videos])
    found = [published.of(video.id) for video in videos]
    if videos and not any(found):
        example = next(iter(published.entries), "nothing")
        raise ConfigError(
            f"published: {folder} has no {role} for any video (it has {example}, the first video is "
            f"{videos[0].id}); name its files like the videos"
        )
    taken: dict[Path, str] = {}
    for video, path in ((video.id, path) for video, paths in zip(videos, found, strict=True) for path in paths):
        if taken.setdefault(path, video) != video and not published.holds_many(path):
            raise ConfigError(
                f"published: {path.name} may be the {role} of {taken[path]} and of {video}; put such files into "
                "folders that are named like the videos'"
            )
    return found


class PublishedFiles:
    """The files of one role below a folder, by name: `01_0014_alphapose_tracked_person.json` is named `01_0014`.

    A folder of trajectories (a CSV file for each person) or of pictures of flow counts as one file. A file without a
    name of its own, such as AlphaPose's `alphapose-results.json`, has the name of its folder. `videos` are the ids of
    the data set's videos; they tell which folders are the data set's own.

    If two files fit a video, the one counts that a list in the folder names with its own folder. VadCLIP's archive has
    50 videos twice, and its lists (`path,label`) say which files are meant.
    """

    def __init__(self, role: str, folder: Path, videos: Sequence[str] = ()) -> None:
        self.role, self.folder, self._above = role, folder, folder.absolute().parts[-2:]
        ids = [PurePosixPath(video).parts for video in videos]
        self.known = frozenset(part for parts in ids for part in parts[:-1])
        self._videos = frozenset(parts[-1] for parts in ids)
        self._collections = collections(role)
        self.entries: dict[str, list[Path]] = defaultdict(list)
        self._numbered: dict[tuple[str, int], list[Path]] = defaultdict(list)
        self._keyed: dict[tuple[str, int], list[Path]] = defaultdict(list)
        endings = _endings(role)
        for path in self._found():
            for name in self._names(path, endings):
                self._enter(name, path)

    def _found(self) -> list[Path]:
        if self.folder.is_file() and self.holds_many(self.folder):
            return [self.folder]
        if not self.folder.is_dir():
            raise ConfigError(f"published: {self.folder}, the folder of {self.role}, is not there; check the path")
        return sorted(_files_below(self.folder, MEMBERS.get(self.role, TRAJECTORIES)))

    def holds_many(self, path: Path) -> bool:
        """Whether a file holds what was published of many videos."""
        return any(path.name.lower().endswith(each.suffixes) for each in self._collections)

    def _names(self, path: Path, endings: Sequence[str]) -> list[str]:
        for each in self._collections:
            if path.name.lower().endswith(each.suffixes):
                return [composed(name) for name in each.videos(path)]
        name = plain_name(path, endings)
        return [] if name is None else [name]

    def _enter(self, name: str, path: Path) -> None:
        self.entries[name].append(path)
        # A file named like a video belongs to that video, and is no crop of another: `01_2.npy` where there is a 01_2.
        if self.role != "clips" or name in self._videos:
            return
        if part := _NUMBERED.fullmatch(name):
            self._numbered[part["name"], int(part["number"])].append(path)
        video, _, key = name.rpartition("_")
        if key in _KEYS:
            self._keyed[video, _KEYS[key]].append(path)

    def of(self, video_id: str) -> list[Path]:
        """The files of a video, in the order of their numbers; none where there is none.

        Raises ConfigError where two files fit, or two are the first.
        """
        *folders, name = PurePosixPath(video_id).parts

        def nearest(paths: Sequence[Path]) -> list[Path]:
            """The one of the paths that lies in the video's own folders, or in none that is named like others'."""
            fitting = [path for path in paths if self._folders(path).issubset(folders)]
            return self._one(video_id, [path for path in fitting if self._folders(path)] or fitting)

        first, *others = (nearest(self._numbered.get((name, number), ())) for number in range(10))
        found = [*self._one(video_id, [*nearest(self.entries.get(name, ())), *first]), *chain(*others)]
        return found or [*chain(*(nearest(self._keyed.get((name, number), ())) for number in range(2)))]

    def _one(self, video_id: str, paths: list[Path]) -> list[Path]:
        if len(paths) > 1:
            listed = [path for path in paths if _with_folder(path.parent.name, path.name) in self._listed]
            if len(listed) == 1:
                return listed
            named = " and ".join(str(path.relative_to(self.folder)) for path in paths[:2])
            raise ConfigError(f"published: {self.role} of {video_id} may be {named} in {self.folder}; keep one")
        return paths

    @cached_property
    def _listed(self) -> frozenset[tuple[str, str]]:
        """(folder, name without the number of the crop) of all files that VadCLIP's lists in the folder name."""
        found = set()
        for path in self.folder.glob("*.csv"):
            head, *lines = read_lines(path) or [""]
            if head.strip() == HEAD:
                files = (re.split(r"[/\\]", line.rpartition(",")[0])[-2:] for line in lines)
                found |= {_with_folder(*file) for file in files if len(file) == 2}
        return frozenset(found)

    def _folders(self, path: Path) -> frozenset[str]:
        """The folders of a file that are named like folders of the data set; the named one's last two count, too."""
        return self.known & {composed(part) for part in (*self._above, *path.relative_to(self.folder).parts[:-1])}


def _with_folder(folder: str, name: str) -> tuple[str, str]:
    """The folder and the name of a file, without its ending and the number of its crop."""
    stem = name.rpartition(".")[0]
    part = _NUMBERED.fullmatch(stem)
    return composed(folder), composed(part["name"] if part else stem)


def plain_name(path: Path, endings: Sequence[str]) -> str | None:
    """The name of the video that a published file belongs to; None for a file that has none of the endings."""
    name = composed(path.name)
    if path.is_dir():
        return name
    for ending in endings:
        if name.lower().endswith(ending):
            return name[: -len(ending)]
        if name.lower() == ending.lstrip("_"):
            return composed(path.parent.name)
    return None if endings else name.rpartition(".")[0] or name


def _endings(role: str) -> list[str]:
    """What may stand after a video's name, longest first; nothing where a role has no formats of its own."""
    suffixes = {suffix.lower() for each in _formats(role) for suffix in each.suffixes if suffix}
    return sorted(suffixes, key=lambda suffix: (-len(suffix), suffix))


def collections(role: str) -> list[Any]:
    """The formats of a role whose files hold many videos each."""
    return [each for each in _formats(role) if each.holds_many]


def _formats(role: str) -> list[Any]:
    return [find(FORMATS[role], name) for name in names(FORMATS[role])] if role in FORMATS else []


def _files_below(folder: Path, members: tuple[str, ...]) -> Iterator[Path]:
    """Files, and folders that count as one, below a folder; links are followed, but no folder is entered twice."""
    waiting, entered = [folder], set()
    while waiting:
        here = waiting.pop()
        status = os.stat(here)  # noqa: PTH116
        if (status.st_dev, status.st_ino) in entered:
            continue
        entered.add((status.st_dev, status.st_ino))
        for child in here.iterdir():
            if child.name.startswith("."):
                continue
            if child.is_dir() and not _is_one(child, members):
                waiting.append(child)
            else:
                yield child


def _is_one(folder: Path, members: tuple[str, ...]) -> bool:
    found = [child.name for child in folder.iterdir() if not child.name.startswith(".")]
    return bool(found) and all(name.lower().endswith(members) for name in found)
