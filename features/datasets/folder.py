"""The `folder` dataset: any folder of videos, with an optional split and labels.

Frame labels are in `labels/` under the root and are matched to videos by ID. For the video `test/a b`, use one of

    labels/test/a b.npy          (frames,) of 1, 0, -1; or masks (frames, height, width), read frame by frame
    labels/test/a b.txt, .csv    one label per line, or a table with the columns `frame` and `label`

or, for many videos at once, `labels/intervals.json`, which states its own frame numbering:

    {"first_frame": 1, "last_included": true, "videos": {"test/a b": {"frames": 180, "abnormal": [[51, 180]]}}}

With `"unit": "seconds", "fps": 25` the intervals are in seconds.

Video-level labels come from folder names (`normal/`, `abnormal/`, categories) or from a column of the split file.

`discovery.videos` finds the videos, `folder_labels` reads frame labels, `video_labels` reads video-level labels, and
`folder_annotations` combines the two for training.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field

from features.datasets._splits import PARTS, VALIDATION, parts_from_folders, parts_from_table, splits_of
from features.datasets.annotations._label_archives import read_label_archives
from features.datasets.annotations._label_cells import unused_column_notes
from features.datasets.annotations.folder_annotations import (
    MAX_LISTED,
    annotation_from,
    format_first_few,
    implicitly_normal,
    label_summary,
    one_class_note,
)
from features.datasets.annotations.folder_labels import (
    INTERVALS_FILE,
    LabelFile,
    find_label_files,
    open_labels,
    read_intervals,
)
from features.datasets.annotations.labels import FrameLabels
from features.datasets.annotations.video_labels import (
    SPLIT_FOLDERS,
    VideoLabel,
    labels_from_folders,
    labels_from_table,
    merge_labels,
)
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, DatasetOptions, Split, Video
from features.datasets.discovery._duplicates import choose_names, duplicate_notes
from features.datasets.discovery._frame_folders import separate_videos
from features.datasets.discovery.file_types import is_video_name
from features.datasets.discovery.start_time import read_start_time
from features.datasets.discovery.videos import (
    LABELS_FOLDER,
    format_listing,
    is_image_folder,
    normalize_nfc,
    videos_by_id,
)
from features.errors import DatasetError
from features.store.digest import digest
from features.utils.formatting import format_count
from features.utils.tables import SPLIT, TABLE_SUFFIXES, VIDEO, WORKBOOK_SUFFIXES, Sheet, normalize_spaces, read_sheet
from features.video.frame_names import natural_sorted

SPLITS: tuple[Split, ...] = ("train", "test")
# Names that users commonly give to label files. These are not read, so a note points to `labels/`.
MISPLACED_LABELS = r"label|labels?\.(csv|txt|tsv|xlsx|ods|npy|npz|json)"
_LABELS_OF_VIDEO = r"(.+?)(?:[_. -](?:gt|labels?|masks?|annotations?))?\.(?:npy|npz|txt|csv|mat)"
_NO_SPLIT = "no split is given"


class FolderOptions(DatasetOptions):
    """Options of the `folder` dataset."""

    split: Path | None = Field(
        None,
        description="table with one line `id,train` or `id,test` per video, optionally with its label; defaults to "
        "`split.csv`, or another table named `split`, in `root`",
    )
    normal: Path | None = Field(
        None, description="a separate folder or video with only normal footage, used for training"
    )
    scored: Literal["test", "validation"] = Field(
        "test", description="`validation` scores the validation videos, and skips the test videos"
    )
    labels: Literal["auto", "none"] = Field(
        "auto", description="`none` ignores all labels: files, folder names, columns"
    )
    display: Literal["auto", "stored"] = Field(
        "auto",
        description="`stored` ignores pixel aspect ratio and EXIF orientation, and keeps the high byte of 16 bits",
    )
    prefixes: Literal["auto", "none"] = Field(
        "auto", description="`none` reads a folder of images as one video, even if their names have several prefixes"
    )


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
        self._split_notes: list[str] = []
        self._unsplit = False
        self._scores_validation = False
        self._duplicates: list[list[str]] = []  # the IDs of each video that linked folders give several
        self._aliases: dict[str, list[str]] = {}  # such a video's ID -> those that it is not listed under
        self._table_labels: dict[str, VideoLabel] = {}
        self._doubtful: set[str] = set()  # videos whose label in the split file is an error or a doubt
        self._opened: dict[str, FrameLabels | None] = {}
        self.unreadable: dict[str, str] = {}

    def videos(self) -> Sequence[Video]:
        """List training videos, then test videos, each in natural order (`clip 9` before `clip 10`).

        Raises DatasetError if there are no videos, the split file does not match them, or labels conflict.
        """
        return self._annotated

    @cached_property
    def _annotated(self) -> list[Video]:
        """The videos, with the annotations that training and evaluation use."""
        videos = self._discovered_videos
        if not self._video_labels and not self._labels:
            return videos
        labelled = self._video_labels.keys() | (self._labels or {}).keys()
        for video in videos:
            if video.id in self._video_labels or (video.split == "train" and video.id in labelled):
                annotation = self.annotation(video)  # always called, since it rejects conflicting labels
                video.annotation = annotation if video.split == "train" or self._annotates_test else None
        if unlabelled := implicitly_normal(
            [video for video in videos if video.split == "train"], labelled | self._doubtful
        ):
            for video in unlabelled:
                video.annotation = Annotation(NORMAL)
            self._split_notes.append(
                f"only anomalies are labelled, so {format_count(len(unlabelled), 'unlabelled training video')} "
                f"will count "
                f"as normal: {format_first_few([video.id for video in unlabelled])}"
            )
        return videos

    @cached_property
    def _annotates_test(self) -> bool:
        """Whether the test videos' video-level labels add anything to their frame labels.

        Annotations are part of the evaluation's key, so they are left out if they do not.
        """
        labels = (
            (video.id, self._video_labels.get(video.id)) for video in self._discovered_videos if video.split == "test"
        )
        return self._unsplit or any(
            label.category not in (NORMAL, ABNORMAL) or video not in (self._labels or {})
            for video, label in labels
            if label
        )

    def annotation(self, video: Video) -> Annotation | None:
        """Combine all labels of a video into its annotation. Raises DatasetError if they conflict."""
        return video.annotation or annotation_from(video.id, self._video_labels.get(video.id), self.labels(video.id))

    def trains_on_test(self) -> bool:
        """Return whether the videos have video-level labels but no split."""
        return bool(self._video_labels) and self._unsplit

    @cached_property
    def _video_labels(self) -> dict[str, VideoLabel]:
        """Video ID -> its video-level label. Raises DatasetError if two sources contradict each other."""
        videos = self._discovered_videos
        if self.options.labels == "none":
            return {}
        labels = dict(self._labels_by_name)
        for video, aliases in self._aliases.items():
            for label in filter(None, map(self._labels_by_name.get, aliases)):
                if video not in labels or not label.inferred:
                    labels[video] = merge_labels(video, labels.get(video), label)
        if self.options.normal is not None:
            normal = VideoLabel(NORMAL, "the option normal")
            labels |= {video.id: normal for video in videos if self._paths.get(video.id) != video.path}
        return {video.id: labels[video.id] for video in videos if video.id in labels} if labels else {}

    @cached_property
    def _labels_by_name(self) -> dict[str, VideoLabel]:
        """The video-level labels from folders and the split file, for all names in `_paths`. Needs the splits."""
        if self.options.labels == "none":
            return {}
        labels = labels_from_folders(self._paths, PARTS if self._scores_validation else SPLIT_FOLDERS)
        for video, label in self._table_labels.items():
            labels[video] = merge_labels(video, labels.get(video), label)
        return labels

    @property
    def folder(self) -> Path:
        """The root, which is a folder or a video file. Raises ConfigError if it is not set."""
        return self.root if self.root is not None and self.root.is_file() else super().folder

    @cached_property
    def _paths(self) -> dict[str, Path]:
        """ID -> path of all videos under the root, including duplicates and those without a split."""
        same: list[list[Path]] = []
        paths = _require_videos(self.folder, self._split_notes, same)
        ids = {path: name for name, path in paths.items()} if same else {}
        duplicates = [[ids[path] for path in group] for group in same]
        paths = self._without_normal(paths, duplicates)
        parts = self._separate(self.folder, paths)
        for names in ([name for name in group if name in paths] for group in duplicates):
            inner = parts[names[0]] if names and parts.keys() >= set(names) else ()
            self._duplicates += [[f"{name}/{part}" for name in names] for part in inner] or [
                [name for name in names if name not in parts]
            ]
        return _with_parts(self.folder, paths, parts)

    def _separate(self, root: Path, paths: Mapping[str, Path]) -> dict[str, dict[str, Path]]:
        """Return folder ID -> (video name -> path) for the folders under `root` that hold frames of several videos."""
        if self.options.prefixes == "none":
            return {}
        is_named = (lambda name: name in self._named) if root == self.folder else (lambda name: False)
        return separate_videos(paths, self.work, is_named, self._split_notes)

    @cached_property
    def _named(self) -> set[str]:
        """The names that the split file or the frame labels give to videos."""
        names = set(parts_from_table(self._split_table)) if self._split_table else set()
        if self._labels_folder:
            names |= {*find_label_files(self._labels_folder), *read_intervals(self._labels_folder / INTERVALS_FILE)}
        return names

    @cached_property
    def _discovered_videos(self) -> list[Video]:
        """All videos, by split and in natural order; those from the `normal` option are training videos."""
        paths = self._paths
        splits = self._splits(paths)
        if (root := self.options.normal) is not None:
            found = _require_videos(root, self._split_notes)
            found = _with_parts(root, found, self._separate(root, found))
            normal = {f"{NORMAL}/{name}": path for name, path in found.items()}
            if duplicate := next((name for name in normal if name in splits), ""):
                raise DatasetError(f"{self.root} also has a video {duplicate}; rename its folder {NORMAL}")
            paths, splits = paths | normal, splits | dict.fromkeys(normal, "train")
        order = natural_sorted(splits)
        return [Video(name, paths[name], split) for split in SPLITS for name in order if splits[name] == split]

    def _without_normal(self, paths: dict[str, Path], duplicates: Iterable[Sequence[str]]) -> dict[str, Path]:
        """Remove the videos of the option `normal`, which may name a folder under the root, under all their names."""
        normal, root = self.options.normal and self.options.normal.resolve(), self.folder.resolve()
        if normal is None or not normal.is_relative_to(root):
            return paths
        linked = {
            name for names in duplicates if any(normal in (root / each).parents for each in names) for name in names
        }
        others = {
            name: path
            for name, path in paths.items()
            if name not in linked and not path.resolve().is_relative_to(normal)
        }
        if not others:
            raise DatasetError(
                f"{self.root} has no videos besides the normal ones; add videos to score, or omit the normal ones to "
                "score each video against all the others"
            )
        return others

    def _splits(self, paths: Mapping[str, Path]) -> dict[str, Split]:
        """Return video ID -> split for the videos that have one, and note what happens to the others."""
        sheet = self._split_table
        parts = self._parts_from_file(sheet, paths) if sheet else parts_from_folders(paths, self.options.scored)
        has_split, used = bool(sheet or parts), parts if sheet or parts else dict.fromkeys(paths, "test")
        if self.options.scored == VALIDATION:
            used = self._without_test(used)
        elif not self._lists_test_videos:
            used = {name: part for name, part in used.items() if part == "train"}
        splits = splits_of(used)
        validation = [name for name, part in parts.items() if part == VALIDATION]
        self._scores_validation = any(name in splits for name in validation)
        dropped = self._drop_duplicates(splits)
        if not has_split:
            self._unsplit = self.options.normal is None
            if len(splits) > 1 and self._unsplit:
                self._split_notes.append(f"{_NO_SPLIT}: using {format_count(len(splits), 'video')} for testing")
            return splits
        is_chosen = self.options.scored == VALIDATION or not self._lists_test_videos
        if (validation := [name for name in validation if name not in dropped]) and not is_chosen:
            count = format_count(len(validation), "validation video")
            self._split_notes.append(
                f"there is no test split: using {count} for testing"
                if self._scores_validation
                else f"skipped {count}, since there is a test split, e.g. {min(validation)}"
            )
        if ignored := [name for name in paths if name not in parts and name not in dropped]:
            reason = f"not listed in {sheet.path.name}" if sheet else "outside train/ and test/"
            self._split_notes.append(f"skipped {format_count(len(ignored), 'video')} {reason}, e.g. {min(ignored)}")
        return splits

    def _without_test(self, parts: Mapping[str, str]) -> dict[str, str]:
        """Remove the test videos under all their names. Raises DatasetError if no validation video is left."""
        linked = {name for names in self._duplicates if "test" in map(parts.get, names) for name in names}
        kept = {
            name: part for name, part in parts.items() if part == "train" or (part != "test" and name not in linked)
        }
        if VALIDATION not in kept.values():
            raise DatasetError(
                f"dataset 'folder': {self.root} has no validation videos that are not test videos; put some into val/, "
                "list them as val in split.csv, or hold out training videos with holdout: 0.2"
            )
        return kept

    def _drop_duplicates(self, splits: dict[str, Split]) -> set[str]:
        """Leave each video once in a split, preferably under a name that has a label. Returns the other names."""
        labels = self._labels_by_name if self._duplicates else {}
        ranks = {name: 1 if label.inferred else 2 for name, label in labels.items()}
        self._aliases = choose_names(self._duplicates, splits.get, lambda name: ranks.get(name, 0))
        self._split_notes += duplicate_notes(self._aliases.items())
        dropped = {name for names in self._aliases.values() for name in names}
        for name in dropped:
            splits.pop(name, None)
        return dropped

    @cached_property
    def _split_table(self) -> Sheet | None:
        """The content of the split file, if there is one."""
        file = self.options.split or self._split_file()
        return None if file is None else read_sheet(file, VIDEO, SPLIT)

    def _split_file(self) -> Path | None:
        """Find the split file in the root: `split.csv` or another table format, case-insensitive."""
        candidates = [path for path in _entries(self.folder) if re.match(r"(\w*[-_ ])?splits?\.", path.name.lower())]
        tables = [
            path
            for suffix in (*TABLE_SUFFIXES, *WORKBOOK_SUFFIXES)
            for path in candidates
            if path.name.lower().endswith(suffix)
        ]
        matches = [path for path in tables if path.name.lower().startswith("split.")]
        if not matches:
            others = [path.name for path in candidates if path.is_file() and not is_video_name(path.name)]
            self._split_notes += [f"{name} is ignored; put the split in split.csv" for name in others]
        return next(iter(matches), None)

    def _parts_from_file(self, sheet: Sheet, paths: Mapping[str, Path]) -> dict[str, str]:
        """Read which part of the dataset each video is in, and keep any video-level labels that the table has."""
        listed = parts_from_table(sheet)
        by_name = _with_spellings(_ids_by_name(paths), listed)
        unknown = [name for name in listed if name not in by_name]
        if unknown:
            raise DatasetError(
                f"{sheet.path} lists {len(listed)} videos, of which {len(unknown)} are not under {self.root}: "
                f"{', '.join(unknown[:3])}; correct the ids or the root"
            )
        if self.options.labels != "none":
            doubtful: set[str] = set()
            labels = labels_from_table(sheet, self._split_notes, doubtful)
            self._doubtful = {by_name[name] for name in doubtful}
            self._table_labels = {by_name[name]: label for name, label in labels.items()}
        return {by_name[name]: part for name, part in listed.items()}

    @cached_property
    def _labels_folder(self) -> Path | None:
        """The folder of frame labels; None if it is absent or labels are disabled."""
        folders = [path for path in _entries(self.folder) if path.name.lower() == LABELS_FOLDER and path.is_dir()]
        if self.options.labels == "none" or not folders:
            return None
        if len(folders) > 1:
            raise DatasetError(f"{folders[0]} and {folders[1].name} both exist; put all labels in one of them")
        return folders[0]

    @cached_property
    def _labels(self) -> Mapping[str, Path | FrameLabels] | None:
        """Video ID -> its label file or interval labels; None if labels are absent or disabled.

        Raises DatasetError for labels of unknown videos, or for a video with two label files.
        """
        folder = self._labels_folder
        if folder is None:
            return None
        ids = _ids_by_name({video.id: video.path for video in self._discovered_videos})
        files, intervals = find_label_files(folder, ids), read_intervals(folder / INTERVALS_FILE, self._split_notes)
        for name in files.keys() & intervals.keys():
            raise DatasetError(f"{files[name]} and {INTERVALS_FILE} both have labels of {name}; remove one")
        archived = read_label_archives(folder, _ids_by_name(self._paths) | ids, self._split_notes)
        for name in sorted(archived.keys() & {ids.get(name, name) for name in (*files, *intervals)}):
            del archived[name]
            self._split_notes.append(f"the labels of {name} in an npz file are ignored, because it has others")
        ids = _with_spellings(ids, [*files, *intervals])
        left_out = {name: video for name, video in _ids_by_name(self._paths).items() if name not in ids}
        all_labels: dict[str, Path | FrameLabels] = {**files, **intervals, **archived}
        listed = {name: labels for name, labels in all_labels.items() if name not in left_out}
        unmatched = [name for name in listed if name not in ids]
        for name in [
            name for name in unmatched if not self._is_valid_label_source(listed[name])
        ]:  # such as classes.txt
            self._split_notes.append(f"{listed.pop(name)} contains no labels and is ignored")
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
            video: unlisted[name] for video, names in self._aliases.items() for name in names if name in unlisted
        }
        return by_video | {video: labels for video, labels in inherited.items() if video not in by_video}

    def _is_valid_label_source(self, labels: Path | FrameLabels) -> bool:
        try:
            return not isinstance(labels, Path) or bool(open_labels(labels, self.work / "mask_labels"))
        except DatasetError:
            return False

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """Return a video's labels from `labels/`. An unreadable file gives None and is reported in `notes`."""
        source = (self._labels or {}).get(video_id)
        if not isinstance(source, Path):
            return source
        if video_id not in self._opened:
            try:
                self._opened[video_id] = open_labels(source, self.work / "mask_labels")
            except DatasetError as error:
                self._opened[video_id] = None
                self.unreadable[video_id] = str(error)
        return self._opened[video_id]

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """Return the frame labels, int8 (frames,). A video that is labelled normal has only normal frames."""
        return np.zeros(frames, np.int8) if video_id in self._all_normal else super().labels_for(video_id, frames)

    @cached_property
    def _all_normal(self) -> set[str]:
        """The videos whose frame labels follow from the video-level label `normal`.

        Test videos are included only if other test videos have frame labels. Otherwise the metrics would see only one
        class.
        """
        framed = self._labels or {}
        normal = {video for video, label in self._video_labels.items() if not label.abnormal} - framed.keys()
        test = {video.id for video in self._discovered_videos if video.split == "test"} if normal else set()
        return normal - test if test.isdisjoint(framed) else normal

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """Return the SHA-256 of these videos' IDs, labels and mask files, and of which are labelled normal."""
        framed, normal = super().labels_digest(video_ids), [video for video in video_ids if video in self._all_normal]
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
        folder = self.folder if self.folder.is_dir() else Path("FOLDER")
        move = "" if self.folder.is_dir() else "move the video into its own FOLDER, pass that folder instead, and "
        return (
            f"{move}put a file for each {'abnormal ' if abnormal else ''}test video into "
            f"{folder / LABELS_FOLDER}, such "
            f"as {first}.csv with one line per frame: 1 for abnormal, 0 for normal"
        )

    def notes(self) -> list[str]:
        """Return notes on which videos were skipped and why, and on how many have labels."""
        videos = self.videos()
        frame_notes = self._frame_label_notes()
        notes = [*self._layout_notes(), *self._label_notes()]
        if self._labels is not None:
            labelled = len(self._labels.keys() - self.unreadable.keys())
            notes.append(f"labels for {labelled} of {format_count(len(videos), 'video')} in {LABELS_FOLDER}/")
        return [*notes, *frame_notes]

    def input_warnings(self) -> list[str]:
        """Return the notes on input that is skipped or may be misread, which a run prints before it starts."""
        self.videos()
        frame_notes = self._frame_label_notes()
        if (more := len(frame_notes) - MAX_LISTED) > 1:
            frame_notes[MAX_LISTED:] = [f"{more:,} more notes on frame labels are in the summary of a run"]
        return [*(note for note in self._layout_notes() if not note.startswith(_NO_SPLIT)), *frame_notes]

    def _layout_notes(self) -> list[str]:
        """Return notes on the split, and on the videos, files and columns that are not read."""
        names = [path.name for path in _entries(self.folder)] if self.options.labels != "none" else []
        unread = [name for name in names if re.fullmatch(MISPLACED_LABELS, name.lower())]
        beside = format_first_few(self._labels_beside_videos()) if self.options.labels != "none" else ""
        advice = f"frame labels belong in {LABELS_FOLDER}/ID.npy, .csv or .txt"
        return [
            *self._split_notes,
            *([f"files beside the videos are ignored: {beside}; {advice}"] if beside else []),
            *(f"{name} is ignored; labels belong in the folder {LABELS_FOLDER}" for name in unread),
        ]

    def _labels_beside_videos(self) -> list[str]:
        """Return the files that look like the labels of a video in the same folder, which has no others."""
        stems: dict[Path, set[str]] = {}
        for video in (video for video in self._discovered_videos if video.id not in (self._labels or {})):
            stems.setdefault(video.path.parent, set()).update((video.path.stem, video.path.name))
        return [
            path.name
            for folder, names in stems.items()
            for path in sorted(_entries(folder))
            if (found := re.fullmatch(_LABELS_OF_VIDEO, path.name, re.IGNORECASE)) and names & {found[1], path.stem}
        ]

    def _frame_label_notes(self) -> list[str]:
        """Open all frame labels, and return notes on the files and columns that are not read."""
        opened = [self.published_labels(video) for video in self._labels or ()]
        notes = unused_column_notes({each.path: each.unused for each in opened if isinstance(each, LabelFile)})
        training = {video.id for video in self.videos() if video.split == "train"} if self.unreadable else set()
        for name, reason in self.unreadable.items():
            notes.append(f"{name} {'has no frame labels' if name in training else 'is not evaluated'}: {reason}")
        return notes

    def _label_notes(self) -> list[str]:
        """Summarise the video-level labels and their effect on training and evaluation."""
        videos, framed = self.videos(), self._labels or {}
        if not framed and not self._video_labels:
            return []
        below_root = {video: label for video, label in self._video_labels.items() if video in self._paths}
        notes = label_summary(below_root)
        if self.trains_on_test():
            notes.append(
                "models that need training videos are trained on the labelled videos that they score, so their "
                "results say nothing about new videos; to hold videos out, use train/ and test/"
            )
        notes += one_class_note([video for video in videos if video.split == "train" or self.trains_on_test()])
        test = (video for video in videos if video.split == "test" and video.id not in framed)
        if coarse := [video.id for video in test if video.annotation and video.annotation.abnormal]:
            listed, scored = format_first_few(coarse), self.options.scored
            notes.append(f"abnormal {scored} videos without frame labels count only in the video-level AUC: {listed}")
        return notes


def _require_videos(root: Path, notes: list[str], duplicates: list[list[Path]] | None = None) -> dict[str, Path]:
    """Return ID -> path of the videos under a folder, or of a single video. Raises DatasetError if none."""
    paths = videos_by_id(root, notes, duplicates) if root.exists() else {}
    if not paths and not root.is_dir():
        raise DatasetError(f"dataset 'folder': {root} is neither a folder nor a video; check the path")
    if not paths and is_image_folder(root):  # the frames of one video
        return {normalize_nfc(root.resolve().name): root}
    if not paths:
        raise DatasetError(
            f"dataset 'folder': expected videos under {root}, found {format_listing(root)}; check the path"
        )
    return paths


def _with_parts(root: Path, paths: dict[str, Path], parts: Mapping[str, Mapping[str, Path]]) -> dict[str, Path]:
    """Replace the folders that hold several videos by these videos."""
    inner = {
        name if paths[folder] == root else f"{folder}/{name}": path
        for folder, videos in parts.items()
        for name, path in videos.items()
    }
    return {name: path for name, path in paths.items() if name not in parts} | inner if parts else paths


def _entries(folder: Path) -> list[Path]:
    """List a folder's entries in sorted order; a file has none."""
    return sorted(folder.iterdir()) if folder.is_dir() else []


def read_split(file: Path) -> dict[str, Split]:
    """Read video ID -> split from a table with these two columns. The header is optional; `#` starts a comment.

    Validation videos are test videos if there are no others, and are left out otherwise.

    Raises DatasetError for an invalid line, or for a video that is in both splits.
    """
    return splits_of(parts_from_table(read_sheet(file, VIDEO, SPLIT)))


def _with_spellings(known: Mapping[str, str], names: Iterable[str]) -> dict[str, str]:
    """Extend `known` (name -> video ID) by the `names` that match a key up to the kind of whitespace."""
    normalized = {normalize_spaces(name): video for name, video in known.items()}
    return {name: video for name in names if (video := normalized.get(normalize_spaces(name)))} | dict(known)


def _ids_by_name(videos: Mapping[str, Path]) -> dict[str, str]:
    """Map each name that a file may use for a video to its ID: the ID itself, with or without the suffix."""
    suffixes = {name: path.suffix if is_video_name(path.name) else "" for name, path in videos.items()}
    longer = {name.removesuffix(suffix) + suffix: name for name, suffix in suffixes.items()}
    return longer | {name: name for name in videos}
