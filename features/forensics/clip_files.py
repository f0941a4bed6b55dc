"""Loading of precomputed clip features, matched to their videos by name."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from features.datasets.annotations.video_lists import parse_integers, read_video_list
from features.datasets.clip_formats import clip_format, detect
from features.datasets.clip_formats.base import UNTRAINED_SUFFIX, CropAxis
from features.datasets.discovery.videos import videos_by_id
from features.datasets.precomputed.matching import PrecomputedFiles, multi_video_formats, video_name_of
from features.errors import ConfigError, SourceError
from features.forensics.compare.clips import ClipSet
from features.registry import find, names
from features.utils.readers.safe_read import reading
from features.utils.readers.text_files import read_json
from features.video.image_folders.frame_names import natural_sort_key
from features.video.index import VideoIndex
from features.video.reading import make_index

ROLE = "clips"
# Some sets have one file per crop: `<video>__0`, `<video>__1`, ...
_CROP = re.compile("(?P<video>.+)__(?P<number>[0-9])")
# Default number of videos that `match` examines, with and without recomputing them.
DEFAULT_RECOMPUTED_VIDEOS, DEFAULT_INSPECTED_VIDEOS = 5, 100


class PrecomputedClips:
    """Precomputed clip features in a single file, or in a folder of files named after their videos.

    videos       video IDs; None uses the file names
    format_name  an entry of the `clip-format` registry group; None detects it from the file names

    Raises ConfigError if the path does not exist or two files match the same video.
    """

    def __init__(
        self,
        path: Path,
        videos: Sequence[str] | None = None,
        format_name: str | None = None,
        crop_axis: CropAxis = "auto",
    ) -> None:
        if not path.exists():
            raise ConfigError(f"{path} does not exist; pass a folder or file of precomputed clip features")
        self._format, self._crop_axis = format_name, crop_axis
        self._paths = _single_video_paths(path, videos) if _is_single_video(path) else _paths_by_video(path, videos)

    @property
    def videos(self) -> list[str]:
        """The videos that have features."""
        return list(self._paths)

    def get(self, video: str) -> ClipSet:
        """Load the features of a video. Raises SourceError if its files are corrupt or in another format."""
        paths = self._paths[video]
        chosen = clip_format(self._format) if self._format else detect(paths)
        return ClipSet(video, chosen.load(paths, video.rsplit("/", 1)[-1], self._crop_axis))


def _is_single_video(path: Path) -> bool:
    """Return whether the path is a single video's file. Some formats store many named videos in one file."""
    return path.is_file() and not any(path.name.lower().endswith(each.suffixes) for each in multi_video_formats(ROLE))


def _single_video_paths(path: Path, videos: Sequence[str] | None) -> dict[str, list[Path]]:
    """Map each video whose name matches a single feature file to that file."""
    suffixes = {suffix for name in names("clip-format") for suffix in find("clip-format", name).suffixes}
    own = video_name_of(path, sorted(suffixes, key=lambda suffix: -len(suffix))) or path.stem
    return {video: [path] for video in videos or [own] if video.rsplit("/", 1)[-1] == own}


def _paths_by_video(path: Path, videos: Sequence[str] | None) -> dict[str, list[Path]]:
    """Map each video to its feature files in a folder. A video may have one file per crop."""
    if videos is None:
        entries = list(PrecomputedFiles(ROLE, path).entries)
        crops = {name: match["video"] for name in entries if (match := _CROP.fullmatch(name))}
        videos = sorted({crops.get(name, name) for name in entries})
    published = PrecomputedFiles(ROLE, path, videos)
    return {video: paths for video in videos if (paths := published.of(video))}


@dataclass(frozen=True)
class IndexedVideo:
    """A video file and its index."""

    path: Path
    index: VideoIndex


@dataclass(frozen=True)
class MatchInput:
    """The input of `match`, keyed by video.

    sets      precomputed features, with `frames` set if known
    videos    video files; empty if no video folder was given
    problems  why a video's features or file cannot be used
    """

    sets: dict[str, ClipSet]
    videos: dict[str, IndexedVideo]
    problems: dict[str, str]


def load_with_videos(
    published: Path, folder: Path, most: int | None, format_name: str | None, axis: CropAxis
) -> MatchInput:
    """Load the features of up to `most` videos in a folder, and index those videos.

    Raises ConfigError if no video has features, and SourceError if none of the features can be read.
    """
    paths = videos_by_id(folder)
    clips = PrecomputedClips(published, sorted(paths, key=natural_sort_key), format_name, axis)
    if not clips.videos:
        raise ConfigError(
            f"{published} has no clip features for any video in {folder}; name the files after the videos"
        )
    sets, problems = _load_sets(clips, sample_evenly(clips.videos, most or DEFAULT_RECOMPUTED_VIDEOS))
    videos: dict[str, IndexedVideo] = {}
    for name in sets:
        try:
            videos[name] = IndexedVideo(paths[name], make_index(paths[name]).as_stored())
            sets[name] = replace(sets[name], frames=videos[name].index.frames)
        except SourceError as error:
            problems[name] = str(error)
    return MatchInput(sets, videos, problems)


def load_without_videos(
    published: Path,
    frames: Path | None,
    most: int | None,
    format_name: str | None,
    axis: CropAxis,
) -> MatchInput:
    """Load the features of up to `most` videos. `frames` optionally lists each video's frame count.

    Raises ConfigError if there are no features or none match the list, and SourceError if none can be read.
    """
    clips = PrecomputedClips(published, None, format_name, axis)
    if not clips.videos:
        raise ConfigError(f"{published} has no clip features; name the files after the videos")
    sets, problems = _load_sets(clips, sample_evenly(clips.videos, most or DEFAULT_INSPECTED_VIDEOS))
    counts = read_frame_counts(frames) if frames else {}
    if counts and counts.keys().isdisjoint(sets):
        raise ConfigError(f"{frames} lists none of the videos, such as {next(iter(sets))}")
    return MatchInput({name: replace(each, frames=counts.get(name)) for name, each in sets.items()}, {}, problems)


def _load_sets(published: PrecomputedClips, videos: Sequence[str]) -> tuple[dict[str, ClipSet], dict[str, str]]:
    """Load features by video, and collect the reasons for failures. Raises SourceError if all fail."""
    sets: dict[str, ClipSet] = {}
    problems: dict[str, str] = {}
    for video in videos:
        if video.endswith(UNTRAINED_SUFFIX):
            problems[video] = f"{video} is from an untrained network, so no recipe can match; extract it with weights"
            continue
        try:
            sets[video] = published.get(video)
        except SourceError as error:
            problems[video] = str(error)
    if not sets:
        raise SourceError(next(iter(problems.values())))
    return sets, problems


def sample_evenly(names: Sequence[str], most: int) -> list[str]:
    """Select up to `most` evenly spaced names."""
    step = max(1.0, len(names) / most)
    return [names[int(index * step)] for index in range(min(most, len(names)))]


def read_frame_counts(path: Path) -> Mapping[str, int]:
    """Read frame counts by video from a JSON file or a video list.

    Raises ConfigError for other files, or if a video has conflicting counts.
    """
    expected = "list of frames"
    with reading(path, expected, ConfigError, "write one `name frames` line per video"):
        if path.suffix.lower() == ".json":
            return {str(name): parse_integers([str(frames)], name)[0] for name, frames in read_json(path).items()}
        counts: dict[str, int] = {}
        for video in read_video_list(path, expected):
            if video.frames is None or counts.setdefault(video.name, video.frames) != video.frames:
                raise ValueError(f"{video.name!r} has a missing or conflicting frame count")
        return counts
