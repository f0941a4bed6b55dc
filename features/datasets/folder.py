"""Any folder of videos, with a split and labels where there are some.

Labels lie in `labels/` below the root and are joined with the videos by id. For the video `test/a b` one of

    labels/test/a b.npy          (frames,) of 1, 0, -1; or masks (frames, height, width), read frame by frame
    labels/test/a b.txt, .csv    one label in a line, or a table with the columns `frame` and `label`

or, for many videos at once, `labels/intervals.json`, which says how it counts:

    {"first_frame": 1, "last_included": true, "videos": {"test/a b": {"frames": 180, "abnormal": [[61, 180]]}}}

With `"unit": "seconds", "fps": 25` the intervals are in seconds.

Video-level labels come from folder names (`normal/`, `abnormal/`, categories) or from a column of the split file.

`finding` looks for the videos, `folder_labels` reads frame labels, `video_labels` video-level ones, and
`folder_annotations` combines both for training.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field

from features.datasets.annotations.folder_annotations import (
    annotation_from,
    implicitly_normal,
    label_summary,
    left_out_note,
    some,
)
from features.datasets.annotations.folder_labels import INTERVALS, label_files, open_labels, read_intervals
from features.datasets.annotations.folder_labels import LabelFile as LabelFile
from features.datasets.annotations.labels import FrameLabels
from features.datasets.annotations.video_labels import SPLIT_FOLDERS as SPLIT_FOLDERS
from features.datasets.annotations.video_labels import VideoLabel, labels_from_folders, labels_from_table, merge_labels
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Dataset, Options, Split, Video
from features.datasets.discovery.start_time import began
from features.datasets.discovery.videos import (
    LABELS,
    composed,
    is_image_folder,
    is_video_name,
    listing,
    videos_by_id,
)
from features.errors import DatasetError
from features.store.digest import digest
from features.utils.formatting import count
from features.utils.tables import SPLIT, TABLES, VIDEO, WORKBOOKS, Sheet, normalize_spaces, read_sheet
from features.video.frame_names import in_natural_order

SPLITS: tuple[Split, ...] = ("train", "test")
# Where people look for labels first.
OTHER_LABELS = r"label|labels?\.(csv|txt|tsv|xlsx|ods|npy|npz|json)"


class FolderOptions(Options):
    """Options of `folder`."""

    split: Path | None = Field(
        None,
        description="table with a line `id,train` or `id,test` for each video, and optionally its label; by default "
        "`split.csv`, or another table `split`, in `root`",
    )
    normal: Path | None = Field(
        None, description="another folder, or a video, in which nothing unusual happens: its videos are for training"
    )
    labels: Literal["auto", "none"] = Field(
        "auto", description="`none` ignores all labels: files, folder names, columns"
    )
    display: Literal["auto", "stored"] = Field(
        "auto",
        description="`stored` ignores pixel aspect ratio and EXIF orientation, and keeps the high byte of 16 bits",
    )


class Folder(Dataset):
    """All videos below `root`, or the one video that it is: a file, or the images in it. Options: `FolderOptions`.

    A video is a file, or a folder of images without other videos in it. Its id is its path below the root without the
    suffix, in Unicode's composed form (NFC): `train/été/clip 1`; with the suffix where two files would share an id.

    The split file says which videos are for training. Without it the folder does: `train` or `test` (`training`,
    `testing`, in any case). Without either all videos are test videos.

    The ids of videos from the option `normal` begin with `normal/`.

    `unreadable` says of videos why their labels cannot be read, once somebody has asked for them.
    """

    name = "folder"
    own = True
    offers = FolderOptions
    options: FolderOptions

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        self._split_notes: list[str] = []
        self._unsplit = False
        self._table_labels: dict[str, VideoLabel] = {}
        self._opened: dict[str, FrameLabels | None] = {}
        self.unreadable: dict[str, str] = {}

    def videos(self) -> Sequence[Video]:
        """Training videos, then test videos, each in natural order: `clip 9` before `clip 10`.

        Raises DatasetError where there are none, the split file does not fit, or labels contradict each other.
        """
        return self._annotated

    @cached_property
    def _annotated(self) -> list[Video]:
        """The videos, with the annotations that training and evaluation use."""
        videos = self._videos
        if not self._video_labels and not self._labels:
            return videos
        labelled = self._video_labels.keys() | (self._labels or {}).keys()
        for video in videos:
            if video.id in self._video_labels or (video.split == "train" and video.id in labelled):
                annotation = self.annotation(video)  # for each of them: it rejects contradictions
                video.annotation = annotation if video.split == "train" or self._annotates_test else None
        if unlabelled := implicitly_normal([video for video in videos if video.split == "train"], labelled):
            for video in unlabelled:
                video.annotation = Annotation(NORMAL)
            self._split_notes.append(
                f"only anomalies are labelled, so {count(len(unlabelled), 'unlabelled training video')} will count "
                f"as normal: {some([video.id for video in unlabelled])}"
            )
        return videos

    @cached_property
    def _annotates_test(self) -> bool:
        """Whether the test videos' video-level labels add anything to their frame labels.

        Annotations are part of the evaluation's key, so they are left out if they do not.
        """
        labels = ((video.id, self._video_labels.get(video.id)) for video in self._videos if video.split == "test")
        return self._unsplit or any(
            label.category not in (NORMAL, ABNORMAL) or video not in (self._labels or {})
            for video, label in labels
            if label
        )

    def annotation(self, video: Video) -> Annotation | None:
        """The annotation of a video, from all its labels. Raises DatasetError if they contradict each other."""
        return video.annotation or annotation_from(video.id, self._video_labels.get(video.id), self.labels(video.id))

    def trains_on_test(self) -> bool:
        """Whether the videos have video-level labels, but no split."""
        return bool(self._video_labels) and self._unsplit

    @cached_property
    def _video_labels(self) -> dict[str, VideoLabel]:
        """Video ID -> its video-level label. Raises DatasetError if two sources contradict each other."""
        videos = self._videos
        if self.options.labels == "none":
            return {}
        labels = labels_from_folders(self._found)
        for video, label in self._table_labels.items():
            labels[video] = merge_labels(video, labels.get(video), label)
        if self.options.normal is not None:
            normal = VideoLabel(NORMAL, "the option normal")
            labels |= {video.id: normal for video in videos if self._found.get(video.id) != video.path}
        return {video.id: labels[video.id] for video in videos if video.id in labels} if labels else {}

    @property
    def folder(self) -> Path:
        """The root: a folder, or a video file. Raises ConfigError if the config names none."""
        return self.root if self.root is not None and self.root.is_file() else super().folder

    @cached_property
    def _found(self) -> dict[str, Path]:
        """Id -> path of all videos below the root, also of those without a split."""
        return self._without_normal(_below(self.folder, self._split_notes))

    @cached_property
    def _videos(self) -> list[Video]:
        found = self._found
        splits = self._splits(found)
        if self.options.normal is not None:
            normal = {f"{NORMAL}/{name}": path for name, path in _below(self.options.normal, self._split_notes).items()}
            if twice := next((name for name in normal if name in splits), ""):
                raise DatasetError(f"{self.root} has a video {twice}, too; rename its folder {NORMAL}")
            found, splits = found | normal, splits | dict.fromkeys(normal, "train")
        order = in_natural_order(splits)
        return [Video(name, found[name], split) for split in SPLITS for name in order if splits[name] == split]

    def _without_normal(self, found: dict[str, Path]) -> dict[str, Path]:
        """The videos without those that the option `normal` names: it may be a folder below the root."""
        normal = self.options.normal and self.options.normal.resolve()
        if normal is None or not normal.is_relative_to(self.folder.resolve()):
            return found
        others = {name: path for name, path in found.items() if not path.resolve().is_relative_to(normal)}
        if not others:
            raise DatasetError(
                f"{self.root} has no videos besides the normal ones; name other videos to look at, or no normal ones: "
                "then each video is judged by all others"
            )
        return others

    def _splits(self, found: Mapping[str, Path]) -> dict[str, Split]:
        """The split of each video that has one."""
        file = self.options.split or self._split_file()
        if file is not None:
            splits, why = self._from_file(file, found), f"are not named in {file.name}"
        else:
            tops = {f"{folder}/": split for folder, split in SPLIT_FOLDERS.items()}
            splits = {name: split for name in found if (split := tops.get(name[: name.find("/") + 1].lower()))}
            why = "lie outside train/ and test/"
        if file is None and not splits:
            self._unsplit = self.options.normal is None
            if len(found) > 1 and self.options.normal is None:
                self._split_notes.append(f"no split is given: all {len(found)} videos are test videos")
            return dict.fromkeys(found, "test")
        if ignored := len(found) - len(splits):
            first = next(name for name in found if name not in splits)
            self._split_notes.append(f"{ignored} videos {why} and are left out, e.g. {first}")
        return splits

    def _split_file(self) -> Path | None:
        """The table `split.csv` in the root, in any letter case and with any suffix of a table."""
        called = [path for path in _entries(self.folder) if re.match(r"(\w*[-_ ])?splits?\.", path.name.lower())]
        tables = [path for suffix in (*TABLES, *WORKBOOKS) for path in called if path.name.lower().endswith(suffix)]
        found = [path for path in tables if path.name.lower().startswith("split.")]
        if not found:
            others = [path.name for path in called if path.is_file() and not is_video_name(path.name)]
            self._split_notes += [f"{name} is not read; write the split into split.csv" for name in others]
        return next(iter(found), None)

    def _from_file(self, file: Path, found: Mapping[str, Path]) -> dict[str, Split]:
        sheet = read_sheet(file, VIDEO, SPLIT)
        listed = _splits_in(sheet)
        by_name = _with_spellings(_by_name(found), listed)
        unknown = [name for name in listed if name not in by_name]
        if unknown:
            raise DatasetError(
                f"{file} names {len(listed)} videos, of which {len(unknown)} are not below {self.root}: "
                f"{', '.join(unknown[:3])}; correct the ids or the root"
            )
        if self.options.labels != "none":
            labels = labels_from_table(sheet, self._split_notes)
            self._table_labels = {by_name[name]: label for name, label in labels.items()}
        return {by_name[name]: split for name, split in listed.items()}

    @cached_property
    def _labels(self) -> Mapping[str, Path | FrameLabels] | None:
        """Video id -> file of its labels, or its labels by intervals; None where labels are not there, or not wanted.

        Raises DatasetError for labels of videos that are not there, or a video with two label files.
        """
        places = [path for path in _entries(self.folder) if path.name.lower() == LABELS and path.is_dir()]
        if self.options.labels == "none" or not places:
            return None
        if len(places) > 1:
            raise DatasetError(f"{places[0]} and {places[1].name} are both there; put all labels into one of them")
        known = _by_name({video.id: video.path for video in self._videos})
        files, intervals = label_files(places[0], known), read_intervals(places[0] / INTERVALS)
        for name in files.keys() & intervals.keys():
            raise DatasetError(f"{files[name]} and {INTERVALS} both have labels of {name}; remove one")
        known = _with_spellings(known, [*files, *intervals])
        left_out = _by_name(self._found).keys() - known.keys()
        there: dict[str, Path | FrameLabels] = {**files, **intervals}
        listed = {name: labels for name, labels in there.items() if name not in left_out}
        strange = [name for name in listed if name not in known]
        for name in [name for name in strange if not self._holds_labels(listed[name])]:  # such as classes.txt
            self._split_notes.append(f"{listed.pop(name)} holds no labels, and is not read")
            strange.remove(name)
        if strange:
            raise DatasetError(
                f"{places[0]} has labels of {len(strange)} videos that are not there, e.g. {strange[0]}; "
                f"labels lie at labels/ID.npy, where ID is as `features ls` shows it"
            )
        found = {known[name]: labels for name, labels in listed.items()}
        if len(found) < len(listed):
            twice = next(name for name in listed if known[name] != name and known[name] in listed)
            raise DatasetError(f"{places[0]} has labels of {twice} and of {known[twice]}, one video; remove one")
        return found

    def _holds_labels(self, labels: Path | FrameLabels) -> bool:
        try:
            return not isinstance(labels, Path) or bool(open_labels(labels, self.work / "mask_labels"))
        except DatasetError:
            return False

    def published_labels(self, video_id: str) -> FrameLabels | None:
        """The labels in `labels/`. A video whose file cannot be read has none; `notes` says so."""
        found = (self._labels or {}).get(video_id)
        if not isinstance(found, Path):
            return found
        if video_id not in self._opened:
            try:
                self._opened[video_id] = open_labels(found, self.work / "mask_labels")
            except DatasetError as error:
                self._opened[video_id] = None
                self.unreadable[video_id] = str(error)
        return self._opened[video_id]

    def labels_for(self, video_id: str, frames: int) -> np.ndarray | None:
        """int8 (frames,): the frame labels of a video. All frames of a video that is labelled normal are normal."""
        return np.zeros(frames, np.int8) if video_id in self._all_normal else super().labels_for(video_id, frames)

    @cached_property
    def _all_normal(self) -> set[str]:
        """The videos whose frame labels follow from the video-level label `normal`.

        Test videos count only next to others with frame labels: alone, they would give metrics of one class.
        """
        framed = self._labels or {}
        normal = {video for video, label in self._video_labels.items() if not label.abnormal} - framed.keys()
        test = {video.id for video in self._videos if video.split == "test"} if normal else set()
        return normal - test if test.isdisjoint(framed) else normal

    def labels_digest(self, video_ids: Sequence[str]) -> str:
        """sha256 over the names, labels and mask files of these videos, and which of them are labelled normal."""
        framed, normal = super().labels_digest(video_ids), [video for video in video_ids if video in self._all_normal]
        return digest("normal videos", [framed, normal]) if normal else framed

    def began(self, video: Video) -> str:
        """When a video began, from its name or its file."""
        return began(video.path)

    def labelling(self) -> str:
        """How to give labels to test videos without labels, as an instruction."""
        if self.options.labels == "none":
            return super().labelling()
        test = [video for video in self.videos() if video.split == "test"]
        abnormal = [video for video in test if video.annotation and video.annotation.abnormal]
        first = next((video.id for video in abnormal or test), "ID")
        folder = self.folder if self.folder.is_dir() else Path("FOLDER")
        move = "" if self.folder.is_dir() else "move the video into a FOLDER of its own, name that, and "
        return (
            f"{move}put a file for each {'abnormal ' if abnormal else ''}test video into {folder / LABELS}, such "
            f"as {first}.csv with a line for each frame: 1 where it is abnormal, else 0"
        )

    def notes(self) -> list[str]:
        """Which videos were left out and why, and how many have labels."""
        videos = self.videos()
        notes = list(self._split_notes)
        if self.options.labels != "none":
            unread = [path.name for path in _entries(self.folder) if re.fullmatch(OTHER_LABELS, path.name.lower())]
            notes += [f"{name} is not read; labels lie in the folder {LABELS}" for name in unread]
        notes += self._label_notes()
        if self._labels is not None:
            for video in self._labels:
                self.published_labels(video)
            labelled = len(self._labels.keys() - self.unreadable.keys())
            notes.append(f"labels of {labelled} of {len(videos)} videos in {LABELS}/")
            training = {video.id for video in videos if video.split == "train"} if self.unreadable else set()
            for name, reason in self.unreadable.items():
                notes.append(f"{name} {'has no frame labels' if name in training else 'is not judged'}: {reason}")
        return notes

    def _label_notes(self) -> list[str]:
        """What the video-level labels are, and what follows from the labels for training and evaluation."""
        videos, framed = self.videos(), self._labels or {}
        if not framed and not self._video_labels:
            return []
        below_root = {video: label for video, label in self._video_labels.items() if video in self._found}
        notes = label_summary(below_root)
        if self.trains_on_test():
            notes.append(
                "models that need training videos are trained on the labelled videos that they score, so their "
                "results say nothing about new videos; to hold videos out, use train/ and test/"
            )
        notes += left_out_note([video for video in videos if video.split == "train" or self.trains_on_test()])
        test = (video for video in videos if video.split == "test" and video.id not in framed)
        if coarse := [video.id for video in test if video.annotation and video.annotation.abnormal]:
            notes.append(f"abnormal test videos without frame labels are scored, but not evaluated: {some(coarse)}")
        return notes


def _below(place: Path, notes: list[str]) -> dict[str, Path]:
    """Id -> path of all videos below a folder, or of the one video at `place`. Raises DatasetError if there is none."""
    found = videos_by_id(place, notes) if place.exists() else {}
    if not found and not place.is_dir():
        raise DatasetError(f"dataset 'folder': {place} is neither a folder nor a video; check the path")
    if not found and is_image_folder(place):  # the frames of one video
        return {composed(place.resolve().name): place}
    if not found:
        raise DatasetError(f"dataset 'folder': expected videos below {place}, found {listing(place)}; check the path")
    return found


def _entries(folder: Path) -> list[Path]:
    """What lies in a folder; nothing if it is a file."""
    return sorted(folder.iterdir()) if folder.is_dir() else []


def read_split(file: Path) -> dict[str, Split]:
    """Video id -> split, from a table with these columns, which need no names; `#` comments are passed over.

    Raises DatasetError naming the line that is wrong, or a video that is named twice.
    """
    return _splits_in(read_sheet(file, VIDEO, SPLIT))


def _splits_in(sheet: Sheet) -> dict[str, Split]:
    found: dict[str, Split] = {}
    names, splits = (sheet.column(VIDEO) or 0, sheet.column(SPLIT) or 0) if sheet.head else (0, 1)
    for number, row in enumerate(sheet.rows):
        if row[0].startswith("#"):
            continue
        split = SPLIT_FOLDERS.get(row[splits].lower()) if sheet.head or len(row) in (2, 3) else None
        if split is None:
            raise DatasetError(f"{sheet.where(number)}: expected id,train or id,test, found {','.join(row)!r}")
        name = composed(row[names])
        if found.setdefault(name, split) != split:
            raise DatasetError(f"{sheet.where(number)}: {name} is both train and test; keep one")
    return found


def _with_spellings(known: Mapping[str, str], names: Iterable[str]) -> dict[str, str]:
    """`known` (name -> video ID), plus those of `names` that differ from a known one only in the kind of space."""
    normalized = {normalize_spaces(name): video for name, video in known.items()}
    return {name: video for name in names if (video := normalized.get(normalize_spaces(name)))} | dict(known)


def _by_name(videos: Mapping[str, Path]) -> dict[str, str]:
    """What a file may call a video -> its id. That is the id, or the id with the suffix of the video's file."""
    suffixes = {name: path.suffix if is_video_name(path.name) else "" for name, path in videos.items()}
    longer = {name.removesuffix(suffix) + suffix: name for name, suffix in suffixes.items()}
    return longer | {name: name for name in videos}
