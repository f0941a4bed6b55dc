"""Second forms of a video: its extracted frames, and converted copies."""

import os
import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from pathlib import Path

from features.datasets.discovery.file_types import is_video_name, without_suffix
from features.errors import FeaturesError
from features.utils._text import and_more
from features.utils.subprocess_reader import read_in_subprocess
from features.video.frame_names import FRAME_WORDS, natural_sorted
from features.video.images import _are_same_image, read_image
from features.video.source import list_images

# Words that tell the form of a video rather than which one it is: `frames/fall`, `fall_720p`, `fall (1)`.
FORM_WORDS = re.compile(
    rf"(?<![^\W_])(?:{FRAME_WORDS}|rawframes|jpegimages|videos?|clips|extracted|sampled|converted|(?:re|trans|en)+coded"
    r"|compressed|resized|small|lowres|proxy|copy|backup|raw|orig(?:inals?)?|[hx]26[45]|hevc|\d{3,4}p|\d+fps"
    r"|mp4|avi|mkv|mov|webm|jpe?g|png)(?![^\W_])|\(1\)"
)
MAX_INSPECTED = 10  # pairs; every listing decodes them
SEARCHED_FRAMES = 60  # a tool that samples frames may not begin with the first
COMPARED_SIZE = (48, 48)  # small enough to hide any resizing and compression


def _plain_name(video: str) -> str:
    """Reduce an ID to what the forms of one video share: `test/fall` for `frames/test/fall_frames`."""
    name = without_suffix(video) if is_video_name(video) else video
    parts = (FORM_WORDS.sub("", part).strip(" _-.") for part in name.lower().split("/"))
    return "/".join(filter(None, parts))


def find_extracted_frames(paths: Mapping[str, Path]) -> dict[str, list[str]]:
    """Return the ID of a video file -> those of the folders that have its name and begin with the same image."""
    pairs = _pair_by_name(paths)
    if not pairs:
        return {}

    # One tool extracts all videos alike, so a unanimous sample decides for the rest.
    sample = pairs[:: -(-len(pairs) // MAX_INSPECTED)]
    outcomes = {_shows_video(paths[folder], paths[file]) for file, folder in sample}
    if outcomes == {False}:
        return {}

    extracted = defaultdict(list)
    for file, folder in pairs:
        if outcomes == {True} or _shows_video(paths[folder], paths[file]):
            extracted[file].append(folder)
    return dict(extracted)


def _pair_by_name(paths: Mapping[str, Path]) -> list[tuple[str, str]]:
    """Return (file, folder) for each folder of images that has the name of exactly one video file."""
    # The name is checked first, since a file server is slow.
    folders = {video for video, path in paths.items() if not is_video_name(path.name)}
    if len(folders) in (0, len(paths)):
        return []

    files = defaultdict(list)
    for video in paths.keys() - folders:
        files[_plain_name(video)].append(video)
    namesakes = {folder: files[_plain_name(folder)] for folder in natural_sorted(folders)}
    return [(found[0], folder) for folder, found in namesakes.items() if len(found) == 1 and paths[folder].is_dir()]


def _shows_video(folder: Path, file: Path) -> bool:
    """Return whether a folder's first image is among the first frames of a file. False if either is unreadable."""
    try:
        return read_in_subprocess(_starts_with_image, file, list_images(folder)[0])
    except (FeaturesError, ValueError, OSError):  # both stay videos, so indexing reports it
        return False


def _starts_with_image(file: Path, image: Path) -> bool:
    import cv2

    from features.video.decoding import DecodingPass, open_video

    first = cv2.resize(read_image(image), COMPARED_SIZE, interpolation=cv2.INTER_AREA)
    with open_video(file) as (container, stream):
        decoding = DecodingPass(file, container, stream)
        frames = (decoding.screen.rgb(frame) for frame in islice(decoding.frames(), SEARCHED_FRAMES))
        shrunk = (cv2.resize(frame, COMPARED_SIZE, interpolation=cv2.INTER_AREA) for frame in frames)
        return any(_are_same_image([first, frame]) for frame in shrunk)


def second_form_warnings(unlabelled: Sequence[str], abnormal: Iterable[str], paths: Mapping[str, Path]) -> list[str]:
    """Warn of videos that count as normal for lack of a label, but may be another form of an abnormal one.

    Namesakes of one file type in unrelated folders, such as `east/001.mp4` and `west/001.mp4`, are from two cameras.
    """
    by_name: dict[str, str] = {}
    by_target: dict[str, str] = {}
    by_stem: dict[str, dict[str, str]] = defaultdict(dict)  # stem -> file type -> video
    for video in abnormal:
        by_name[_plain_name(video)] = video
        by_target[os.path.realpath(paths[video])] = video
        by_stem[_stem(video)][_file_type(paths[video])] = video

    pairs = []
    for video in unlabelled:
        converted = (other for kind, other in by_stem[_stem(video)].items() if kind != _file_type(paths[video]))
        other = by_target.get(os.path.realpath(paths[video])) or by_name.get(_plain_name(video)) or next(converted, "")
        if other:
            pairs.append(f"{video} (like {other})")
    if not pairs:
        return []
    return [
        f"counted as normal, but possibly another form of an abnormal video: {', '.join(pairs[:3])}"
        f"{and_more(pairs, 3)}; label both, or move one out of the dataset"
    ]


def _stem(video: str) -> str:
    return _plain_name(video).rpartition("/")[2]


def _file_type(path: Path) -> str:
    return path.suffix.lower() if is_video_name(path.name) else ""
