"""Published clip features and their videos, found by name."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from features.datasets.annotations.video_lists import read_listed, whole_numbers
from features.datasets.clip_formats import clip_format, detect
from features.datasets.clip_formats.base import UNTRAINED, CropAxis
from features.datasets.discovery.videos import videos_by_id
from features.datasets.precomputed.matching import PublishedFiles, collections, plain_name
from features.errors import ConfigError, SourceError
from features.forensics.compare.clips import ClipSet
from features.registry import find, names
from features.utils.safe_read import reading
from features.utils.text_files import read_json
from features.video.frame_names import natural_id
from features.video.index import Index
from features.video.reading import make_index

ROLE = "clips"
# Some sets have a file for each crop: `<video>__0`, `<video>__1`, ...
_CROP = re.compile("(?P<video>.+)__(?P<number>[0-9])")
# `match` looks at so many videos: with the videos, which are computed again, and without.
WITH_VIDEOS, WITHOUT_VIDEOS = 5, 100


class PublishedClips:
    """The published clip features at a path: a folder of files named like their videos, or one file.

    `videos` are the ids of the videos; None takes the names of the files.
    `format_name` is a name of the registry's group `clip-format`; None finds it by the files' names.

    Raises ConfigError if the path does not exist, or if two files fit a video.
    """

    def __init__(
        self,
        path: Path,
        videos: Sequence[str] | None = None,
        format_name: str | None = None,
        crop_axis: CropAxis = "auto",
    ) -> None:
        if not path.exists():
            raise ConfigError(f"{path} is not there; name a folder or a file of published clip features")
        self._format, self._crop_axis = format_name, crop_axis
        self._paths = _of_one(path, videos) if _single(path) else _of_many(path, videos)

    @property
    def videos(self) -> list[str]:
        """The videos that have features."""
        return list(self._paths)

    def get(self, video: str) -> ClipSet:
        """The features of a video. Raises SourceError if its files are damaged, or have another format."""
        paths = self._paths[video]
        chosen = clip_format(self._format) if self._format else detect(paths)
        return ClipSet(video, chosen.load(paths, video.rsplit("/", 1)[-1], self._crop_axis))


def _single(path: Path) -> bool:
    """Whether the path is the file of one video. Some formats hold many videos in a file, by name."""
    return path.is_file() and not any(path.name.lower().endswith(each.suffixes) for each in collections(ROLE))


def _of_one(path: Path, videos: Sequence[str] | None) -> dict[str, list[Path]]:
    suffixes = {suffix for name in names("clip-format") for suffix in find("clip-format", name).suffixes}
    own = plain_name(path, sorted(suffixes, key=lambda suffix: -len(suffix))) or path.stem
    return {video: [path] for video in videos or [own] if video.rsplit("/", 1)[-1] == own}


def _of_many(path: Path, videos: Sequence[str] | None) -> dict[str, list[Path]]:
    if videos is None:
        found = list(PublishedFiles(ROLE, path).entries)
        crops = {name: match["video"] for name in found if (match := _CROP.fullmatch(name))}
        videos = sorted({crops.get(name, name) for name in found})
    published = PublishedFiles(ROLE, path, videos)
    return {video: paths for video in videos if (paths := published.of(video))}


@dataclass(frozen=True)
class IndexedVideo:
    """A video file, and what one read of it found."""

    path: Path
    index: Index


@dataclass(frozen=True)
class MatchInput:
    """What `match` looks at.

    sets      video -> its published features; `frames` is set if known
    videos    video -> its file; empty if no folder of videos is given
    problems  video -> why its features or its file cannot be used
    """

    sets: dict[str, ClipSet]
    videos: dict[str, IndexedVideo]
    problems: dict[str, str]


def with_videos(published: Path, folder: Path, most: int | None, format_name: str | None, axis: CropAxis) -> MatchInput:
    """The features of up to `most` videos of a folder, with these videos.

    Raises ConfigError if no video has features, SourceError if none of the features can be read.
    """
    paths = videos_by_id(folder)
    found = PublishedClips(published, sorted(paths, key=natural_id), format_name, axis)
    if not found.videos:
        raise ConfigError(f"{published} has no clip features for a video in {folder}; name its files like the videos")
    sets, problems = _readable(found, spread(found.videos, most or WITH_VIDEOS))
    videos: dict[str, IndexedVideo] = {}
    for name in sets:
        try:
            videos[name] = IndexedVideo(paths[name], make_index(paths[name]).as_stored())
            sets[name] = replace(sets[name], frames=videos[name].index.frames)
        except SourceError as error:
            problems[name] = str(error)
    return MatchInput(sets, videos, problems)


def without_videos(
    published: Path,
    frames: Path | None,
    most: int | None,
    format_name: str | None,
    axis: CropAxis,
) -> MatchInput:
    """The features of up to `most` videos; `frames` is a list with the number of frames of each video.

    Raises ConfigError if there are no features, or none for the list; SourceError if none can be read.
    """
    found = PublishedClips(published, None, format_name, axis)
    if not found.videos:
        raise ConfigError(f"{published} has no clip features; name its files like the videos")
    sets, problems = _readable(found, spread(found.videos, most or WITHOUT_VIDEOS))
    counts = read_frames(frames) if frames else {}
    if counts and counts.keys().isdisjoint(sets):
        raise ConfigError(f"{frames} names none of the videos, the first of which is {next(iter(sets))}")
    return MatchInput({name: replace(each, frames=counts.get(name)) for name, each in sets.items()}, {}, problems)


def _readable(published: PublishedClips, videos: Sequence[str]) -> tuple[dict[str, ClipSet], dict[str, str]]:
    """The features by video, and the reasons why others cannot be used. Raises SourceError if none can."""
    found: dict[str, ClipSet] = {}
    problems: dict[str, str] = {}
    for video in videos:
        if video.endswith(UNTRAINED):
            problems[video] = f"{video} is by an untrained network, so no recipe gives such features; name weights"
            continue
        try:
            found[video] = published.get(video)
        except SourceError as error:
            problems[video] = str(error)
    if not found:
        raise SourceError(next(iter(problems.values())))
    return found, problems


def spread(names: Sequence[str], most: int) -> list[str]:
    """Up to `most` of the names, evenly spread."""
    step = max(1.0, len(names) / most)
    return [names[int(place * step)] for place in range(min(most, len(names)))]


def read_frames(path: Path) -> Mapping[str, int]:
    """Video -> number of frames. The file is JSON, or any list that has them.

    Raises ConfigError for any other file, and if a video has two numbers.
    """
    expected = "list of frames"
    with reading(path, expected, ConfigError, "write a line `name frames` each"):
        if path.suffix.lower() == ".json":
            return {str(name): whole_numbers([str(frames)], name)[0] for name, frames in read_json(path).items()}
        found: dict[str, int] = {}
        for video in read_listed(path, expected):
            if video.frames is None or found.setdefault(video.name, video.frames) != video.frames:
                raise ValueError(f"found {video.name!r} without a number, or with two")
        return found
