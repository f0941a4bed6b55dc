"""Detection of sidecars: masks, annotations, flow images and thumbnails that are stored next to videos.

A name alone is not enough: a video may be called `car_mask.mp4`, and a folder `gt` may contain the only videos. An
entry is skipped only if it belongs to another video: `Test001_gt` next to `Test001`, `masks/01` next to `frames/01`.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path

from features.errors import FeaturesError
from features.utils.readers.subprocess_reader import read_in_subprocess
from features.video.image_folders.frame_names import (
    DERIVED_PATTERN,
    FRAME_PATTERN,
    MASK_WORDS,
    OUTPUT_PATTERN,
    name_templates,
)
from features.video.image_folders.images import SAMPLE_SIZE, are_masks, is_mask
from features.video.source import image_files

# Other words that may appear in the name of a mask folder: `testing_label_mask`, `pixel masks 2`.
FILLERS = re.compile(
    r"(?:[\W_\d]|test(?:ing)?|train(?:ing)?|val(?:idation)?|frames?|pixel|level|binary|instance|semantic|object|class"
    r"|demo|images?|videos?|files|data|[xyuv])*",
    re.IGNORECASE,
)
# These words may also describe a video's content: people wear masks, and goods have labels.
AMBIGUOUS_KEYWORDS = re.compile(r"masks?|labels?", re.IGNORECASE)
# A few images next to a video file are photos. At least this many are its source frames.
MIN_SOURCE_FRAMES = 10


def find_sidecars(root: Path, folder: Path, inside: Iterable[str], found: Sequence[tuple[Path, bool]]) -> set[Path]:
    """Return the candidates under a folder that are sidecars of other videos, based on the names `inside` it.

    `found` lists (path, is_folder) for all candidates under the folder, including the folder itself if it is one.
    """
    if not found or not DERIVED_PATTERN.search(_snake_case("/".join(name_templates(inside)))):
        return set()  # fast path for most folders
    prefix_length = len(str(folder / "_")) - 1
    texts = _snake_case("\0".join(str(path)[prefix_length:] for path, _ in found)).split("\0")
    components = [(text if found[row][1] else _strip_extension(text)).split("/") for row, text in enumerate(texts)]
    above = _snake_case(str(folder)[len(str(root)) :]).split("/")
    names = {way[0] for way in components}
    names |= {*map(_strip_extension, names)}  # frames may be in a folder named `01_001.avi`
    videos = {way[-1] or above[-1] for way in components if not any(map(is_sidecar_name, (*above, *way)))}
    videos |= {*map(_strip_extension, videos)}
    inspected: dict[str, bool] = {}  # entries that share a keyword are alike, so one is inspected

    def is_sidecar(path: Path, is_folder: bool, name: str, rest: Sequence[str], word: str) -> bool:
        """Return whether the keyword `word` in the entry `name` marks `path` as a sidecar of a neighbour."""
        if _owners(name) & names:
            certain = not AMBIGUOUS_KEYWORDS.fullmatch(word)
        elif not is_sidecar_name(name) or not videos:
            return False
        elif rest:
            certain = not AMBIGUOUS_KEYWORDS.fullmatch(word) and bool({rest[-1], *_owners(rest[-1])} & videos)
        else:
            certain = is_folder and not re.fullmatch(MASK_WORDS, word)
        if not certain and word not in inspected:
            inspected[word] = contains_masks(path)
        return certain or inspected[word]

    return {
        path
        for (path, is_folder), (name, *rest) in zip(found, components, strict=True)
        if (word := DERIVED_PATTERN.search(name)) and is_sidecar(path, is_folder, name, rest, word[0])
    }


def _snake_case(name: str) -> str:
    """Convert a name to lowercase, splitting camel case: `clipMask` becomes `clip_mask`."""
    return re.sub("([a-z])(?=[A-Z])", r"\1_", name).lower()


def are_derived_from_frames(folder: Path, images: Sequence[str], found: Sequence[tuple[Path, bool]]) -> bool:
    """Return whether all candidates under a folder derive from its frames: `clip/results`, `clip/out.avi`.

    This is the case if they are named like results, or if all their images are named after the frames.
    """
    frames = {_strip_extension(name.lower()) for name in images}

    def is_derived(path: Path, is_folder: bool) -> bool:
        """Return whether a path holds annotations or outputs derived from the frames, rather than footage."""
        top = path.relative_to(folder).parts[0].lower()
        if _strip_extension(top) in frames or FRAME_PATTERN.search(top):  # `clip1.jpg` is a poster of `clip1`
            return False
        other = top.replace(folder.name.lower(), "")
        if is_sidecar_name(other) or (
            OUTPUT_PATTERN.search(other) and FILLERS.fullmatch(OUTPUT_PATTERN.sub(" ", _strip_extension(other)))
        ):
            return is_folder or len(frames) >= MIN_SOURCE_FRAMES
        return is_folder and all(
            _is_named_after(_strip_extension(image.name.lower()), frames) for image in image_files(path)
        )

    return are_numbered(images) and all(is_derived(path, is_folder) for path, is_folder in found)


def are_numbered(images: Sequence[str]) -> bool:
    """Return whether several image names contain digits, as frame names do."""
    return sum(any(map(str.isdigit, name)) for name in images) > 1


def _is_named_after(name: str, frames: Collection[str]) -> bool:
    """Return whether a name is, starts with or ends with a frame name: `001`, `001_2`, `det_001` for `001`."""
    parts = re.split(r"([\W_]+)", name)
    indices = range(0, len(parts), 2)
    return any("".join(parts[: index + 1]) in frames or "".join(parts[index:]) in frames for index in indices)


def _strip_extension(name: str) -> str:
    return re.sub(r"\.\w+$", "", name)


def is_sidecar_name(name: str) -> bool:
    """Return whether a name consists only of sidecar keywords and fillers: `gt`, `Labels`, `test_frame_mask`."""
    return DERIVED_PATTERN.search(name) is not None and FILLERS.fullmatch(DERIVED_PATTERN.sub(" ", name)) is not None


def _owners(name: str) -> set[str]:
    """Return the video names that a sidecar may belong to: `test001` and others for `test001_gt`."""
    owners = set()
    for word in DERIVED_PATTERN.finditer(name):
        before, after = name[: word.start()], name[word.end() :]
        owners |= {before[: end.start()] for end in re.finditer(r"[\W_]+|$", before)}
        owners |= {after[begin.end() :] for begin in re.finditer(r"^|[\W_]+", after)}
    return owners - {""}


def contains_masks(path: Path) -> bool:
    """Return whether a folder of images or a video file contains masks.

    An unreadable folder counts as masks; an unreadable file does not.
    """
    if not path.is_dir():
        try:
            return read_in_subprocess(_file_shows_masks, path)
        except FeaturesError:
            return False
    return are_masks(sorted(image_files(path)))


def _file_shows_masks(path: Path) -> bool:
    """Return whether frames sampled evenly from a video file all look like masks."""
    import cv2

    video = cv2.VideoCapture(str(path.absolute()))
    frames = int(video.get(cv2.CAP_PROP_FRAME_COUNT))
    results = []
    for number in range(SAMPLE_SIZE):
        video.set(cv2.CAP_PROP_POS_FRAMES, number * frames // SAMPLE_SIZE)
        ok, frame = video.read()
        if ok:
            results.append(is_mask(frame))
    return bool(results) and all(results)
