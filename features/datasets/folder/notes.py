"""The notes of a `folder` dataset: what it skips or may misread, and what its labels mean for a run."""

import os
import re
from collections.abc import Iterable, Sequence
from pathlib import Path

from features.datasets.annotations.folder_annotations import label_summary, one_class_note
from features.datasets.annotations.folder_labels import INTERVALS_FILE, LabelFile
from features.datasets.annotations.label_cells import unused_column_notes
from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.base import Video
from features.datasets.discovery.videos import LABELS_FOLDER
from features.datasets.folder.files import is_range_table, list_entries, list_tables
from features.datasets.folder.frame_labels import FolderFrameLabels
from features.utils.text.layout import MAX_LISTED, join_first

# Names that users commonly give to label files. These are not read, so a note points to `labels/`.
MISPLACED_LABELS = r"label|labels?\.(csv|txt|tsv|xlsx|ods|npy|npz|json)"
# Limits of the search for a misplaced table. A root may have a long log beside each video.
_MAX_OPENED, _MAX_OPENED_BYTES = 10, 10**6
# Other folders may hold features or detections, which are named after the videos too.
_LABEL_FOLDER = re.compile(r"mask|label|anno|truth|(?<![a-z])gts?(?![a-z])", re.IGNORECASE)
_LABELS_OF_VIDEO = r"(.+?)(?:[_. -](?:gt|labels?|masks?|annotations?))?\.(?:npy|npz|txt|csv|mat)"


def layout_notes(labels: FolderFrameLabels) -> list[str]:
    """Return notes on the split, and on the videos, files and columns that are not read."""
    files = labels.files
    beside = join_first(_labels_beside_videos(labels), MAX_LISTED) if files.options.labels != "none" else ""
    advice = f"frame labels belong in {LABELS_FOLDER}/ID.npy, .csv or .txt"
    if beside and labels.table:
        advice = f"anomalies belong in {labels.table_name}"
    return [
        *files.notes,
        *([f"files beside the videos are ignored: {beside}; {advice}"] if beside else []),
        *table_notes(labels),
    ]


def table_notes(labels: FolderFrameLabels) -> list[str]:
    """Return how labels in seconds were read, and which labels are in the root instead of `labels/`."""
    files = labels.files
    if files.options.labels != "auto":
        return labels.notes
    unread = [path for path in list_entries(files.folder) if re.fullmatch(MISPLACED_LABELS, path.name.lower())]
    if not labels.sources:
        known = [*unread, files.split_table and files.split_table.path]
        unread += filter(_has_ranges, [path for path in list_tables(files.folder) if path not in known][:_MAX_OPENED])
    return [*labels.notes, *(f"{path.name} is ignored; labels belong in the folder {LABELS_FOLDER}" for path in unread)]


def _has_ranges(path: Path) -> bool:
    return path.stat().st_size <= _MAX_OPENED_BYTES and is_range_table(path)


def _labels_beside_videos(labels: FolderFrameLabels) -> list[str]:
    """Return the files that look like the labels of a video in the same folder, which has no others.

    If no video has frame labels, neighbouring folders are searched too.
    """
    stems: dict[Path, set[str]] = {}
    for video in labels.split.videos:
        if video.id not in (labels.sources or {}):
            stems.setdefault(video.path.parent, set()).update((video.path.stem, video.path.name))
    files = [file for folder, names in stems.items() for file in _named_after(names, folder)]
    if labels.sources or labels.table:
        return files
    root = labels.files.folder
    all_names = set().union(*stems.values())
    for folder in _label_folders(root, set(stems)):
        prefix = folder.relative_to(root).as_posix()
        files += [f"{prefix}/{file}" for file in _named_after(all_names, folder)]
    return files


def _label_folders(root: Path, video_folders: set[Path]) -> list[Path]:
    """List the likely folders of labels on the way from the root to the videos, such as `test/mask` or `gt/test`."""
    parents = {each for folder in video_folders for each in (folder, *folder.parents) if each.is_relative_to(root)}
    likely = {parent / name for parent in parents for name in _list_names(parent) if _LABEL_FOLDER.search(name)}
    likely -= {*parents, root / LABELS_FOLDER}
    likely -= {root / each.name for each in likely if re.fullmatch(MISPLACED_LABELS, each.name.lower())}  # own note
    mirrored = {parent.name for parent in parents}
    inner = {folder / name for folder in likely for name in _list_names(folder) if name in mirrored}
    return sorted(likely | inner)


def _named_after(videos: set[str], folder: Path) -> list[str]:
    """List a folder's files that are named like the labels of one of these videos."""
    matches = map(re.compile(_LABELS_OF_VIDEO, re.IGNORECASE).fullmatch, _list_names(folder))
    return sorted(match[0] for match in matches if match and videos & {match[1], match[0].rpartition(".")[0]})


def _list_names(folder: Path) -> list[str]:
    """List a folder without creating paths, since every run does so. A file or an unreadable folder gives no hint."""
    try:
        return os.listdir(folder)  # noqa: PTH208
    except OSError:
        return []


def frame_label_notes(
    videos: Sequence[Video], labels: FolderFrameLabels, opened: Iterable[FrameLabels | None]
) -> list[str]:
    """Return notes on the files and columns of the `opened` labels that are not read."""
    notes = unused_column_notes({each.path: each.unused for each in opened if isinstance(each, LabelFile)})
    training = {video.id for video in videos if video.split == "train"} if labels.unreadable else set()
    by_cause: dict[str, list[str]] = {}  # one invalid rate file affects many videos
    for name, reason in labels.unreadable.items():
        cause = f"{'has no frame labels' if name in training else 'is not evaluated'}: {reason}"
        by_cause.setdefault(cause, []).append(name)
    for cause, (first, *others) in by_cause.items():
        notes.append(f"{first}, like {len(others):,} more, {cause}" if others else f"{first} {cause}")
    return notes


def video_label_notes(videos: Sequence[Video], labels: FolderFrameLabels, trains_on_test: bool) -> list[str]:
    """Summarise the video-level labels and their effect on training and evaluation."""
    by_video = labels.split.video_labels
    if not labels.sources and not by_video:
        return []
    below_root = {video: label for video, label in by_video.items() if video in labels.files.paths}
    notes = label_summary(below_root)
    if trains_on_test:
        notes.append(
            "models that need training videos are trained on the labelled videos that they score, so their "
            "results say nothing about new videos; to hold videos out, use train/ and test/"
        )
    notes += one_class_note([video for video in videos if video.split == "train" or trains_on_test])
    return notes + _unframed_notes(videos, labels)


def _unframed_notes(videos: Sequence[Video], labels: FolderFrameLabels) -> list[str]:
    """Say how the test videos without frame labels are evaluated."""
    framed = labels.sources or {}
    test = [video for video in videos if video.split == "test" and video.id not in framed]
    notes = []
    if coarse := [video.id for video in test if video.annotation and video.annotation.abnormal]:
        listed = join_first(coarse, MAX_LISTED)
        scored = labels.files.options.scored
        notes.append(f"abnormal {scored} videos without frame labels count only in the video-level AUC: {listed}")
    if any(isinstance(source, IntervalLabels) for source in framed.values()):
        known = {*labels.split.video_labels, *labels.unreadable}
        if absent := [video.id for video in test if video.id not in known]:
            advice = f'list normal ones in {INTERVALS_FILE} with "abnormal": []'
            notes.append(f"videos without labels are not evaluated: {join_first(absent, MAX_LISTED)}; {advice}")
    return notes
