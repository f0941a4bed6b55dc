"""UCF-Crime (Sultani et al., CVPR 2018): 13 classes of crimes and accidents, and normal videos."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar

from pydantic import Field

from features.datasets.annotations.clip_labels import IntervalConvention, to_half_open
from features.datasets.annotations.video_lists import (
    MAX_FRAMES,
    first_file,
    parse_integers,
    read_json,
    read_names,
    read_rows,
)
from features.datasets.base import NORMAL, Annotation, OfficialCounts
from features.datasets.benchmarks.base_weak import WeakDataset, WeakEntry, WeakOptions, optional_frame_count
from features.datasets.benchmarks.downloads import github_file
from features.datasets.missing_files import UNPACKING
from features.datasets.sources import DataSource
from features.errors import DatasetError
from features.utils.readers.safe_read import reading

# Normal videos are called `Normal_Videos_003_x264` in the test list, `Normal_Videos003_x264` in the training list.
NAME = r"[A-Za-z]+(?:_[A-Za-z]+)*_?\d+_x264"
NORMAL_NAME = "Normal_Videos"
# The authors' list, RTFM's, and UR-DMU's and VadCLIP's (one line for each of ten crops).
TRAIN_LISTS = ("Anomaly_Train.txt", "ucf-i3d.list", "UCF_Train.list", "ucf_CLIP_rgb.csv")
# The name of the downloaded list if an empty file has its own, since a download replaces nothing.
_SPARE_TRAIN_LIST = "Anomaly_Train_complete.txt"
# Files with frame counts come first (JSON, MIST's, UR-DMU's), then the authors' original and later file.
ANNOTATIONS = (
    *("test_annotation.json", "Temporal_Anomaly_Annotation_New.txt", "UCF_Annotation.txt"),
    *("Temporal_Anomaly_Annotation.txt", "Temporal_Anomaly_Annotation_for_Testing_Videos.txt"),
)
# Folders that contain the lists in the authors' archives.
ARCHIVE_LIST_FOLDERS = ("UCF_Crimes-Train-Test-Split", "Anomaly_Detection_splits", "Txt_formate")
Intervals = tuple[tuple[int, int], ...]
CLASSES = (
    *("Abuse", "Arrest", "Arson", "Assault", "Burglary", "Explosion", "Fighting", "RoadAccidents", "Robbery"),
    *("Shooting", "Shoplifting", "Stealing", "Vandalism"),
)
# Test videos with n frames, a multiple of 16, that have n / 16 clips in Roc-Ng/DeepMIL @f11b964 and derived work. All
# other videos have floor((n - 1) / 16).
DEEPMIL_WHOLE = frozenset({
    *("Arson022", "Assault011", "Shoplifting029", "Normal_Videos_015", "Normal_Videos_033", "Normal_Videos_150"),
    *("Normal_Videos_210", "Normal_Videos_641", "Normal_Videos_831", "Normal_Videos_867", "Normal_Videos_923"),
})  # fmt: skip
_REPOSITORY = "WaqasSultani/AnomalyDetectionCVPR2018", "8aa957cdaa7eac821e07115fe63920c3b07da59d"
ARCHIVE = DataSource(
    "UCF_Crimes.zip",
    "https://www.crcv.ucf.edu/data1/chenchen/UCF_Crimes.zip",
    ("videos",),
    folder="UCF_Crimes",
    size=102_957_372_377,
    note=f"if its certificate is rejected, use the parts in the README of {_REPOSITORY[0]}",
)
_FEATURES = DataSource(
    "features in clips/",
    "https://github.com/tianyu0207/RTFM",
    ("clips",),
    note="a third party's I3D features, linked in its README; set provenance: rtfm-ucf",
)
_TRAIN_LIST = DataSource(
    TRAIN_LISTS[0],
    github_file(*_REPOSITORY, TRAIN_LISTS[0]),
    ("lists",),
    sha256="ea91e03de7581bfa6b139e663ebb7511ab1651c33427f85741d3f497a2027744",
)
_ANNOTATION = DataSource(
    ANNOTATIONS[3],
    github_file(*_REPOSITORY, ANNOTATIONS[3]),
    ("lists", "labels"),
    sha256="3b9542413f2ed9e94f73bf0488c151b3d7d595a8d2ad30f524e9243a2ae2a17c",
)


class UcfCrimeOptions(WeakOptions):
    """Options of UCF-Crime."""

    counting: IntervalConvention = Field(
        "official",
        description="frame numbering of intervals, which differs between papers: `official`, `rtfm` or `half-open`",
    )


class UcfCrime(WeakDataset):
    """UCF-Crime's 1610 training and 290 test videos. IDs: `train/Abuse001_x264`, `test/Normal_Videos_003_x264`.

    A video's class comes from its name, not from its list or folder. Options: `UcfCrimeOptions`.
    """

    name = "ucf_crime"
    offers = UcfCrimeOptions
    options: UcfCrimeOptions
    title = "UCF-Crime"
    classes = CLASSES
    expected: ClassVar[str] = f"{TRAIN_LISTS[0]} and {ANNOTATIONS[3]}, or their variants,"
    # Frame count from MIST's list, equal to that of henrryzh1/UR-DMU @40cfdf5. Abnormal frames use `official` counting.
    published = OfficialCounts(1610, 290, frames=1111808, abnormal=84338)
    size, fps = (240, 320), 30.0
    _published_normal_class = "zero"  # its labels call that class `A`, and its script `Normal`
    _length_advice = "add the video itself, or add frame counts to the annotation file, at the end of each line"
    _shared_roots: ClassVar[Mapping[str, str]] = {"lad2000/UCF_Crime": ARCHIVE.folder}

    def data_sources(self) -> Sequence[DataSource]:
        """Return the archive, a page of features, and those lists of which the user has no variant."""
        folders: Sequence[Path] = ()
        if self.options.lists:
            folders = [self.options.lists]
        elif self.root:
            folders = self.list_folders(self.root)

        name_is_taken = self.root is not None and _TRAIN_LIST._is_in(self.root)
        train_list = replace(_TRAIN_LIST, name=_SPARE_TRAIN_LIST) if name_is_taken else _TRAIN_LIST
        # The annotation is last: without the training list, it would pass for a dataset of test videos.
        lists = {train_list: _find_train_list(folders), _ANNOTATION: first_file(folders, ANNOTATIONS)}
        return [ARCHIVE, _FEATURES, *(source for source, path in lists.items() if path is None)]

    def list_folders(self, root: Path) -> Sequence[Path]:
        """Return the default list folders and those of the authors' archives."""
        depths = ("", "*/", "*/*/")
        unpacked = [
            path
            for name in ARCHIVE_LIST_FOLDERS
            for prefix in depths
            for path in sorted(root.glob(f"{prefix}{name}"))
            if not path.relative_to(root).parts[0].endswith(UNPACKING)
        ]
        return [*super().list_folders(root), *unpacked]

    def folder_of(self, entry: WeakEntry) -> str:
        """Return the folder as in `Anomaly_Test.txt`. The event recognition videos reuse test video names."""
        return official_folder(entry)

    def listed(self, places: Sequence[Path]) -> Sequence[WeakEntry]:
        """Read the training videos from a list, if there is one, and the test videos from an annotation file."""
        train = _find_train_list(places)
        test = first_file(places, ANNOTATIONS)
        if test is None:
            return []
        training = [] if train is None else read_names(train, NAME)
        listed = [WeakEntry(name, "train", Annotation(category_of(name, str(train)))) for name in training]
        return listed + self._test_videos(test)

    def _test_videos(self, path: Path) -> list[WeakEntry]:
        """Read the test videos and their abnormal intervals from the annotation file."""
        read = read_annotation_json if path.suffix == ".json" else read_annotation
        labelled = self.options.labels != "none"
        return [
            WeakEntry(name, "test", self._build_annotation(name, intervals, path) if labelled else None, frames)
            for name, (intervals, frames) in read(path).items()
        ]

    def _build_annotation(self, name: str, intervals: Intervals, path: Path) -> Annotation:
        category = category_of(name, str(path))
        if (category == NORMAL) == bool(intervals):
            raise DatasetError(
                f"{path}: {name} has {len(intervals)} abnormal intervals, which contradicts its name; download it again"
            )
        return Annotation(category, to_half_open(intervals, self.options.counting) or None)

    def notes(self) -> list[str]:
        """Add notes if the training list is missing, or intervals are not counted in the official way."""
        notes = super().notes()
        if not any(entry.split == "train" for entry in self.entries.values()):
            notes.append(
                f"only test videos are listed, since {TRAIN_LISTS[0]} is missing, or empty as in the authors' "
                f"archive; for the training videos, save {_TRAIN_LIST.url} in {self.options.lists or 'the root'}"
            )
        if self.options.counting == "official" or self.options.labels == "none":
            return notes
        return [*notes, f"intervals are counted as {self.options.counting!r}, not in the official way"]


def _find_train_list(folders: Sequence[Path]) -> Path | None:
    """Return the first training list that has content. The one in the authors' archives has 0 bytes."""
    paths = (folder / name for name in (*TRAIN_LISTS, _SPARE_TRAIN_LIST) for folder in folders)
    return next((path for path in paths if path.is_file() and path.stat().st_size), None)


def official_folder(entry: WeakEntry) -> str:
    """Return a video's folder in the authors' archives, up to case: `Abuse`, `testing_Normal_Videos_Anomaly`."""
    normal = entry.name.startswith(NORMAL_NAME)
    return f"{entry.split}ing_Normal_Videos_Anomaly" if normal else re.split("[0-9]", entry.name)[0]


def category_of(name: str, where: str) -> str:
    """Return a video's class from its name. Raises DatasetError if the name does not start with a class."""
    if name.startswith(NORMAL_NAME):
        return NORMAL
    category = next((kind for kind in CLASSES if name.startswith(kind)), None)
    if category is None:
        raise DatasetError(f"{where}: {name} matches no UCF-Crime class ({', '.join(CLASSES)}); is it another list?")
    return category


def read_annotation(path: Path) -> Mapping[str, tuple[Intervals, int | None]]:
    """Read video -> (raw intervals, frame count or None) from lines `file class start end start end [frames]`.

    UR-DMU's lines are `file frames class start end start end`. -1 marks a missing interval or frame count.

    Raises DatasetError for a line with other fields.
    """
    listed = []
    for name, cells in read_rows(path, NAME):
        if cells and cells[0].lstrip("-").isdigit():
            cells = [*cells[1:], cells[0]]
        numbers = parse_integers(cells[1:], f"{path}: {name}")
        if len(numbers) not in (4, 5):
            raise DatasetError(
                f"{path}: {name} has the fields {' '.join(cells)!r}, expected a class, two pairs of first and last "
                "frame, and optionally the number of frames"
            )
        pairs = (tuple(numbers[:2]), tuple(numbers[2:4]))
        intervals = tuple((first, last) for first, last in pairs if first >= 0)
        listed.append((name, intervals, numbers[4] if len(numbers) == 5 else None))
    return _by_name(listed, path)


def read_annotation_json(path: Path) -> Mapping[str, tuple[Intervals, int | None]]:
    """Read video -> (raw intervals, frame count or None) from a JSON list of `name`, `intervals`, `frames`.

    Raises DatasetError for any other structure.
    """
    advice = 'expected a list of {"name": "Abuse028_x264", "intervals": [[110, 220]], "frames": 1300}'
    with reading(path, "JSON file of videos", DatasetError, advice):
        listed = [
            (str(video["name"]), tuple((int(first), int(last)) for first, last in video["intervals"]), video["frames"])
            for video in read_json(path)
        ]
    return _by_name(listed, path)


def _by_name(listed: Sequence[tuple[str, Intervals, Any]], path: Path) -> dict[str, tuple[Intervals, int | None]]:
    """Index intervals and frame counts by video. Raises DatasetError for invalid or conflicting entries."""
    entries: dict[str, tuple[Intervals, int | None]] = {}
    for name, intervals, frames in listed:
        where = f"{path}: {name}"
        for first, last in intervals:
            if not first <= last <= MAX_FRAMES:
                raise DatasetError(
                    f"{where} is abnormal from {first} to {last}, which is reversed or out of range; download it again"
                )
        entry = intervals, optional_frame_count(frames, where)
        if entries.setdefault(name, entry) != entry:
            raise DatasetError(f"{path} has two conflicting entries for {name}; keep one")
    return entries
