"""Second forms of a video: its extracted frames, and converted copies."""

import filecmp
import os
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path

import numpy as np

from features.datasets.discovery.file_types import is_video_name, without_suffix
from features.errors import DatasetError, FeaturesError
from features.utils.process.signal_errors import raise_if_from_handler
from features.utils.readers.subprocess_reader import read_in_subprocess
from features.utils.text.layout import and_more
from features.video.image_folders.frame_names import FRAME_WORDS, natural_sorted
from features.video.image_folders.images import are_same_image, read_image
from features.video.source import list_images

# Words that tell the form of a video rather than which one it is: `frames/fall`, `fall_720p`, `fall (1)`.
FORM_WORDS = re.compile(
    rf"(?<![^\W_])(?:{FRAME_WORDS}|rawframes|jpegimages|videos?|clips|extracted|sampled|converted|(?:re|trans|en)+coded"
    r"|compressed|resized|small|lowres|proxy|copy|backup|raw|orig(?:inals?)?|[hx]26[45]|hevc|\d{3,4}p|\d+fps"
    r"|mp4|avi|mkv|mov|webm|jpe?g|png)(?![^\W_])|\(1\)"
)
MAX_INSPECTED = 10  # pairs; every listing decodes them
SEARCHED_FRAMES = 60  # a tool that samples frames may not begin with the first
SEARCHED_SECONDS = 1.0  # before and after the expected time of an image, besides the interval between images
MAX_KEYFRAME_SECONDS = 10.0  # MPEG-TS and MPEG-PS have no index, so decoding resumes up to this long after a seek
COMPARED_SIZE = (48, 48)  # small enough to hide any resizing and compression
MAX_PIXEL_DIFFERENCE = 25  # in grey levels after blurring; resizing gives up to 18, and a distant person about 40
MIN_SCENE_CORRELATION = 0.7  # between two frames of one camera


def _plain_name(video: str) -> str:
    """Reduce an ID to what the forms of one video share: `test/fall` for `frames/test/fall_frames`."""
    name = without_suffix(video) if is_video_name(video) else video
    parts = (FORM_WORDS.sub("", part).strip(" _-.") for part in name.lower().split("/"))
    return "/".join(filter(None, parts))


def find_extracted_frames(paths: Mapping[str, Path]) -> dict[str, list[str]]:
    """Return the ID of a video file -> those of the folders that have its name and show the same footage."""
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


def _shows_video(form: Path, video: Path) -> bool:
    """Return whether `form` shows the footage of `video`. False if either is unreadable."""
    try:
        return read_in_subprocess(_has_same_footage, video, form)
    except (FeaturesError, ValueError, OSError) as error:  # both stay videos, so indexing reports it
        raise_if_from_handler(error)
        return False


def _has_same_footage(video: Path, other: Path) -> bool:
    if not any(_are_same_frame(first, frame) for first in _read_start(other, 1) for frame in _read_start(video)):
        return False
    # Two recordings of a fixed camera may both begin with the empty scene.
    return video.is_dir() or not other.is_dir() or _continues_alike(video, list_images(other))


def _continues_alike(video: Path, images: Sequence[Path]) -> bool:
    """Return whether a file has one frame per image, or the middle image in its middle. True without a duration."""
    import av

    from features.video.decoding.decoding import DecodingPass, open_video

    with open_video(video) as (container, stream):
        if stream.frames == len(images) or not container.duration:
            return True
        image = _shrink(read_image(images[len(images) // 2]))
        middle = ((container.start_time or 0) + container.duration / 2) / av.time_base
        margin = SEARCHED_SECONDS + container.duration / av.time_base / len(images)

        lead = margin + (MAX_KEYFRAME_SECONDS if container.format.name.startswith("mpeg") else 0.0)
        if lead < container.duration / av.time_base / 2:
            container.seek(int((middle - lead) * av.time_base))
        decoding = DecodingPass(video, container, stream)
        for frame in decoding.frames():
            offset = (frame.time or 0.0) - middle
            if offset > margin:
                break
            if offset >= -margin and _are_same_frame(image, _shrink(decoding.screen.rgb(frame))):
                return True
    return False


def _are_same_frame(image: np.ndarray, frame: np.ndarray) -> bool:
    """Compare two shrunk frames. `are_same_image` alone overlooks small people if the light differs slightly too."""
    import cv2

    difference = cv2.GaussianBlur(image.mean(axis=2) - frame.mean(axis=2), (3, 3), 0)
    return bool(np.abs(difference).max() < MAX_PIXEL_DIFFERENCE) and are_same_image([image, frame])


def _shrink(image: np.ndarray) -> np.ndarray:
    import cv2

    return np.asarray(cv2.resize(image, COMPARED_SIZE, interpolation=cv2.INTER_AREA))


def _read_start(video: Path, count: int = SEARCHED_FRAMES) -> Iterator[np.ndarray]:
    """Yield the first frames of a file or folder of images, as RGB of `COMPARED_SIZE`."""
    from features.video.decoding.decoding import DecodingPass, open_video

    if video.is_dir():
        for image in list_images(video)[:count]:
            yield _shrink(read_image(image))
        return
    with open_video(video) as (container, stream):
        decoding = DecodingPass(video, container, stream)
        for frame in islice(decoding.frames(), count):
            yield _shrink(decoding.screen.rgb(frame))


def _are_different_scenes(video: Path, other: Path) -> bool:
    """Return whether two videos clearly begin with different scenes. False if either is unreadable or blank."""
    try:
        return read_in_subprocess(_correlate_starts, video, other) < MIN_SCENE_CORRELATION
    except (FeaturesError, ValueError, OSError) as error:  # indexing reports it
        raise_if_from_handler(error)
        return False


def _correlate_starts(video: Path, other: Path) -> float:
    """Return the highest correlation of one of `video`'s first frames with the first of `other`; NaN for blank ones."""
    import cv2

    frames = [*_read_start(other, 1), *_read_start(video)]
    # Ranks keep one bright object from deciding.
    ranks = [cv2.equalizeHist(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)).ravel() for frame in frames]
    with np.errstate(invalid="ignore", divide="ignore"):
        return float(np.corrcoef(ranks)[0, 1:].max())


def second_form_warnings(unlabelled: Sequence[str], abnormal: Iterable[str], paths: Mapping[str, Path]) -> list[str]:
    """Warn of videos that count as normal for lack of a label, but may be another form of an abnormal one.

    Namesakes of one file type in unrelated folders, such as `east/001.mp4` and `west/001.mp4`, are from two cameras.
    So are those of two types that show different scenes.

    Raises DatasetError if one is a link to an abnormal video, or a copy with its name.
    """
    abnormal_paths = {video: paths[video] for video in abnormal}
    _reject_abnormal_copies({video: paths[video] for video in unlabelled}, abnormal_paths, abnormal_paths.__contains__)

    by_name = {_plain_name(video): video for video in abnormal_paths}
    by_stem = _group_by_stem(abnormal_paths)
    suspects = {}
    namesakes = []
    for video in unlabelled:
        if other := by_name.get(_plain_name(video)):
            suspects[video] = other
        else:
            file_type = _file_type(paths[video])
            namesakes += [(video, other) for other in by_stem[_stem(video)] if _file_type(paths[other]) != file_type]

    for number, (video, other) in enumerate(namesakes):
        if number >= MAX_INSPECTED or not _are_different_scenes(paths[other], paths[video]):
            suspects.setdefault(video, other)
    return _format_warning(suspects, "label both, or move one out of the dataset")


def normal_copy_warnings(
    normal: Mapping[str, Path], others: Mapping[str, Path], is_abnormal: Callable[[str], bool]
) -> list[str]:
    """Warn of videos that the user calls normal, but that may be converted copies of abnormal ones with their names.

    A name alone is no evidence here, since normal footage is often from the same camera and numbered alike.

    Raises DatasetError if one is a link to an abnormal video, or a copy with its name.
    """
    _reject_abnormal_copies(normal, others, is_abnormal)

    by_stem = _group_by_stem(others)
    converted = [
        (video, other)
        for video, path in normal.items()
        for other in by_stem[_stem(video)]
        if _file_type(path) != _file_type(others[other]) and is_abnormal(other)
    ]
    inspected = converted[:MAX_INSPECTED]
    suspects = {video: other for video, other in inspected if _shows_video(normal[video], others[other])}
    return _format_warning(suspects, "remove it from the normal videos")


def _reject_abnormal_copies(
    normal: Mapping[str, Path], others: Mapping[str, Path], is_abnormal: Callable[[str], bool]
) -> None:
    """Raise DatasetError if a normal video is a link to an abnormal one, or has its name and its bytes."""
    by_target = {os.path.realpath(path): video for video, path in others.items()}
    by_stem = _group_by_stem(others)
    for video, path in normal.items():
        linked = by_target.get(os.path.realpath(path))
        for other in filter(is_abnormal, [linked] if linked else by_stem[_stem(video)]):
            if linked or _have_same_bytes(path, others[other]):
                raise DatasetError(
                    f"{video} would count as normal, but is the same video as the abnormal {other}; "
                    f"keep it only as {other}, or correct the labels"
                )


def _group_by_stem(videos: Iterable[str]) -> defaultdict[str, list[str]]:
    by_stem = defaultdict(list)
    for video in videos:
        by_stem[_stem(video)].append(video)
    return by_stem


def _have_same_bytes(file: Path, other: Path) -> bool:
    try:
        return file.stat().st_size > 0 and filecmp.cmp(file, other, shallow=False)
    except OSError:  # indexing reports it
        return False


def _format_warning(suspects: Mapping[str, str], advice: str) -> list[str]:
    """Return the warning, if any, for normal video -> the abnormal one that it resembles."""
    pairs = [f"{video} (like {other})" for video, other in suspects.items()]
    if not pairs:
        return []
    return [
        f"counted as normal, but possibly another form of an abnormal video: {', '.join(pairs[:3])}"
        f"{and_more(pairs, 3)}; {advice}"
    ]


def _stem(video: str) -> str:
    return _plain_name(video).rpartition("/")[2]


def _file_type(path: Path) -> str:
    return path.suffix.lower() if is_video_name(path.name) else ""
