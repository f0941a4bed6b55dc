"""The frame labels of a `folder` dataset: which file in `labels/` belongs to which video."""

from collections.abc import Mapping
from functools import cached_property
from pathlib import Path

from features.datasets._folder.files import ids_by_name, with_spellings
from features.datasets._folder.split import FolderSplit
from features.datasets.annotations._label_archives import read_label_archives
from features.datasets.annotations.folder_labels import INTERVALS_FILE, find_label_files, open_labels, read_intervals
from features.datasets.annotations.labels import FrameLabels
from features.errors import DatasetError
from features.utils.formatting import format_count


class FolderFrameLabels:
    """The frame labels of a split's videos. Opening them fills `unreadable`: video ID -> what is wrong."""

    def __init__(self, split: FolderSplit, unreadable: dict[str, str]) -> None:
        self.split, self.files, self.unreadable = split, split.files, unreadable
        self._opened: dict[str, FrameLabels | None] = {}

    @cached_property
    def sources(self) -> Mapping[str, Path | FrameLabels] | None:
        """Video ID -> its label file or interval labels; None if labels are absent or disabled.

        Raises DatasetError for labels of unknown videos, or for a video with two label files.
        """
        folder = self.files.labels_folder
        if folder is None:
            return None
        ids = ids_by_name({video.id: video.path for video in self.split.videos})
        files, intervals = find_label_files(folder, ids), read_intervals(folder / INTERVALS_FILE, self.files.notes)
        for name in files.keys() & intervals.keys():
            raise DatasetError(f"{files[name]} and {INTERVALS_FILE} both have labels of {name}; remove one")
        archived = read_label_archives(folder, ids_by_name(self.files.paths) | ids, self.files.notes)
        for name in sorted(archived.keys() & {ids.get(name, name) for name in (*files, *intervals)}):
            del archived[name]
            self.files.notes.append(f"the labels of {name} in an npz file are ignored, because it has others")
        ids = with_spellings(ids, [*files, *intervals])
        left_out = {name: video for name, video in ids_by_name(self.files.paths).items() if name not in ids}
        all_labels: dict[str, Path | FrameLabels] = {**files, **intervals, **archived}
        listed = {name: labels for name, labels in all_labels.items() if name not in left_out}
        unmatched = [name for name in listed if name not in ids]
        for name in [
            name for name in unmatched if not self._is_valid_label_source(listed[name])
        ]:  # such as classes.txt
            self.files.notes.append(f"{listed.pop(name)} contains no labels and is ignored")
            unmatched.remove(name)
        if unmatched:
            raise DatasetError(
                f"{folder} has labels for {format_count(len(unmatched), 'unknown video')}, e.g. {unmatched[0]}; "
                f"put labels in labels/ID.npy, with the ID that `features ls` shows"
            )
        by_video = {ids[name]: labels for name, labels in listed.items()}
        if len(by_video) < len(listed):
            duplicate = next(name for name in listed if ids[name] != name and ids[name] in listed)
            raise DatasetError(
                f"{folder} has labels of {duplicate} and of {ids[duplicate]}, which are the same video; remove one"
            )
        unlisted = {left_out[name]: labels for name, labels in all_labels.items() if name in left_out}
        inherited = {
            video: unlisted[name] for video, names in self.split.aliases.items() for name in names if name in unlisted
        }
        return by_video | {video: labels for video, labels in inherited.items() if video not in by_video}

    def _is_valid_label_source(self, labels: Path | FrameLabels) -> bool:
        try:
            return not isinstance(labels, Path) or bool(open_labels(labels, self.files.work / "mask_labels"))
        except DatasetError:
            return False

    def open(self, video_id: str) -> FrameLabels | None:
        """Return a video's labels from `labels/`. An unreadable file gives None."""
        source = (self.sources or {}).get(video_id)
        if not isinstance(source, Path):
            return source
        if video_id not in self._opened:
            try:
                self._opened[video_id] = open_labels(source, self.files.work / "mask_labels")
            except DatasetError as error:
                self._opened[video_id] = None
                self.unreadable[video_id] = str(error)
        return self._opened[video_id]
