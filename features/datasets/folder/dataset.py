"""The `folder` dataset: any folder of videos, with an optional split and labels.

Frame labels are in `labels/` under the root and are matched to videos by ID. For the video `test/a b`, use one of

    labels/test/a b.npy          (frames,) of 1, 0, -1; or masks (frames, height, width), read frame by frame
    labels/test/a b.txt, .csv    one label per line, or a table with the columns `frame` and `label`

or, for many videos at once, `labels/intervals.json`, which states its own frame numbering:

    {"first_frame": 1, "last_included": true, "videos": {"test/a b": {"frames": 180, "abnormal": [[51, 180]]}}}

With `"unit": "seconds"` the intervals are in seconds. Without any of these, one table of time ranges labels all videos:

    labels/anomalies.csv         `Video,Start,End`, with rows such as `a b.mp4,0:08,0:09`

Video-level labels come from folder names (`normal/`, `abnormal/`, categories) or from a column of the split file.

`folder` finds the files, the split and the frame labels. This module combines the labels for training and evaluation.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.annotations.folder_annotations import (
    annotation_from,
    implicitly_normal,
)
from features.datasets.annotations.folder_labels import INTERVALS_FILE
from features.datasets.annotations.labels import FrameLabels, IntervalLabels
from features.datasets.annotations.range_table import COLUMNS
from features.datasets.annotations.video_labels import VideoLabel
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Video
from features.datasets.config_facts import ConfigFacts
from features.datasets.discovery.second_forms import normal_copy_warnings, second_form_warnings
from features.datasets.discovery.start_time import read_start_time
from features.datasets.discovery.videos import LABELS_FOLDER
from features.datasets.folder.files import FolderFiles
from features.datasets.folder.frame_labels import FolderFrameLabels
from features.datasets.folder.notes import frame_label_notes, layout_notes, video_label_notes
from features.datasets.folder.options import FolderOptions
from features.datasets.folder.split import NO_SPLIT, FolderSplit
from features.datasets.timeline import Timelines
from features.errors import DatasetError
from features.store.digest import digest
from features.utils.text.formatting import format_count
from features.utils.text.layout import MAX_LISTED, join_first
from features.video.index import VideoIndex


class Folder(Dataset):
    """All videos under `root`, which may also be a single video file or folder of images.

    A video is a file, or a folder of images that contains no other videos. Its ID is its path relative to the root,
    without the suffix and normalised to Unicode NFC: `train/été/clip 1`. The suffix is kept if two files would
    otherwise share an ID.

    The split comes from the split file, or else from the top-level folder: `train` or `test` (also `training` and
    `testing`, case-insensitive). With neither, all videos are test videos. Validation videos are used for testing if
    there are no test videos or with `scored: validation`, and are skipped otherwise.

    IDs of videos from the option `normal` start with `normal/`. See `FolderOptions` for all options.

    `unreadable` maps video IDs to the reason why their labels cannot be read. It is filled as labels are opened.
    """

    name = "folder"
    own = True
    offers = FolderOptions
    options: FolderOptions

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        self.unreadable: dict[str, str] = {}
        self._timelines = Timelines(work)

    def _use_config_facts(self, facts: ConfigFacts) -> None:
        super()._use_config_facts(facts)
        self._timelines.stores = facts.stores

    def _configure_like(self, other: Dataset) -> None:
        if isinstance(other, Folder):  # both read the same videos, and a job gives its indexes to only one
            self._timelines = other._timelines
        super()._configure_like(other)

    def _allow_estimated_times(self) -> None:
        self._timelines.estimates = True

    def _use_planned_indexes(self, index_of: Callable[[Path], VideoIndex | None]) -> None:
        self._timelines.planned = index_of

    def _has_timed_labels(self) -> bool:
        self.videos()  # listing converts the labels
        return self._timelines.used

    @property
    def folder(self) -> Path:
        """The root, which is a folder or a video file. Raises ConfigError if it is not set."""
        return self.root if self.root is not None and self.root.is_file() else super().folder

    @cached_property
    def _listing(self) -> FolderSplit:
        return FolderSplit(FolderFiles(self.folder, self.work, self.options), self._lists_test_videos)

    @cached_property
    def frame_labels(self) -> FolderFrameLabels:
        """The label files and tables under the root, matched to the listed videos."""
        return FolderFrameLabels(self._listing, self.unreadable, self._timelines)

    @cached_property
    def _video_labels(self) -> dict[str, VideoLabel]:
        """The video-level labels from folders, the split file and a table of ranges."""
        table = self.frame_labels.table
        return self._listing.video_labels | (table.videos if table else {})

    def videos(self) -> Sequence[Video]:
        """List training videos, then test videos, each in natural order (`clip 9` before `clip 10`).

        Raises DatasetError if there are no videos, the split file does not match them, or labels conflict.
        """
        return self._annotated

    @cached_property
    def _annotated(self) -> list[Video]:
        """The videos, with the annotations that training and evaluation use."""
        videos = self._listing.videos
        labelled = self._video_labels.keys() | (self.frame_labels.sources or {}).keys()
        if not labelled and not self._timelines.lost:
            return videos
        for video in videos:
            if video.split == "train":  # what is left of it is not known to be normal or abnormal
                video._read_error = self._timelines.lost.get(video.path, "")
            if video.id in self._listing.video_labels or (video.split == "train" and video.id in labelled):
                annotation = self.annotation(video)  # always called, since it rejects conflicting labels
                video.annotation = annotation if video.split == "train" or self._annotates_test else None
        if unlabelled := implicitly_normal(
            [video for video in videos if video.split == "train"], labelled | self._listing.doubtful
        ):
            self._assume_normal(unlabelled)
        self._note_abnormal_copies()
        return videos

    def _note_abnormal_copies(self) -> None:
        """Warn of second forms of abnormal videos among those that `normal`, a folder or the split file call normal."""
        videos = {video.id: video for video in self._listing.videos}
        normal = {name: videos[name].path for name, label in self._listing.video_labels.items() if not label.abnormal}
        if not normal:
            return

        @cache
        def is_abnormal(name: str) -> bool:
            if label := self._video_labels.get(name):
                return label.abnormal
            frames = self.labels(name)
            return frames is not None and bool((frames == 1).any())

        others = {name: video.path for name, video in videos.items() if name not in normal}
        self._listing.files.notes += normal_copy_warnings(normal, others, is_abnormal)

    def _assume_normal(self, unlabelled: Sequence[Video]) -> None:
        """Annotate these training videos as normal, and note that."""
        for video in unlabelled:
            video.annotation = Annotation(NORMAL)

        ids = [video.id for video in unlabelled]
        abnormal = [video.id for video in self._listing.videos if video.annotation and video.annotation.abnormal]
        self._listing.files.notes.append(
            f"only anomalies are labelled, so {format_count(len(ids), 'unlabelled training video')} "
            f"will count as normal: {join_first(ids, MAX_LISTED)}"
        )
        self._listing.files.notes += second_form_warnings(ids, abnormal, self._listing.paths)

    @cached_property
    def _annotates_test(self) -> bool:
        """Whether the test videos' video-level labels add anything to their frame labels.

        Annotations are part of the evaluation's key, so they are left out if they do not.
        """
        labels = (
            (video.id, self._listing.video_labels.get(video.id))
            for video in self._listing.videos
            if video.split == "test"
        )
        return self._listing.unsplit or any(
            label.category not in (NORMAL, ABNORMAL) or video not in (self.frame_labels.sources or {})
            for video, label in labels
            if label
        )

    def annotation(self, video: Video) -> Annotation | None:
        """Combine all labels of a video into its annotation. Raises DatasetError if they conflict."""
        return video.annotation or annotation_from(video.id, self._video_labels.get(video.id), self.labels(video.id))

    def skipped_paths(self) -> list[Path]:
        """List the folders and videos directly under the root that the split leaves out entirely, such as `val/`."""
        paths = self._listing.files.paths
        listed = [
            name for video in self._listing.videos for name in (video.id, *self._listing.aliases.get(video.id, ()))
        ]
        used = {name.partition("/")[0] for name in listed if name in paths}
        skipped = (path for name, path in paths.items() if name.partition("/")[0] not in used)
        return sorted({self.folder / path.relative_to(self.folder).parts[0] for path in skipped})

    def _unscored_paths(self) -> Mapping[str, Path]:
        self.videos()
        return {name: self._listing.paths[name] for name in self._listing.unscored}

    def trains_on_test(self) -> bool:
        """Return whether the videos have video-level labels but no split."""
        return bool(self._listing.video_labels) and self._listing.unsplit

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """Return a video's labels from `labels/`. An unreadable file gives None and is reported in `notes`."""
        return self.frame_labels.open(video_id)

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """Return the frame labels, int8 (frames,). A video that is labelled normal has only normal frames."""
        return np.zeros(frames, np.int8) if video_id in self._all_normal else super().labels_for(video_id, frames)

    @cached_property
    def _all_normal(self) -> set[str]:
        """The videos whose frame labels follow from the video-level label `normal`.

        Test videos are included only if other test videos have frame labels. Otherwise the metrics would see only one
        class. A table of ranges has no such condition, unless it omits the abnormal test videos.
        """
        framed = self.frame_labels.sources or {}
        normal = {video for video, label in self._video_labels.items() if not label.abnormal} - framed.keys()
        test = {video.id for video in self._listing.videos if video.split == "test"} if normal else set()
        if self.frame_labels.table and test <= normal:
            return normal
        return normal - test if test.isdisjoint(framed) else normal

    def labels_need_videos(self) -> bool:
        """Return whether the test labels depend on the videos' times, lengths or folders, besides `labels/`."""
        test = {video.id for video in self.videos() if video.split == "test"}
        has_labels = self.frame_labels.sources or self.frame_labels.table
        return bool(has_labels and (self._timelines.used or test & self._all_normal))

    def check_frames(self, frames: Mapping[str, int], fits: Callable[[str, int], bool] = lambda *_: False) -> None:
        """Check that each video has one label per frame. Raises DatasetError otherwise."""
        sources = self.frame_labels.sources or {}
        stated = {video: count for video, count in frames.items() if isinstance(sources.get(video), IntervalLabels)}
        try:
            super().check_frames(stated, fits)
        except DatasetError as error:
            raise DatasetError(f'{error}. Without "frames", {INTERVALS_FILE} uses the length of the video') from None
        super().check_frames(frames, fits)

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """Return the SHA-256 of these videos' IDs, labels and mask files, and of which are labelled normal."""
        framed = super().labels_digest(video_ids)
        normal = [video for video in video_ids if video in self._all_normal]
        return digest("normal videos", [framed, normal]) if normal else framed

    def began(self, video: Video) -> str:
        """Return the start time of a video, from its path or its file header."""
        return read_start_time(video.path)

    def labelling(self) -> str:
        """Return instructions for adding labels to unlabelled test videos."""
        if self.options.labels == "none":
            return super().labelling()
        test = [video for video in self.videos() if video.split == "test"]
        abnormal = [video for video in test if video.annotation and video.annotation.abnormal]
        first = next((video.id for video in abnormal or test), "ID")
        if self.frame_labels.table or self.frame_labels.sources:
            return f"{self._frame_label_advice(first)}, and likewise for the other {self.options.scored} videos"

        folder = self.folder if self.folder.is_dir() else Path("FOLDER")
        move = "" if self.folder.is_dir() else "move the video into its own FOLDER, pass that folder instead, and "
        return (
            f"{move}put one table with {COLUMNS} into {folder / LABELS_FOLDER}; or a file for each "
            f"{'abnormal ' if abnormal else ''}{self.options.scored} video, such as "
            f"{first}.csv with one line per frame: 1 for abnormal, 0 for normal"
        )

    def _frame_label_advice(self, video_id: str) -> str:
        return self.frame_labels.advice(video_id)

    def _video_label_advice(self) -> str:
        if self.frame_labels.table:
            return f"add training videos with an anomaly, and give each a row in {self.frame_labels.table_name}"
        if (sheet := self._listing.files.split_table) and self._listing.table_labels:
            return f"list normal and abnormal training videos, each with its label, in {sheet.path.name}"
        return ""

    def notes(self) -> list[str]:
        """Return notes on which videos were skipped and why, and on how many have labels."""
        videos = self.videos()
        frame_notes = self._frame_label_notes()
        notes = [
            *layout_notes(self.frame_labels),
            *video_label_notes(videos, self.frame_labels, self.trains_on_test()),
        ]
        if self.frame_labels.sources is not None and not self.frame_labels.table:
            labelled = len(self.frame_labels.sources.keys() - self.unreadable.keys())
            notes.append(f"labels for {labelled} of {format_count(len(videos), 'video')} in {LABELS_FOLDER}/")
        return [*notes, *frame_notes]

    def input_warnings(self) -> list[str]:
        """Return the notes on input that is skipped or may be misread, which a run prints before it starts."""
        self.videos()
        frame_notes = self._frame_label_notes()
        if (more := len(frame_notes) - MAX_LISTED) > 1:
            frame_notes[MAX_LISTED:] = [f"{more:,} more notes on frame labels are in the summary of a run"]
        return [*(note for note in layout_notes(self.frame_labels) if not note.startswith(NO_SPLIT)), *frame_notes]

    def _frame_label_notes(self) -> list[str]:
        """Open all frame labels, and return notes on the files and columns that are not read."""
        opened = [self.published_labels(video) for video in self.frame_labels.sources or ()]
        return frame_label_notes(self.videos(), self.frame_labels, opened)
