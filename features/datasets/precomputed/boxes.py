"""Published boxes of many videos in one file, an entry for each frame, as VEC's code writes them.

Such a file does not say where a video begins. That follows from the lengths of the videos before it. So the key of a
video's boxes holds the digest of the whole file and the number of the video's first entry. With a digest of its own
entries, a change of one video's boxes would leave the other videos alone. But then each plan would have to open a
pickle, of 50 MB for ShanghaiTech; and such files are written as a whole anyway.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.base import Split, Video
from features.datasets.formats.base import FARTHEST
from features.datasets.formats.corrections import was_misread
from features.datasets.formats.unpickle import read_plain
from features.errors import ConfigError, DatasetError, SourceError
from features.store.digest import digest
from features.utils.safe_read import reading

# The role of such files, and their names: `ped2_bboxes_test.npy`, but not `ped2_bboxes_test_classes.npy`.
ROLE = "boxes"
NAME = re.compile(r"(?!\.|.*_classes\.).*bboxes.*\.npy", re.IGNORECASE)
# Word in a file's name -> whose frames it holds. `merge` is LBR-SPR's word for training videos, then test videos.
SPLITS: dict[str, tuple[Split, ...]] = {"train": ("train",), "test": ("test",), "merge": ("train", "test")}
POSES_ROLE = "poses"
_HEADERS = {(1, 0): np.lib.format.read_array_header_1_0, (2, 0): np.lib.format.read_array_header_2_0}


def files_by_split(named: Path) -> dict[Split, Path]:
    """The file with the frames of each split. `named` is that file, or a folder of such files.

    Raises ConfigError where there is none, one is no npy file, or two are of one split.
    """
    if not named.exists():
        raise ConfigError(f"published: {named}, the file or folder of {ROLE}, is not there; check the path")
    found = [named] if named.is_file() else sorted(path for path in named.glob("*") if NAME.fullmatch(path.name))
    if not found:
        raise ConfigError(
            f"published: {named} has no {ROLE}; name a file, or a folder with files such as bboxes_test.npy"
        )
    files: dict[Split, Path] = {}
    for path in found:
        entries(path)
        for split in _splits(path):
            if split in files:
                raise ConfigError(
                    f"published: the {ROLE} of {split} videos may be {files[split].name} or {path.name} in {named}; "
                    "keep one there"
                )
            files[split] = path
    return files


def _splits(path: Path) -> tuple[Split, ...]:
    """Whose frames a file holds, by its name; without such a word those of all videos."""
    named = [splits for word, splits in SPLITS.items() if re.search(rf"(?<![a-z]){word}", path.stem.lower())]
    return named[0] if named else SPLITS["merge"]


def entries(path: Path) -> int:
    """For how many frames an npy file has an entry; only its header is read."""
    shape, *_ = npy_header(path)
    return shape[0] if shape else 0


def npy_header(path: Path) -> tuple[tuple[int, ...], np.dtype[Any], int]:
    """Shape and type of the array in an npy file, and the byte after the header.

    Raises SourceError where it is no such file, or cannot be read.
    """
    with reading(path, "npy file"), path.open("rb") as file:
        shape, _, kind = _HEADERS[np.lib.format.read_magic(file)](file)
        return shape, kind, file.tell()


def in_shared_file(video: Video) -> bool:
    """Whether the boxes of a video lie in a file with those of other videos."""
    return ROLE in video.files


def own_digests(videos: Sequence[Video], files: Mapping[str, Sequence[str]]) -> dict[str, Sequence[str]]:
    """Role -> digest of each video's part, from the digests of its files; "" where its place in a file is not known."""
    return {
        role: [own_digest(video, role, content) for video, content in zip(videos, digests, strict=True)]
        if role in (ROLE, POSES_ROLE)
        else digests
        for role, digests in files.items()
    }


def own_files(video: Video, files: Mapping[str, str]) -> dict[str, str]:
    """Role -> digest of one video's part."""
    return {role: own_digest(video, role, content) for role, content in files.items()}


def own_digest(video: Video, role: str, content: str) -> str:
    """The digest of a video's part of a file, from the file's digest.

    A pose file that released versions misread gets another digest, so that their artifacts are not reused.
    """
    if content and role == POSES_ROLE:
        path = video.files.get(role, video.path if video.recording else None)
        return digest("corrected poses", content) if path and was_misread(path) else content
    if not content or role != ROLE or not in_shared_file(video):
        return content
    return digest("frames in a row", [content, video.before[role]]) if role in video.before else ""


def placed(videos: Sequence[Video], frames: Sequence[int]) -> Sequence[Video]:
    """All videos of a data set with their places in shared files. A place is missing while a length is not known (0).

    Raises ConfigError where a file has more or fewer entries than its videos have frames.
    """
    if not any(map(in_shared_file, videos)):
        return videos
    lengths = {video.id: int(count) for video, count in zip(videos, frames, strict=True)}
    members: dict[Path, list[Video]] = {}
    # The order of the authors' lists: training videos first, and names as text.
    for video in sorted(videos, key=lambda video: (video.split == "test", video.id)):
        if in_shared_file(video):
            members.setdefault(video.files[ROLE], []).append(video)
    before: dict[str, int] = {}
    for path, inside in members.items():
        before |= _places(path, inside, lengths)
    return [replace(video, before={ROLE: before[video.id]} if video.id in before else {}) for video in videos]


def require_places(videos: Sequence[Video], frames: Sequence[int], problems: Sequence[str]) -> None:
    """Raise DatasetError where a video in a shared file has no length: the place of the next ones is then unknown."""
    for video, length, problem in zip(videos, frames, problems, strict=True):
        if in_shared_file(video) and ROLE not in video.before and not length:
            raise DatasetError(
                f"{video.files[ROLE]} holds the {ROLE} of many videos in a row, and cannot be cut without the "
                f"length of {video.id}: {problem or 'it was not read; start snakemake again'}"
            )


def _places(path: Path, members: Sequence[Video], frames: Mapping[str, int]) -> dict[str, int]:
    """Video id -> entries before its own."""
    lengths = [frames[video.id] for video in members]
    if not all(lengths):
        return {}
    if entries(path) != sum(lengths):
        counts = Counter(video.split for video in members)
        of = " and ".join(f"{count} {split}" for split, count in counts.items())
        raise ConfigError(
            f"published: {path} has entries for {entries(path)} frames, but the {of} videos have {sum(lengths)}; it "
            "was made from other videos, or some of them are missing here"
        )
    return dict(zip([video.id for video in members], np.cumsum([0, *lengths[:-1]]).tolist(), strict=True))


# A pickle may repeat an array, as for frames between detections. One that repeats them more often is made to fill the
# memory.
REPEATED = 30


def check_boxes(videos: Sequence[Video], frames: Sequence[int], problems: Sequence[str]) -> None:
    """Read each published file of boxes once, before the first of its videos is worked on.

    Raises SourceError or DatasetError saying what is wrong with a file, or where its videos have no place in it.
    """
    require_places(videos, frames, problems)
    for path in dict.fromkeys(video.files[ROLE] for video in videos if in_shared_file(video)):
        read_frames(path)


def read_frames(path: Path) -> tuple[np.ndarray, np.ndarray]:
    """float32 (n, 4) x1, y1, x2, y2 in pixels, and int64 (frames + 1,): where the boxes of each frame begin and end.

    The file is what `np.save` makes of a list with an array (k, 4) for each frame: a pickled array of arrays, or, where
    all frames have the same number of boxes, one of numbers.

    Raises SourceError where it is damaged, or holds anything else.
    """
    shape, kind, start = npy_header(path)
    if kind.hasobject:
        found = read_plain(path, start)
    elif len(shape) == 3 and kind.kind in "fiu":
        with reading(path, "npy file"):
            found = np.load(path, mmap_mode="r", allow_pickle=False)
    else:
        raise SourceError(
            f"{path} holds {kind} of shape {shape}, expected an array (k, 4) for each frame; is it boxes?"
        )
    if not isinstance(found, np.ndarray) or len(found) != shape[0]:
        raise SourceError(f"{path} holds another array than its header says; get it again")
    return _table(path, list(found))


def _table(path: Path, frames: Sequence[np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
    """The boxes of all frames in one table, with its offsets."""
    for number, boxes in enumerate(frames):
        if boxes.size and (boxes.ndim != 2 or boxes.shape[1] != 4 or boxes.dtype.kind not in "fiu"):
            raise SourceError(
                f"{path}: entry {number} is {boxes.dtype} of shape {boxes.shape}, expected x1, y1, x2, y2 of each box"
            )
    if sum(boxes.nbytes for boxes in frames) > REPEATED * path.stat().st_size:
        raise SourceError(f"{path} repeats its arrays more than {REPEATED} times; get it again")
    with np.errstate(over="ignore"):
        some = [boxes.astype(np.float32) for boxes in frames if boxes.size]
    table = np.concatenate([np.empty((0, 4), np.float32), *some])
    offsets = np.cumsum([0, *(len(boxes) if boxes.size else 0 for boxes in frames)], dtype=np.int64)
    sound = (np.abs(table) <= FARTHEST).all(axis=1) & (table[:, :2] <= table[:, 2:]).all(axis=1)
    if not sound.all():
        row = int(np.argmin(sound))
        entry = int(np.searchsorted(offsets, row, "right")) - 1
        raise SourceError(f"{path}: entry {entry} has a box {table[row].tolist()}, expected x1, y1, x2, y2 in pixels")
    return table, offsets
