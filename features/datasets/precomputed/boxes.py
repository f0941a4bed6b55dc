"""Precomputed boxes in VEC's format: one file for many videos, with one entry per frame.

The file does not mark where a video starts; its offset follows from the lengths of the preceding videos. The key of a
video's boxes therefore includes the digest of the whole file and the video's offset. Hashing only the video's own
entries would keep the other keys stable when one video changes, but every plan would have to load the pickle (50 MB for
ShanghaiTech), and such files are rewritten as a whole anyway.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.base import Split, Video
from features.datasets.file_facts import FileFacts
from features.datasets.formats.base import MAX_COORDINATE
from features.datasets.formats.corrections import was_misread_cached
from features.datasets.formats.unpickle import read_plain_pickle
from features.errors import ConfigError, DatasetError, SourceError
from features.store.digest import digest
from features.utils.readers.safe_read import reading

# The role and name pattern of box files: `ped2_bboxes_test.npy`, but not `ped2_bboxes_test_classes.npy`.
BOXES_ROLE = "boxes"
BOX_FILE_NAME = re.compile(r"(?!\.|.*_classes\.).*bboxes.*\.npy", re.IGNORECASE)
# Word in the file name -> splits in the file. `merge` is LBR-SPR's name for training videos followed by test videos.
SPLITS_BY_WORD: dict[str, tuple[Split, ...]] = {"train": ("train",), "test": ("test",), "merge": ("train", "test")}
POSES_ROLE = "poses"
_HEADERS = {(1, 0): np.lib.format.read_array_header_1_0, (2, 0): np.lib.format.read_array_header_2_0}


def files_by_split(named: Path) -> dict[Split, Path]:
    """Return split -> box file. `named` is a box file or a folder of them.

    Raises ConfigError if there is no file, one is not an npy file, or two cover the same split.
    """
    if not named.exists():
        raise ConfigError(
            f"config key 'published': {named}, the file or folder of {BOXES_ROLE}, does not exist; check the path"
        )
    paths = (
        [named] if named.is_file() else sorted(path for path in named.glob("*") if BOX_FILE_NAME.fullmatch(path.name))
    )
    if not paths:
        raise ConfigError(
            f"config key 'published': {named} has no {BOXES_ROLE}; "
            f"give a file, or a folder with files such as bboxes_test.npy"
        )
    files: dict[Split, Path] = {}
    for path in paths:
        _require_npy(path)
        for split in _splits(path):
            if split in files:
                raise ConfigError(
                    f"config key 'published': the {BOXES_ROLE} of {split} videos may be {files[split].name} or "
                    f"{path.name} "
                    f"in {named}; "
                    "keep only one"
                )
            files[split] = path
    return files


def _require_npy(path: Path) -> None:
    """Raise SourceError for a damaged npy file, or with the accepted forms for a file of another format."""
    try:
        count_entries(path)
    except SourceError:
        if path.suffix.lower() == ".npy":
            raise
        raise SourceError(
            f"{path} is not an npy file; convert it to one with an array (k, 4) of x1, y1, x2, y2 in pixels for each "
            "frame, or list an npz file with <clip>_boxes and <clip>_offsets under boxes: {backend: import, files: ...}"
        ) from None


def _splits(path: Path) -> tuple[Split, ...]:
    """Infer the splits in a file from its name. The default is both."""
    matches = [splits for word, splits in SPLITS_BY_WORD.items() if re.search(rf"(?<![a-z]){word}", path.stem.lower())]
    return matches[0] if matches else SPLITS_BY_WORD["merge"]


def count_entries(path: Path) -> int:
    """Return the number of per-frame entries in an npy file, reading only its header."""
    shape, *_ = read_npy_header(path)
    return shape[0] if shape else 0


def read_npy_header(path: Path) -> tuple[tuple[int, ...], np.dtype[Any], int]:
    """Return the shape, dtype and data offset of an npy file.

    Raises SourceError if the file is unreadable or not an npy file.
    """
    with reading(path, "npy file"), path.open("rb") as file:
        shape, _, dtype = _HEADERS[np.lib.format.read_magic(file)](file)
        return shape, dtype, file.tell()


def in_shared_file(video: Video) -> bool:
    """Return whether a video's boxes are in a file that it shares with other videos."""
    return BOXES_ROLE in video.files


def input_digests(
    videos: Sequence[Video], files: Mapping[str, Sequence[str]], work: Path | None = None
) -> dict[str, Sequence[str]]:
    """Return role -> input digest of each video, given its file digests; "" where the offset is unknown.

    What has to be read from pose files is cached in the folder `work`, if one is given.
    """
    inputs = dict(files)
    with FileFacts(work and work / "pose_corrections.cache") as facts:
        for role in files.keys() & {BOXES_ROLE, POSES_ROLE}:
            contents = zip(videos, files[role], strict=True)
            inputs[role] = [_input_digest(video, role, content, facts) for video, content in contents]
    return inputs


def video_input_digests(video: Video, files: Mapping[str, str]) -> dict[str, str]:
    """Return role -> input digest of one video, given its file digests."""
    return {role: input_digest(video, role, content) for role, content in files.items()}


def input_digest(video: Video, role: str, content: str) -> str:
    """Return the digest of a video's part of a file, given the digest of the whole file.

    A pose file that released versions misread gets a different digest, so that their artifacts are not reused.
    """
    return _input_digest(video, role, content, FileFacts(None))


def _input_digest(video: Video, role: str, content: str, facts: FileFacts) -> str:
    if content and role == POSES_ROLE:
        path = video.files.get(role, video.path if video.recording else None)
        return digest("corrected poses", content) if path and was_misread_cached(path, facts) else content
    if not content or role != BOXES_ROLE or not in_shared_file(video):
        return content
    return digest("frames in a row", [content, video.before[role]]) if role in video.before else ""


def with_frame_offsets(videos: Sequence[Video], frames: Sequence[int]) -> Sequence[Video]:
    """Return the videos with their offsets in shared files. Offsets stay unset while any length is 0 (unknown).

    Raises ConfigError if a file's entry count differs from the total frame count of its videos.
    """
    if not any(map(in_shared_file, videos)):
        return videos
    lengths = {video.id: int(count) for video, count in zip(videos, frames, strict=True)}
    members: dict[Path, list[Video]] = {}
    # The reference code's order: training videos first, then lexicographic.
    for video in sorted(videos, key=lambda video: (video.split == "test", video.id)):
        if in_shared_file(video):
            members.setdefault(video.files[BOXES_ROLE], []).append(video)
    before: dict[str, int] = {}
    for path, inside in members.items():
        before |= _frame_offsets(path, inside, lengths)
    return [replace(video, before={BOXES_ROLE: before[video.id]} if video.id in before else {}) for video in videos]


def require_frame_offsets(videos: Sequence[Video], frames: Sequence[int], problems: Sequence[str]) -> None:
    """Raise DatasetError if a video in a shared file has no length, which leaves the later offsets unknown."""
    for video, length, problem in zip(videos, frames, problems, strict=True):
        if in_shared_file(video) and BOXES_ROLE not in video.before and not length:
            raise DatasetError(
                f"{video.files[BOXES_ROLE]} concatenates the {BOXES_ROLE} of many videos and cannot be split "
                f"without the "
                f"length of {video.id}: {problem or 'it was not read; run snakemake again'}"
            )


def _frame_offsets(path: Path, members: Sequence[Video], frames: Mapping[str, int]) -> dict[str, int]:
    """Return video ID -> index of its first entry."""
    lengths = [frames[video.id] for video in members]
    if not all(lengths):
        return {}

    if sum(lengths) != count_entries(path):
        counts = Counter(video.split for video in members)
        summary = " and ".join(f"{count} {split}" for split, count in counts.items())
        raise ConfigError(
            f"config key 'published': {path} has entries for {count_entries(path)} frames, but the {summary} "
            f"videos have "
            f"{sum(lengths)}; "
            "it was computed from other videos, or some of them are missing here or have lost frames"
        )

    return dict(zip([video.id for video in members], np.cumsum([0, *lengths[:-1]]).tolist(), strict=True))


# A pickle may reference an array repeatedly, e.g. for frames between detections. Expansion beyond this factor is
# treated as a memory bomb.
MAX_EXPANSION = 30


def check_boxes(videos: Sequence[Video], frames: Sequence[int], problems: Sequence[str]) -> None:
    """Validate each precomputed box file once, before any of its videos is processed.

    Raises SourceError for an invalid file, and DatasetError if one of its videos has neither a length nor a problem.
    """
    usable = [row for row, problem in enumerate(problems) if not problem]
    require_frame_offsets([videos[row] for row in usable], [frames[row] for row in usable], [""] * len(usable))
    for path in dict.fromkeys(video.files[BOXES_ROLE] for video in videos if in_shared_file(video)):
        read_box_file(path)


def read_box_file(path: Path) -> tuple[np.ndarray, np.ndarray]:
    """Read boxes, float32 (n, 4) as x1, y1, x2, y2 in pixels, and per-frame offsets, int64 (frames + 1,).

    The file is the result of `np.save` on a list with one (k, 4) array per frame: a pickled object array, or a numeric
    array if all frames have the same number of boxes.

    Raises SourceError if it is damaged or contains anything else.
    """
    shape, dtype, start = read_npy_header(path)
    if dtype.hasobject:
        array = read_plain_pickle(path, start)
    elif len(shape) == 3 and dtype.kind in "fiu":
        with reading(path, "npy file"):
            array = np.load(path, mmap_mode="r", allow_pickle=False)
    else:
        raise SourceError(
            f"{path} contains {dtype} of shape {shape}, expected an array (k, 4) for each frame; is it a box file?"
        )
    if not isinstance(array, np.ndarray) or len(array) != shape[0]:
        raise SourceError(f"{path} contains an array that does not match its header; download it again")
    return _concatenate_boxes(path, list(array))


def _concatenate_boxes(path: Path, frames: Sequence[np.ndarray]) -> tuple[np.ndarray, np.ndarray]:
    """Concatenate the boxes of all frames, and return them with per-frame offsets."""
    for number, boxes in enumerate(frames):
        if boxes.size and (boxes.ndim != 2 or boxes.shape[1] != 4 or boxes.dtype.kind not in "fiu"):
            raise SourceError(
                f"{path}: entry {number} is {boxes.dtype} of shape {boxes.shape}, expected x1, y1, x2, y2 of each box"
            )
    if sum(boxes.nbytes for boxes in frames) > MAX_EXPANSION * path.stat().st_size:
        raise SourceError(f"{path} repeats its arrays more than {MAX_EXPANSION} times; download it again")
    with np.errstate(over="ignore"):
        nonempty = [boxes.astype(np.float32) for boxes in frames if boxes.size]
    table = np.concatenate([np.empty((0, 4), np.float32), *nonempty])
    offsets = np.cumsum([0, *(len(boxes) if boxes.size else 0 for boxes in frames)], dtype=np.int64)
    valid = (np.abs(table) <= MAX_COORDINATE).all(axis=1) & (table[:, :2] <= table[:, 2:]).all(axis=1)
    if not valid.all():
        row = int(np.argmin(valid))
        entry = int(np.searchsorted(offsets, row, "right")) - 1
        raise SourceError(f"{path}: entry {entry} has a box {table[row].tolist()}, expected x1, y1, x2, y2 in pixels")
    return table, offsets
