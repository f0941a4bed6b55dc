"""The ground truth of an audit, from a dataset or from a file of labels."""

import logging
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np

from features.datasets.annotations.clip_labels import CLIP_FRAMES
from features.datasets.annotations.folder_labels import (
    INTERVALS_FILE,
    map_255_to_1,
    require_one_abnormal_value,
)
from features.datasets.annotations.frame_tables import ByVideo
from features.datasets.annotations.interval_entries import read_entries
from features.datasets.annotations.interval_tables import ListedAnomalies
from features.datasets.annotations.range_table import RangeTable, open_range_table
from features.datasets.annotations.video_lists import ListedVideo
from features.datasets.base import Dataset, Video
from features.datasets.benchmarks.base_weak import WeakDataset, WeakEntry
from features.errors import ConfigError, DatasetError, SourceError
from features.forensics.audit import PUBLISHED_RESULTS, PublishedResult
from features.forensics.audit_files import read_values
from features.forensics.score_layout import split_row
from features.forensics.video_names import match_video_names, name_matcher, with_known_names
from features.utils.readers.tables import (
    LABEL,
    TABLE_SUFFIXES,
    WORKBOOK_SUFFIXES,
)
from features.utils.text.layout import join_first

LOGGER = logging.getLogger("features")


@dataclass(frozen=True)
class AuditGroundTruth:
    """The ground truth of an audit.

    labels     frame labels by video, int (frames,)
    abnormal   the abnormal videos, if the dataset lists them
    fps        frame rate of all videos or of each, if it is known
    published  results reported for this dataset in the literature
    """

    name: str
    labels: Mapping[str, np.ndarray]
    abnormal: Sequence[str] | None = None
    fps: float | Mapping[str, float] | None = None
    published: Sequence[PublishedResult] = ()


def ground_truth_from_dataset(dataset: Dataset, name: str, listed: Sequence[ListedVideo]) -> AuditGroundTruth:
    """Load the labels of a dataset's test videos. Raises ConfigError if there are none."""
    if isinstance(dataset, WeakDataset):
        return _truth_of_annotation(dataset, name, listed)
    all_labels = {
        video.id: dataset._complete_labels(video.id, partial(count_frames, video.path))
        for video in dataset.videos()
        if video.split == "test"
    }
    labels = {
        video: video_labels
        for video, video_labels in all_labels.items()
        if video_labels is not None and (video_labels >= 0).any()
    }
    unreadable = [f"{video} is not evaluated: {reason}" for video, reason in dataset.unreadable.items()]
    for warning in dict.fromkeys([*unreadable, *dataset.input_warnings()]):
        LOGGER.warning("%s", warning)
    if not labels:
        raise ConfigError(f"{dataset.name} has no labelled test videos; pass --ground-truth")
    return AuditGroundTruth(name, labels, None, dataset.fps, PUBLISHED_RESULTS.get(dataset.name, ()))


def count_frames(video: Path) -> int:
    """Index a video, and return its length as labels count it, with the undecodable frames."""
    from features.video.reading import make_index  # most audits decode nothing

    return make_index(video).original_length


def read_frame_rate(video: Video) -> float | None:
    """Return a video's mean frame rate, as a run counts it; None if it states none or cannot be read."""
    from features.video.confirmation import make_provisional_index  # most audits decode nothing
    from features.video.image_folders.image_rate import stated_rate
    from features.video.reading import make_index

    if video.recording:
        return video.recording.fps
    try:
        if video.path.is_dir():
            stated = stated_rate(video.path)
            return float(stated.fps) if stated else None
        # The packets have the times. No frame is read with this index, so nothing is written to its folder.
        index = make_provisional_index(video.path, video.path.parent) or make_index(video.path)
    except SourceError:
        return None
    return None if index._is_rate_assumed else index.fps


def _truth_of_annotation(dataset: WeakDataset, name: str, listed: Sequence[ListedVideo]) -> AuditGroundTruth:
    """Load the labels of all annotated test videos. A video is read only if no list has its frame count."""
    entries = {entry.id: entry for entry in dataset.entries.values() if entry.split == "test" and entry.annotation}
    if not entries:
        raise ConfigError(f"{dataset.name} has no labelled test videos; pass --ground-truth")

    frames = _frame_counts(dataset, entries, listed)
    labels = {video: dataset._labels(entry, frames[video]) for video, entry in entries.items()}
    abnormal = [video for video, entry in entries.items() if entry.annotation and entry.annotation.abnormal]
    labelled = {video: video_labels for video, video_labels in labels.items() if video_labels is not None}
    return AuditGroundTruth(name, labelled, abnormal, dataset.fps, PUBLISHED_RESULTS.get(dataset.name, ()))


def _frame_counts(
    dataset: WeakDataset, entries: Mapping[str, WeakEntry], listed: Sequence[ListedVideo]
) -> dict[str, int]:
    """Return each video's frame count: from the user's list, or else from the dataset's, or else from its footage."""
    counts = {each.name: np.array(each.frames) for each in with_known_names(listed, entries) if each.frames}
    frames = {video: entry.frames for video, entry in entries.items() if entry.frames is not None}
    frames |= {video: int(count) for video, count in match_video_names(counts, list(entries)).items()}

    if uncounted := {video: entry.name for video, entry in entries.items() if video not in frames}:
        frames |= _count_footage(dataset, uncounted)
    return frames


def _count_footage(dataset: WeakDataset, stems: Mapping[str, str]) -> dict[str, int]:
    """Count the frames of videos, given their file names. An estimate from clip features would shift the labels."""
    footage = dataset.pictures(dataset.folder)
    if absent := [video for video, stem in stems.items() if stem not in footage]:
        raise ConfigError(
            f"{dataset.name} has no frame count for {absent[0]}; pass --list with a name and frame count on each "
            "line, or --ground-truth, or put the video under --root"
        )

    from features.video.reading import make_index  # most audits decode nothing

    counts = {}
    for video, stem in stems.items():
        index = make_index(footage[stem])
        counts[video] = index.original_length
        if not index.problem:  # a truncated video has the labels of the intact one
            dataset.check_frames({video: index.original_length})
    return counts


def ground_truth_from_file(path: Path, scores: np.ndarray | ByVideo, listed: Sequence[ListedVideo]) -> AuditGroundTruth:
    """Load labels from a file. A concatenated row is split using the list, or the lengths of the scores.

    Raises ConfigError if the video lengths are unknown, and DatasetError if a frame has no label.
    """
    try:
        labels = _labels_in_file(path, scores, listed)
    except DatasetError as error:
        if not (file := next(filter(_needs_videos, sorted(path.iterdir()) if path.is_dir() else [path]), None)):
            raise
        problem = f"{file} cannot be read without its videos" if path.is_dir() else str(error)
        raise DatasetError(
            f"{problem}; to read it as a run does, put it into FOLDER/labels and pass --dataset folder --root FOLDER"
        ) from None
    seen: dict[int, str] = {}
    for video, row in labels.items():
        require_one_abnormal_value(seen, video, row)
        unlabelled = np.flatnonzero(np.isnan(row))
        if unlabelled.size:
            raise DatasetError(f"{path}: frame {unlabelled[0]} of {video} has no label; write -1 if it is unknown")
    return AuditGroundTruth(path.name, {video: map_255_to_1(row) for video, row in labels.items()})


def _needs_videos(path: Path) -> bool:
    """Return whether a file has valid ranges, which a run converts with each video's timestamps or length."""
    with suppress(DatasetError):  # the first error stands
        if path.name.lower() == INTERVALS_FILE:
            return any(entry.needs_video for entry in read_entries(path).values())
        if path.suffix.lower() in (*TABLE_SUFFIXES, *WORKBOOK_SUFFIXES):
            sheet = open_range_table(path)
            return bool(sheet and RangeTable(sheet).rows())
    return False


def _labels_in_file(path: Path, scores: np.ndarray | ByVideo, listed: Sequence[ListedVideo]) -> ByVideo:
    """Read frame labels from one file and assign them to videos, splitting a concatenated row by frame counts."""
    values = read_values(path, LABEL)
    scored = list(scores) if isinstance(scores, dict) else []
    only = (scored[0] or path.stem) if len(scored) == 1 else None
    if isinstance(values, ListedAnomalies) and "" not in values:
        _warn_of_unlisted_videos(path, values, scored)
    if isinstance(values, dict):
        return {video or only or path.stem: row for video, row in values.items()}
    if only is not None and not listed:
        return {only: values}
    return split_row(values, _frames_in_row(path, len(values), scores, listed))


def _warn_of_unlisted_videos(path: Path, labels: ByVideo, scored: Sequence[str]) -> None:
    """Warn of the videos that a list of anomalies leaves out. Scores may be per clip, so they give no frame count."""
    match = name_matcher(scored, list(labels))
    if unlisted := [video for video in scored if video and match(video) not in labels]:
        LOGGER.warning(
            "%s has no row for %s; a run counts such a video as normal, but to evaluate it here, add a row with only "
            "its name and its number of frames",
            path,
            join_first(unlisted),
        )


def _frames_in_row(
    path: Path, total: int, scores: np.ndarray | ByVideo, listed: Sequence[ListedVideo]
) -> dict[str, int]:
    """Return the frame counts of the videos in a row of `total` labels, in order. Raises ConfigError if unknown."""
    names = scores if isinstance(scores, dict) else _names_before_counts(listed, total)
    listed = with_known_names(listed, names)
    frames = {video.name: video.frames for video in listed if video.frames is not None}
    if isinstance(scores, dict) and not frames:
        frames = _frames_from_scores(scores, [video.name for video in listed], total)

    lacking = [video.name for video in listed if video.name not in frames]
    if lacking:
        raise ConfigError(
            f"--list has no frame count for {lacking[0]!r}; write a name and frame count on each line, or "
            f"{_export_list(path)}"
        )
    if not frames:
        raise ConfigError(
            f"{path} holds the values of all videos in one row; "
            f"pass --list with the videos in order, with a name and frame count "
            f"on each line, or {_export_list(path)}"
        )
    return frames


def _frames_from_scores(scores: ByVideo, videos: list[str], total: int) -> dict[str, int]:
    """Derive frame counts from the number of scores. Labels are always per frame, but scores may be per clip."""
    matched = match_video_names(scores, videos)
    counts = {video: len(matched[video]) for video in videos if video in matched}
    frames_per_score = CLIP_FRAMES if total == CLIP_FRAMES * sum(counts.values()) else 1
    return {video: frames_per_score * count for video, count in counts.items()}


def _names_before_counts(listed: Sequence[ListedVideo], frames: int) -> list[str]:
    """Return the names in lines such as `cam 1 64`, if no file has names and the last numbers add up to `frames`."""
    parts = [entry.line.rpartition(" ") for entry in listed if entry.frames is None]
    if not all(count.isdecimal() for *_, count in parts) or sum(int(count) for *_, count in parts) != frames:
        return []
    return [name for name, *_ in parts]


def _export_list(truth: Path) -> str:
    return f"pass --list {truth.with_suffix('.csv')} if an export wrote it"
