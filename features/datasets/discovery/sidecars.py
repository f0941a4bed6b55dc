"""What lies beside videos and is none: their masks, annotations, pictures of flow, thumbnails.

A name alone proves nothing: a video may be called `car_mask.mp4`, and a folder `gt` may hold the only videos. So only
what belongs to another video is left out: `Test001_gt` beside `Test001`, `masks/01` beside `frames/01`.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from features.errors import FeaturesError
from features.utils.subprocess_reader import read_in_subprocess
from features.video.frame_names import CALLED_FRAMES, CALLED_MASKS, RESULTS, WORD, without_numbers
from features.video.images import PICTURES, is_mask, show_masks
from features.video.source import image_files

# What else may stand in the name of a folder of masks: `testing_label_mask`, `pixel masks 2`.
FILLERS = re.compile(
    r"(?:[\W_\d]|test(?:ing)?|train(?:ing)?|val(?:idation)?|frames?|pixel|level|binary|instance|semantic|object|class"
    r"|demo|images?|videos?|files|data|[xyuv])*",
    re.IGNORECASE,
)
# People wear masks, and goods have labels.
DOUBTFUL = re.compile(r"masks?|labels?", re.IGNORECASE)
# A few images beside a film are photos. So many are the frames of which it was made.
MANY = 10


def made_of_others(root: Path, folder: Path, inside: Iterable[str], found: Sequence[tuple[Path, bool]]) -> set[Path]:
    """Those of the videos below a folder that are masks and the like of others, as the names `inside` it say.

    `found` has all videos below it, also itself if it is one, and says of each whether it is a folder.
    """
    if not found or not WORD.search(_plain("/".join(without_numbers(inside)))):
        return set()  # so it is in most folders, and quickly seen
    begin = len(str(folder / "_")) - 1
    texts = _plain("\0".join(str(path)[begin:] for path, _ in found)).split("\0")
    ways = [(text if found[row][1] else _stem(text)).split("/") for row, text in enumerate(texts)]
    above = _plain(str(folder)[len(str(root)) :]).split("/")
    names = {way[0] for way in ways}
    names |= {*map(_stem, names)}  # frames may lie in a folder `01_001.avi`
    videos = {way[-1] or above[-1] for way in ways if not any(map(is_about_videos, (*above, *way)))}
    videos |= {*map(_stem, videos)}
    looked: dict[str, bool] = {}  # what lies together under one word is alike

    def made(path: Path, is_folder: bool, name: str, rest: Sequence[str], word: str) -> bool:
        """Whether this word in the name in the folder says that a path is made of a neighbour."""
        if _owners(name) & names:
            sure = not DOUBTFUL.fullmatch(word)
        elif not is_about_videos(name) or not videos:
            return False
        elif rest:
            sure = not DOUBTFUL.fullmatch(word) and bool({rest[-1], *_owners(rest[-1])} & videos)
        else:
            sure = is_folder and not re.fullmatch(CALLED_MASKS, word)
        if not sure and word not in looked:
            looked[word] = shows_masks(path)
        return sure or looked[word]

    return {
        path
        for (path, is_folder), (name, *rest) in zip(found, ways, strict=True)
        if (word := WORD.search(name)) and made(path, is_folder, name, rest, word[0])
    }


def _plain(name: str) -> str:
    """A name in small letters, and `clip_mask` for `clipMask`."""
    return re.sub("([a-z])(?=[A-Z])", r"\1_", name).lower()


def made_of_frames(folder: Path, images: Sequence[str], found: Sequence[tuple[Path, bool]]) -> bool:
    """Whether all videos in a folder and below it are made of the frames in it: `clip/results`, `clip/out.avi`.

    So they are if they are called results, or if all their images are named after the frames.
    """
    frames = {_stem(name.lower()) for name in images}

    def made(path: Path, is_folder: bool) -> bool:
        top = path.relative_to(folder).parts[0].lower()
        if _stem(top) in frames or CALLED_FRAMES.search(top):  # `clip1.jpg` is a poster of `clip1`
            return False
        other = top.replace(folder.name.lower(), "")
        if is_about_videos(other) or (RESULTS.search(other) and FILLERS.fullmatch(RESULTS.sub(" ", _stem(other)))):
            return is_folder or len(frames) >= MANY
        return is_folder and all(_is_named_after(_stem(image.name.lower()), frames) for image in image_files(path))

    return are_numbered(images) and all(made(path, is_folder) for path, is_folder in found)


def are_numbered(images: Sequence[str]) -> bool:
    """Whether several images have numbers, as frames have."""
    return sum(any(map(str.isdigit, name)) for name in images) > 1


def _is_named_after(name: str, frames: Collection[str]) -> bool:
    """Whether a name is that of a frame, or has it at its begin or end: `001`, `001_2` and `det_001` for `001`."""
    parts = re.split(r"([\W_]+)", name)
    places = range(0, len(parts), 2)
    return any("".join(parts[: place + 1]) in frames or "".join(parts[place:]) in frames for place in places)


def _stem(name: str) -> str:
    return re.sub(r"\.\w+$", "", name)


def is_about_videos(name: str) -> bool:
    """Whether a name says only that something is made of videos: `gt`, `Labels`, `test_frame_mask`."""
    return WORD.search(name) is not None and FILLERS.fullmatch(WORD.sub(" ", name)) is not None


def _owners(name: str) -> set[str]:
    """What `name` may be made of: `test001`, `test` and so on for `test001_gt` and `gt_test001`."""
    found = set()
    for word in WORD.finditer(name):
        before, after = name[: word.start()], name[word.end() :]
        found |= {before[: end.start()] for end in re.finditer(r"[\W_]+|$", before)}
        found |= {after[begin.end() :] for begin in re.finditer(r"^|[\W_]+", after)}
    return found - {""}


def shows_masks(path: Path) -> bool:
    """Whether a folder of images, or a video file, shows masks.

    A folder whose images cannot be read counts as one, a file does not.
    """
    if not path.is_dir():
        try:
            return read_in_subprocess(_file_shows_masks, path)
        except FeaturesError:
            return False
    return show_masks(sorted(image_files(path)))


def _file_shows_masks(path: Path) -> bool:
    import cv2

    video = cv2.VideoCapture(str(path))
    frames = int(video.get(cv2.CAP_PROP_FRAME_COUNT))
    found = []
    for number in range(PICTURES):
        video.set(cv2.CAP_PROP_POS_FRAMES, number * frames // PICTURES)
        there, picture = video.read()
        found += [is_mask(picture)] if there else []
    return bool(found) and all(found)
