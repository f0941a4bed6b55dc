"""What an audit compares: scores from files, and labels from files or from a data set.

A file holds one row for all videos, or an array for each video.
"""

import logging
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.annotations.folder_labels import INTERVALS, label_files, read_intervals, without_white
from features.datasets.annotations.frame_columns import NORMAL
from features.datasets.annotations.frame_tables import ByVideo, Numbered, frame_values
from features.datasets.annotations.video_lists import ListedVideo, read_listed
from features.datasets.base import Dataset
from features.datasets.benchmarks.base_weak import WeakVideos
from features.datasets.discovery.videos import VIDEO_SUFFIXES, composed
from features.datasets.folder import SPLIT_FOLDERS
from features.errors import ConfigError, DatasetError, PackageMissing
from features.forensics.audit import PUBLISHED, Published
from features.forensics.audit_fit import fit_row, placed
from features.utils.safe_read import reading
from features.utils.tables import (
    FRAME,
    LABEL,
    MAX_BYTES,
    SCORE,
    TABLES,
    VIDEO,
    WORKBOOKS,
    Column,
    as_sheet,
    check_cells,
    normalize_spaces,
    read_sheet,
)
from features.utils.text_files import read_json

LOGGER = logging.getLogger("features")
FORMS = (
    "a folder of .npy or .csv, or a file: .npz or .json (video -> values), .csv (video, frame, value), .npy or .txt "
    "(one row)"
)
HEAD = VIDEO | FRAME | SCORE | LABEL
FILES = (".npy", ".npz", ".json", ".parquet", *TABLES, *WORKBOOKS)
ENDINGS = "|".join(map(re.escape, (*FILES, ".mat", ".h5", *VIDEO_SUFFIXES)))
# Added to the name of a video: by extractors, by UCF-Crime's codec, for a crop, and by `features export`.
ADDED = re.compile(rf"(?<=.)(_i3d|_x264|__\d|_scores|_scores_table|{ENDINGS})$", re.IGNORECASE)


def read_values(path: Path, kind: Column = SCORE, column: str = "", alone: bool = False) -> np.ndarray | ByVideo:
    """float64 (frames,) for all videos in one row, or video -> float64 (frames,); NaN if a table lacks a frame.

    kind    SCORE or LABEL: which is read if there are both
    column  its name in a table, if several could be meant
    alone   whether a table is of one video, as in a folder with a file for each

    The name of a video is "" in the table of one video that does not name it. Raises DatasetError for any other file.
    """
    if path.is_dir():
        return _folder(path, kind, column)
    suffix = path.suffix.lower()
    with reading(path, "file of scores or labels", DatasetError, f"expected {FORMS}"):
        if suffix in (*TABLES, *WORKBOOKS):
            return frame_values(read_sheet(path, HEAD), kind, column, alone)
        if suffix == ".npy":
            return _npy(path, kind, column)
        if suffix == ".npz":
            return _npz(path, kind)
        if suffix == ".json":
            return _json(path, kind, column)
        if suffix == ".parquet":
            return _parquet(path, kind, column)
    raise DatasetError(f"{path}: scores and labels are read from {FORMS}")


def read_list(path: Path) -> list[ListedVideo]:
    """The videos of a list, in order. A line is a path or a name, and may end with the number of frames.

    Raises DatasetError if a name is there twice.
    """
    with reading(path, "list of videos", DatasetError):
        listed = read_listed(path)
    if not listed:
        raise DatasetError(f"{path} names no video; a list for an audit has one line for each")
    seen: set[str] = set()
    for video in listed:
        if video.name in seen:
            raise DatasetError(f"{path} names {video.name} twice; a list for an audit has one line for each video")
        seen.add(video.name)
    return listed


def plain(name: str) -> str:
    """The name of a video without folders, file ending, and what extractors add to it.

    >>> plain("/data/SH_Train_ten_crop_i3d/01_0014_i3d.npy"), plain("Abuse/Abuse028_x264.mp4")
    ('01_0014', 'Abuse028')
    """
    last = composed(re.split(r"[/\\]", normalize_spaces(name).strip().rstrip("/\\"))[-1])
    while ADDED.search(last):
        last = ADDED.sub("", last)
    return last


def renamed(values: ByVideo, videos: list[str]) -> ByVideo:
    """The values under the names in `videos`. Names match if they are equal, or if they are once `plain`, in any case.

    Values without a match keep their names. Raises DatasetError if two names mean the same video.
    """
    names = [plain(video).casefold() for video in videos]
    count, exact = Counter(names), set(videos)
    known = {name: video for name, video in zip(names, videos, strict=True) if count[name] == 1}
    found: ByVideo = {}
    for name, row in values.items():
        video = name if name in exact else known.get(plain(name).casefold(), name)
        if len({_split_of(name), _split_of(video)} - {None}) > 1:
            video = name
        if video in found:
            raise DatasetError(f"{name!r} and another name both mean video {video!r}; keep one of them")
        found[video] = row
    return found


def _split_of(name: str) -> str | None:
    """`train` or `test`, if a folder in a name says so: many data sets have videos of one name in both."""
    return next(
        (SPLIT_FOLDERS[part] for part in reversed(re.split(r"[/\\]", name.lower())[:-1]) if part in SPLIT_FOLDERS), None
    )


def by_video(row: np.ndarray, frames: Mapping[str, int]) -> ByVideo:
    """Cut one row of values into videos, which have so many frames.

    Raises DatasetError if the row is too long or too short by any rule.
    """
    fit = fit_row(len(row), frames)
    ends = np.cumsum([fit.count(video, count) for video, count in frames.items()])
    return dict(zip(frames, np.split(row, ends[:-1]), strict=True))


@dataclass(frozen=True)
class Truth:
    """Labels by video, int (frames,).

    abnormal   the abnormal videos if that is published
    fps        frames per second, if the data set knows them
    published  what others report on this data set
    """

    name: str
    labels: Mapping[str, np.ndarray]
    abnormal: Sequence[str] | None = None
    fps: float | None = None
    published: Sequence[Published] = ()


def truth_of_dataset(dataset: Dataset, name: str, listed: Sequence[ListedVideo]) -> Truth:
    """The labels of a data set's test videos. Raises ConfigError if there are none."""
    if isinstance(dataset, WeakVideos):
        return _truth_of_annotation(dataset, name, listed)
    found = {video.id: dataset.labels(video.id) for video in dataset.videos() if video.split == "test"}
    labels = {video: known for video, known in found.items() if known is not None and (known >= 0).any()}
    for video, reason in getattr(dataset, "unreadable", {}).items():
        LOGGER.warning("%s is not judged: %s", video, reason)
    if not labels:
        raise ConfigError(f"{dataset.name} has no labels of test videos; give --ground-truth")
    return Truth(name, labels, None, getattr(dataset, "fps", None), PUBLISHED.get(dataset.name, ()))


def _truth_of_annotation(dataset: WeakVideos, name: str, listed: Sequence[ListedVideo]) -> Truth:
    """The labels of all annotated test videos. The videos themselves are not needed, only their numbers of frames."""
    entries = {entry.id: entry for entry in dataset.entries.values() if entry.split == "test" and entry.annotation}
    in_list = renamed({each.name: np.array(each.frames) for each in listed if each.frames is not None}, list(entries))
    frames = {video: int(in_list[video]) if video in in_list else entry.frames for video, entry in entries.items()}
    unknown = [video for video, count in frames.items() if count is None]
    if unknown or not entries:
        missing = f"says of {unknown[0]} how many frames it has" if unknown else "has labels of test videos"
        raise ConfigError(
            f"nothing in {dataset.name} {missing}; give --list with name and frames in each line, or --ground-truth"
        )
    labels = {video: dataset.labels_for(video, count or 0) for video, count in frames.items()}
    abnormal = [video for video, entry in entries.items() if entry.annotation and entry.annotation.abnormal]
    known = {video: found for video, found in labels.items() if found is not None}
    return Truth(name, known, abnormal, dataset.fps, PUBLISHED.get(dataset.name, ()))


def truth_in_file(path: Path, scores: np.ndarray | ByVideo, listed: Sequence[ListedVideo]) -> Truth:
    """The labels in a file. One row for all videos is cut by the list, or by the lengths of the scores.

    Raises ConfigError if neither says how long the videos are, DatasetError if a frame has no label.
    """
    found = _labels_in_file(path, scores, listed)
    for video, row in found.items():
        for frame in np.flatnonzero(np.isnan(row))[:1]:
            raise DatasetError(f"{path}: frame {frame} of {video} has no label; write -1 if it is unknown")
    return Truth(path.name, {video: without_white(row) for video, row in found.items()})


def _labels_in_file(path: Path, scores: np.ndarray | ByVideo, listed: Sequence[ListedVideo]) -> ByVideo:
    values = read_values(path, LABEL)
    if isinstance(values, dict):
        only = next(iter(scores)) if isinstance(scores, dict) and len(scores) == 1 else ""
        return {video or only or path.stem: row for video, row in values.items()}
    if isinstance(scores, dict) and len(scores) == 1 and not listed:
        return {next(iter(scores)) or path.stem: values}
    frames = {video.name: video.frames for video in listed if video.frames is not None}
    if isinstance(scores, dict) and not frames:
        known = renamed(scores, [video.name for video in listed])
        counts = {video.name: len(known[video.name]) for video in listed if video.name in known}
        # Labels are always of frames. Scores may be of clips, of 16 frames each.
        each = CLIP_FRAMES if len(values) == CLIP_FRAMES * sum(counts.values()) else 1
        frames = {video: each * count for video, count in counts.items()}
    lacking = [video.name for video in listed if video.name not in frames]
    if lacking:
        raise ConfigError(
            f"--list gives no number of frames for {lacking[0]!r}; write a name and its number in each line"
        )
    if not frames:
        raise ConfigError(
            f"{path} is one row for all videos: say with --list which videos follow each other, a name and its number "
            "of frames in each line"
        )
    return by_video(values, frames)


def scores_by_video(
    scores: np.ndarray | ByVideo,
    truth: Truth,
    listed: Sequence[ListedVideo],
    first: int | None = None,
    name: str = "",
) -> ByVideo:
    """The scores under the names of the ground truth. One row for all videos is cut in the order of the list.

    first  the frame that the first score of each video is for, see `placed`
    name   of the file of scores, which may be that of its video

    Raises ConfigError if the list has a video without ground truth, DatasetError if it is open where scores begin.
    """
    videos = list(truth.labels)
    if isinstance(scores, dict):
        only = videos[0] if len(videos) == 1 else name
        found = renamed({video or only: row for video, row in scores.items()}, videos)
        return placed(found, truth.labels, first, isinstance(scores, Numbered))
    of_one = renamed({name: scores}, videos)
    if not listed and of_one.keys() <= truth.labels.keys():
        return placed(of_one, truth.labels, first)
    order = list(renamed({video.name: np.zeros(0) for video in listed}, videos)) if listed else videos
    unknown = [video for video in order if video not in truth.labels]
    if unknown:
        raise ConfigError(
            f"--list names {unknown[0]}, which has no ground truth; it has {next(iter(truth.labels))}, ..."
        )
    frames = {video: len(truth.labels[video]) for video in order}
    lacking, rest = divmod(sum(frames.values()) - len(scores), len(frames))
    if first is not None and lacking > 0 and not rest:
        frames = {video: count - lacking for video, count in frames.items()}
    return placed(by_video(scores, frames), truth.labels, first)


def _row(values: Any, what: str) -> np.ndarray:
    found = np.squeeze(np.asarray(values))
    row = found.reshape(-1) if found.ndim == 0 else found
    if row.ndim != 1 or row.dtype.kind not in "biuf":
        raise ValueError(f"{what} has shape {np.shape(values)} and type {found.dtype}, expected one number per frame")
    return row.astype(np.float64)


def _npy(path: Path, kind: Column, column: str) -> np.ndarray | ByVideo:
    with reading(path, "npy file of numbers", DatasetError, f"expected {FORMS}"):
        found = np.lib.format.open_memmap(path, mode="r")
        if found.dtype.names:  # a table, as `features export` writes it
            check_cells(path, len(found.dtype.names) * found.size)
            return _records(path, found.dtype.names, found.tolist(), kind, column)
        if kind is LABEL and found.ndim == 3 and min(found.shape) > 1:  # masks
            return np.array([mask.any() for mask in found], np.float64)
        return _row(found, path.name)


def _records(
    path: Path, names: Sequence[str], rows: Iterable[Sequence[Any]], kind: Column, column: str
) -> np.ndarray | ByVideo:
    cells = [list(names), *([str(cell) for cell in row] for row in rows)]
    return frame_values(as_sheet(path, cells, range(len(cells)), (HEAD,)), kind, column)


def _parquet(path: Path, kind: Column, column: str) -> np.ndarray | ByVideo:
    try:
        parquet = import_module("pyarrow.parquet")
    except ImportError:
        raise PackageMissing(f"{path}: parquet needs pyarrow; pip install pyarrow, or save it as CSV") from None
    metadata = parquet.read_metadata(path)
    check_cells(path, metadata.num_rows * metadata.num_columns)
    columns = parquet.read_table(path).to_pydict()
    return _records(path, list(columns), zip(*columns.values(), strict=True), kind, column)


def _folder(path: Path, kind: Column, column: str) -> ByVideo:
    """The values of a file for each video: arrays, or else tables. Labels are read as `features run` reads them."""
    files = label_files(path, (), FILES) if kind is LABEL else {}
    for suffixes in ((".npy",), (*TABLES, *WORKBOOKS), (".parquet",), (".json",)):
        there = (file for file in sorted(path.rglob("*")) if file.suffix.lower() in suffixes and file.name[0] != ".")
        files = files or {file.relative_to(path).with_suffix("").as_posix(): file for file in there}
    found, numbered = ByVideo(), True
    for name, file in files.items():
        try:
            values = read_values(file, kind, column, alone=True)
        except DatasetError as error:
            if kind is not LABEL or file.name.lower() == INTERVALS:
                raise
            LOGGER.warning("%s is not judged: %s", name, error)
            continue
        numbered = numbered and isinstance(values, Numbered)
        for video, row in values.items() if isinstance(values, dict) else [("", values)]:
            if found.setdefault(video or name, row) is not row:
                raise DatasetError(f"{path} has two files with values of {video or name}; keep one")
    if not found:
        raise DatasetError(f"{path} holds no .npy file; expected {FORMS}")
    return Numbered(found) if numbered else found


def _npz(path: Path, kind: Column) -> np.ndarray | ByVideo:
    with path.open("rb") as file, np.load(file, allow_pickle=False) as stored:
        if (size := sum(entry.file_size for entry in stored.zip.infolist())) > MAX_BYTES:
            raise DatasetError(
                f"{path} unpacks to {size:,} bytes, the limit is {MAX_BYTES:,}; use a file for each video"
            )
        return _of_kind({name: _row(stored[name], name) for name in stored.files}, kind)


def _json(path: Path, kind: Column, column: str) -> np.ndarray | ByVideo:
    found = read_json(path, nan=True)
    if isinstance(found, list) and found and isinstance(found[0], dict):
        names = list(found[0])
        check_cells(path, len(names) * len(found))
        return _records(path, names, ([each.get(name, "") for name in names] for each in found), kind, column)
    if not isinstance(found, dict):
        return _row(_nulls_as_nan(found), path.name)
    if "first_frame" in found:
        return {name: labels.read().astype(np.float64) for name, labels in read_intervals(path).items()}
    return _of_kind({str(name): _row(_nulls_as_nan(values), str(name)) for name, values in found.items()}, kind)


def _nulls_as_nan(values: Any) -> Any:
    """JSON has no NaN, so pandas and JavaScript write null for a missing value."""
    if not isinstance(values, list):
        return values
    return [np.nan if value is None else _nulls_as_nan(value) for value in values]


def _of_kind(rows: ByVideo, kind: Column) -> np.ndarray | ByVideo:
    """The rows of videos; or one row for all, if the names are not those of videos but `scores` and `labels`."""
    named = [name for name in rows if kind.fits(name) and not NORMAL.fits(name)]
    if len(named) == 1 and all((SCORE | LABEL).fits(name) for name in rows):
        return rows[named[0]]
    return rows
