"""The split of a `folder` dataset, and the video-level labels that its folders and its split file give."""

import os
from collections.abc import Mapping
from functools import cached_property
from pathlib import Path

from features.datasets.annotations.video_labels import (
    SPLIT_FOLDERS,
    VideoLabel,
    labels_from_folders,
    labels_from_table,
    merge_labels,
)
from features.datasets.base import NORMAL, Split, Video
from features.datasets.discovery.duplicates import choose_names, duplicate_notes
from features.datasets.folder.duplicates import Duplicates
from features.datasets.folder.files import FolderFiles
from features.datasets.folder.video_names import VideoNames
from features.datasets.notes import HAS_TEST_SPLIT
from features.datasets.splits import (
    PARTS,
    VALIDATION,
    NoValidationVideos,
    parts_from_folders,
    parts_from_table,
    splits_of,
)
from features.errors import DatasetError
from features.utils.readers.tables import Sheet
from features.utils.text.formatting import format_count
from features.utils.text.layout import MAX_LISTED, join_first
from features.video.image_folders.frame_names import natural_sorted

SPLITS: tuple[Split, ...] = ("train", "test")
NO_SPLIT = "no split is given"


class FolderSplit:
    """The split of a folder's files. Without `lists_test_videos`, it has the training videos alone.

    Listing `videos` sets these:

    unsplit   whether nothing defines a split, so that all videos are test videos
    aliases   ID of a video that has several -> those that it is not listed under
    doubtful  the videos whose label in the split file is an error or a doubt
    unscored  the test or validation videos that are skipped
    """

    def __init__(self, files: FolderFiles, lists_test_videos: bool) -> None:
        self.files, self.options, self._lists_test_videos = files, files.options, lists_test_videos
        self.unsplit = False
        self.aliases: dict[str, list[str]] = {}
        self.doubtful: set[str] = set()
        self.unscored: list[str] = []
        self._scores_validation = False
        self.table_labels: dict[str, VideoLabel] = {}

    @cached_property
    def videos(self) -> list[Video]:
        """All videos, by split and in natural order; those from the `normal` option are training videos."""
        splits, normal = self._splits(self.files.paths), self.files.normal_paths
        if duplicate := next((name for name in normal if name in splits), ""):
            raise DatasetError(f"{self.files.folder} also has a video {duplicate}; rename its folder {NORMAL}")
        if normal:
            self._drop_normal_from_test(splits)
        splits |= dict.fromkeys(normal, "train")
        order = natural_sorted(splits)
        return [Video(name, self.paths[name], split) for split in SPLITS for name in order if splits[name] == split]

    @cached_property
    def paths(self) -> dict[str, Path]:
        """ID -> path of all videos, including those that are skipped."""
        return self.files.paths | self.files.normal_paths

    @cached_property
    def names(self) -> VideoNames:
        """The names of all videos, including those that are skipped."""
        _ = self.videos  # sets the aliases
        return VideoNames(self.files.folder, self.paths, self.aliases)

    @cached_property
    def video_labels(self) -> dict[str, VideoLabel]:
        """Video ID -> its video-level label. Raises DatasetError if two sources contradict each other."""
        videos = self.videos
        if self.options.labels == "none":
            return {}
        labels = dict(self._labels_by_name)
        for video, aliases in self.aliases.items():
            for label in filter(None, map(self._labels_by_name.get, aliases)):
                if video not in labels or not label.inferred:
                    labels[video] = merge_labels(video, labels.get(video), label)
        if self.options.normal is not None:
            normal = VideoLabel(NORMAL, "the option normal")
            labels |= {video.id: normal for video in videos if self.files.paths.get(video.id) != video.path}
        return {video.id: labels[video.id] for video in videos if video.id in labels} if labels else {}

    @cached_property
    def _labels_by_name(self) -> dict[str, VideoLabel]:
        """The video-level labels from folders and the split file, for all names of videos. Needs the splits."""
        if self.options.labels == "none":
            return {}
        labels = labels_from_folders(self.files.paths, PARTS if self._scores_validation else SPLIT_FOLDERS)
        for video, label in self.table_labels.items():
            labels[video] = merge_labels(video, labels.get(video), label)
        return labels

    @cached_property
    def _duplicates(self) -> Duplicates:
        return Duplicates(self.files)

    def _splits(self, paths: Mapping[str, Path]) -> dict[str, Split]:
        """Return video ID -> split for the videos that have one, and note what happens to the others."""
        parts = self._duplicates.with_labelled_forms(self._stated_parts(paths))
        has_split = bool(self.files.split_table or parts)
        splits = splits_of(self._used_parts(parts if has_split else dict.fromkeys(paths, "test")))

        validation = [name for name, part in parts.items() if part == VALIDATION]
        self._scores_validation = any(name in splits for name in validation)
        self.unscored = [name for name in parts if name not in splits and name in paths]
        dropped = self._drop_duplicates(splits)

        if has_split:
            self._note_validation([name for name in validation if name not in dropped])
            self._note_unlisted([name for name in paths if name not in parts and name not in dropped])
        else:
            self.unsplit = self.options.normal is None
            self._note_unsplit(len(splits))
        return splits

    def _stated_parts(self, paths: Mapping[str, Path]) -> dict[str, str]:
        """Return video ID -> its part of the dataset, from the split file or else from the folders."""
        sheet = self.files.split_table
        if not sheet:
            return parts_from_folders(paths, self.options.scored)
        if not sheet.rows:
            raise DatasetError(f"{sheet.path} lists no videos; add a line such as ID,train for each, or remove it")
        return self._parts_from_file(sheet, paths)

    def _note_validation(self, videos: list[str]) -> None:
        """Note whether the validation videos are tested or skipped, unless the user chose to score them."""
        if not videos or self.options.scored == VALIDATION:
            return

        count = format_count(len(videos), "validation video")
        if self._scores_validation:
            self.files.notes.append(f"there is no test split: using {count} for testing")
        else:
            reason = HAS_TEST_SPLIT if self._lists_test_videos else "holdout is set"
            self.files.notes.append(f"skipped {count}, since {reason}, e.g. {min(videos)}")

    def _note_unlisted(self, videos: list[str]) -> None:
        """Note the videos that are skipped because they belong to no split."""
        if videos:
            sheet = self.files.split_table
            reason = f"not listed in {sheet.path.name}" if sheet else "outside train/ and test/"
            self.files.notes.append(f"skipped {format_count(len(videos), 'video')} {reason}, e.g. {min(videos)}")

    def _note_unsplit(self, count: int) -> None:
        """Note that all videos are tested, if there are several and nothing defines a split."""
        if self.unsplit and count > 1:
            self.files.notes.append(f"{NO_SPLIT}: using {format_count(count, 'video')} for testing")

    def _used_parts(self, parts: Mapping[str, str]) -> dict[str, str]:
        """Leave out the test videos, under all their names, unless they are scored.

        Raises DatasetError if validation videos are to be scored, and none is left.
        """
        if self.options.scored != VALIDATION:
            return {name: part for name, part in parts.items() if self._lists_test_videos or part == "train"}
        linked = {name for names in self._duplicates.groups if "test" in map(parts.get, names) for name in names}
        kept = {
            name: part for name, part in parts.items() if part == "train" or (part != "test" and name not in linked)
        }
        if VALIDATION not in kept.values():
            raise NoValidationVideos(
                f"dataset 'folder': {self.files.folder} has no validation videos that are not test videos; put some "
                "into val/, list them as val in split.csv, or hold out training videos with holdout: 0.2"
            )
        return kept

    def _drop_duplicates(self, splits: dict[str, Split]) -> set[str]:
        """Leave each video once in a split, preferably under a name that has a label. Returns the other names."""
        labels = self._labels_by_name if self._duplicates.groups else {}
        ranks = {name: 1 if label.inferred else 2 for name, label in labels.items()}
        ranks |= {name: 3 + ranks.get(name, 0) for name in self._duplicates.labelled}
        self.aliases = choose_names(self._duplicates.groups, splits.get, lambda name: ranks.get(name, 0))
        self._duplicates.reject_split_forms(self.aliases)
        self.files.notes += self._duplicates.notes(self.aliases)
        dropped = {name for names in self.aliases.values() for name in names}
        for name in dropped:
            splits.pop(name, None)
        return dropped

    def _drop_normal_from_test(self, splits: dict[str, Split]) -> None:
        """Skip the test videos that are also in the option `normal`, as through links, and warn of any that stay."""
        by_target = {os.path.realpath(path): name for name, path in self.files.normal_paths.items()}
        tested = [name for name, split in splits.items() if split == "test"]
        shared = {name: twin for name in tested if (twin := by_target.get(os.path.realpath(self.paths[name])))}
        skipped = {name for name in shared if not self._is_tested_on_purpose(name)}
        if len(skipped) == len(tested):  # nothing else could be meant to be scored
            skipped.clear()

        for name in skipped:
            del splits[name]
        self.files.notes += duplicate_notes(((shared[name], [name]) for name in skipped), "the option normal")
        if leaks := [f"{twin} and {name}" for name, twin in shared.items() if name not in skipped]:
            self.files.notes.append(
                f"one video is both trained on as normal and tested: {join_first(leaks, MAX_LISTED)}; "
                f"remove it from {self.options.normal}"
            )

    def _is_tested_on_purpose(self, video: str) -> bool:
        """Return whether a test video is in a split file, has frame labels, or is labelled abnormal."""
        names = (video, *self.aliases.get(video, ()))
        is_abnormal = any(label.abnormal for label in filter(None, map(self._labels_by_name.get, names)))
        return bool(self.files.split_table) or is_abnormal or any(map(self._duplicates.has_frame_labels, names))

    def _parts_from_file(self, sheet: Sheet, paths: Mapping[str, Path]) -> dict[str, str]:
        """Read which part of the dataset each video is in, and keep any video-level labels that the table has."""
        listed = parts_from_table(sheet)
        names = VideoNames(self.files.folder, paths, {group[0]: group[1:] for group in self._duplicates.groups})
        unknown = [name for name in listed if not names.find(name)]
        if unknown:
            raise DatasetError(
                f"{sheet.path} lists {len(listed)} videos, of which {len(unknown)} are not under {self.files.folder}: "
                f"{', '.join(unknown[:3])}; correct the ids or the root"
            )
        by_name = {name: names.identify(name, str(sheet.path)) for name in listed}
        parts = parts_from_table(sheet, lambda name: by_name[name])

        if self.options.labels != "none":
            doubtful: set[str] = set()
            labels = labels_from_table(sheet, self.files.notes, doubtful)
            self.doubtful = {by_name[name] for name in doubtful}
            for name, label in labels.items():
                video = by_name[name]
                self.table_labels[video] = merge_labels(video, self.table_labels.get(video), label)
        return parts
