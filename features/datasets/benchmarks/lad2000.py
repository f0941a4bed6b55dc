"""The layout of wanboyang/anomaly_detection_LAD2000 @ca51f97: clip features, two video lists and pickled labels.

    features_video/<extractor>/<modality>/<video>/feature.npy
    train_split.txt, test_split.txt
    GT/frame_label_IET.pickle, GT/video_label_IET.pickle    (LAD2000; AR-Net: frame_label.pickle, video_label.pickle)

The same layout is used for LAD2000 (Wan et al., 2021), ShanghaiTech, UCF-Crime, Avenue, UCSD Ped2 and LV. Training
videos may have frame labels too.
"""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
from pydantic import Field

from features.datasets.annotations.clip_labels import labels_to_intervals
from features.datasets.annotations.video_lists import first_file, read_lines
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Split
from features.datasets.benchmarks import avenue, ucf_crime, ucsd
from features.datasets.benchmarks.avenue import Avenue
from features.datasets.benchmarks.base_numbered import FoundClips, NumberedBenchmark, find_clips
from features.datasets.benchmarks.base_weak import WeakDataset, WeakEntry, WeakOptions
from features.datasets.benchmarks.downloads import SHANGHAITECH_ARCHIVE
from features.datasets.benchmarks.shanghaitech import ShanghaiTech, camera_of
from features.datasets.benchmarks.ucf_crime import CLASSES as UCF_CLASSES
from features.datasets.benchmarks.ucf_crime import category_of, official_folder
from features.datasets.benchmarks.ucsd import Ucsd
from features.datasets.discovery.videos import find_videos
from features.datasets.formats.unpickle import read_plain_pickle
from features.datasets.sources import DataSource
from features.errors import DatasetError
from features.utils.readers.safe_read import reading

# In the order of their indices in video_label_IET.pickle.
CLASSES = (
    *("Crash", "Crowd", "Destroy", "Drop", "FallIntoWater", "Falling", "Fighting", "Fire", "Hurt", "Loitering"),
    *("Panic", "Thiefing", "Trampled", "Violence"),
)
Lad2000Subset = Literal["LAD2000", "shanghaitech", "UCF_Crime", "Avenue", "UCSDPed2", "LV"]
# (height, width) and frame rate. LAD2000 and LV have videos of many sizes, which does not matter for features.
SIZE_AND_FPS: Mapping[Lad2000Subset, tuple[tuple[int, int], float]] = {
    "LAD2000": ((240, 320), 25.0),
    "shanghaitech": ((480, 856), 24.0),
    "UCF_Crime": ((240, 320), 30.0),
    "Avenue": ((360, 640), 25.0),
    "UCSDPed2": ((240, 360), 10.0),
    "LV": ((240, 320), 25.0),
}
SPLIT_FILES: Mapping[Split, str] = {"train": "train_split.txt", "test": "test_split.txt"}
FRAME_LABELS = ("frame_label_IET.pickle", "frame_label.pickle")
VIDEO_LABELS = ("video_label_IET.pickle", "video_label.pickle")
# The benchmarks whose clips have other names in the lists than in their own archives.
_RENAMED: Mapping[str, type[NumberedBenchmark]] = {"Avenue": Avenue, "UCSDPed2": Ucsd}
# The folders under `data` into which other splits of a part's archive are downloaded.
_ORIGINAL_ROOTS: Mapping[str, Sequence[str]] = {
    "shanghaitech": list(ShanghaiTech._shared_roots),
    "UCF_Crime": [ucf_crime.UcfCrime.name],
    "Avenue": [Avenue.name],
    "UCSDPed2": [Ucsd.name],
}


class Lad2000Options(WeakOptions):
    """Options of datasets in the LAD2000 layout."""

    part: Lad2000Subset = Field(
        "LAD2000", description="`LAD2000`, `shanghaitech`, `UCF_Crime`, `Avenue`, `UCSDPed2` or `LV`"
    )
    extractor: str = Field("i3d", description="folder of features: `i3d`, `c3d`, `c3d_ucf`")
    layer: str = Field("pool5", description="subfolder of C3D features: `pool5`, `fc6`, `fc7`")
    modality: Literal["rgb", "flow", "combine"] = Field("combine", description="subfolder: `rgb`, `flow`, `combine`")
    normal_class: Literal["normal", "folder"] = Field(
        "normal",
        description="the class of LAD2000's normal videos for `lad`: `normal`, or their `folder`'s, as published",
    )


class Lad2000(WeakDataset):
    """A dataset in the layout of LAD2000's code, named `lad2000` or e.g. `lad2000-avenue`.

    `root` is the folder with the lists, or its parent. IDs: `train/<name>`, `test/<name>`. A video is abnormal if any
    of its frames is, because LAD2000's normal videos are filed under anomaly classes and carry their indices. Options:
    `Lad2000Options`.
    """

    name = "lad2000"
    offers = Lad2000Options
    options: Lad2000Options
    expected: ClassVar[str] = f"{SPLIT_FILES['train']} and {SPLIT_FILES['test']}"

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        part, self._given_root = self.options.part, root
        if root is not None and (root / part).is_dir():
            self.root = root / part
        self.name, self.title = dataset_name(part), part
        self.classes = {"LAD2000": CLASSES, "UCF_Crime": UCF_CLASSES}.get(part, ())
        self.size, self.fps = SIZE_AND_FPS[part]
        # The authors count the images of their optical flow, of which there is one per pair of frames.
        self._may_lack_last_label = part == "LAD2000"

    def data_sources(self) -> Sequence[DataSource]:
        """Return the authors' repository, and the original archive of a part that they did not record."""
        url, note = "https://github.com/wanboyang/anomaly_detection_LAD2000", "follow the links in its README"
        lists_note = "data_splits.zip and GTs.zip, on Baidu only; the README of commit 29baba0 has the links"
        archives = {
            "shanghaitech": SHANGHAITECH_ARCHIVE,
            "UCF_Crime": ucf_crime.ARCHIVE,
            "Avenue": avenue.VIDEOS,
            "UCSDPed2": ucsd.ARCHIVE,
        }
        videos = archives.get(self.options.part, DataSource("the videos", url, ("videos",), note=note))
        clips = DataSource("features_video/", url, ("clips",), note=note)
        lists = DataSource(f"GT/, {self.expected}", url, ("lists", "labels"), note=lists_note)
        if self._config_facts.inputs == {"videos"} and self._shared_copy:
            return [lists]
        return [replace(videos, holds=("videos",)), clips, lists]

    @cached_property
    def _shared_copy(self) -> Path | None:
        """The folder beside `data/lad2000` in which another dataset has this part's videos, if there is one."""
        default_root = self._config_facts.default_root
        root = self._given_root or default_root
        if root is None or default_root is None or not root.match(str(default_root)):
            return None
        folders = (root.parent / name for name in _ORIGINAL_ROOTS.get(self.options.part, ()))
        return next((each for each in folders if each != self.root and each.is_dir() and find_videos(each)), None)

    def _data_folder(self, root: Path) -> Path:
        """Give each part a folder of its own in a new or default root, since their lists have the same names."""
        is_shared = root == self._config_facts.default_root or not root.exists()
        has_lists = self.options.lists or first_file(self.list_folders(root), [*SPLIT_FILES.values()])
        return root / self.options.part if is_shared and not has_lists else root

    def feature_folders(self, root: Path) -> Sequence[Path]:
        """Return the feature folder that the options select."""
        extractor, modality = self.options.extractor, self.options.modality
        layer = self.options.layer if extractor.startswith("c3d") else ""
        return [root / "features_video" / extractor / layer / modality]

    def folder_of(self, entry: WeakEntry) -> str:
        """Return a video's folder in the official archive. UCF-Crime has some names twice, and anomalib adds copies."""
        if self.options.part == "shanghaitech":
            return "testing/frames" if re.search(r"_\d{4}$", entry.name) else "training/videos"
        return official_folder(entry) if self.options.part == "UCF_Crime" else ""

    def pictures(self, root: Path) -> Mapping[str, Path]:
        """Return name -> video, from the root or else from another dataset's copy of the archive."""
        own = self._videos_in(root)
        if any(entry.name in own for entry in self.entries.values()) or self._imports_clips or not self._shared_copy:
            return own
        return self._videos_in(self._shared_copy)

    def _videos_in(self, root: Path) -> Mapping[str, Path]:
        """Return name -> video. The clips of Avenue and Ped2 may also be in their publishers' layouts."""
        named = super().pictures(root)
        names = [entry.name for entry in self.entries.values()]
        # Imported features keep their keys when the original archive is unpacked beside them.
        if named.keys() & names or self._imports_clips or (clips := self._original_clips(root)) is None:
            return named
        return {name: path for name in names if (path := _original_path(name, clips))}

    @property
    def _imports_clips(self) -> bool:
        folders = [self.options.clips] if self.options.clips else self.feature_folders(self.folder)
        return not self._config_facts.computes_clips and any(folder.is_dir() for folder in folders)

    def _original_clips(self, root: Path) -> FoundClips | None:
        """Find the unpacked archive of Avenue or Ped2, in the folder of the part or beside it."""
        if self.options.part not in _RENAMED:
            return None
        original = _RENAMED[self.options.part](root, self.work)
        folders = (root, self._given_root or root)
        return next(filter(None, (find_clips(folder, original.bases, original.layouts) for folder in folders)), None)

    def listed(self, places: Sequence[Path]) -> Sequence[WeakEntry]:
        """List the training videos, then the test videos, with their labels from the pickles."""
        lines = []
        for split, file in SPLIT_FILES.items():
            path = first_file(places, [file])
            if path is None:
                return []
            lines += [(split, line.strip()) for line in read_lines(path)]
        frames, classes = self._read_labels(FRAME_LABELS, _frame_labels), self._read_labels(VIDEO_LABELS, _video_label)
        names = [(split, _path_name(name)) for split, name in lines if name]
        return [self._build_entry(split, name, frames.get(name), classes.get(name)) for split, name in names]

    def _read_labels[T](self, names: Sequence[str], read: Callable[[Any, Path, str], T]) -> dict[str, T]:
        """Read video -> label from the first of these pickles that exists; empty if none does."""
        path = first_file([folder / "GT" for folder in (self.folder, self.options.lists) if folder], names)
        return {} if path is None else {_path_name(name): read(value, path, name) for name, value in _read(path)}

    def _build_entry(self, split: Split, name: str, frame_labels: np.ndarray | None, label: float | None) -> WeakEntry:
        """Build an entry from frame labels, int8 (frames,), and a class index (AR-Net: 1 abnormal, 0 normal)."""
        if split == "test" and self.options.labels == "none":
            return WeakEntry(name, split, None, None if frame_labels is None else len(frame_labels))
        if frame_labels is None and (split == "test" or label is None):
            raise self._missing_data(
                f"dataset {self.name!r}: {name} is a {split} video without labels; add GT/{FRAME_LABELS[0]} or "
                f"GT/{FRAME_LABELS[1]} of this dataset",
                "labels",
            )
        if frame_labels is None:
            # Normal videos of LAD2000 have `n` as the third field from the end of their name.
            normal = name.split("_")[-3:-2] == ["n"] if self.options.part == "LAD2000" else label == 0
            return WeakEntry(
                name, split, self._normal(name, label) if normal else Annotation(self._category(name, label))
            )
        if not frame_labels.any():
            return WeakEntry(name, split, self._normal(name, label), len(frame_labels))
        return WeakEntry(
            name,
            split,
            Annotation(self._category(name, label), labels_to_intervals(frame_labels)),
            len(frame_labels),
            exact=True,
        )

    def _is_abnormal_throughout(self, entry: WeakEntry) -> bool:
        """Return whether the labels only repeat the video's: UCF-Crime's training videos have 16 ones per clip."""
        runs = entry.annotation.runs if entry.annotation else None
        return (self.options.part, entry.split, runs) == ("UCF_Crime", "train", ((0, entry.frames),))

    def _annotation_for(self, video_id: str, frames: int) -> Annotation | None:
        """Return the annotation of a video of this length, including any frames after its last label."""
        entry = self.entry(video_id, self.entries)
        if entry.annotation and entry.frames and self._is_abnormal_throughout(entry):
            return replace(entry.annotation, runs=((0, max(frames, entry.frames)),))
        runs = entry.annotation.runs if entry.annotation else None
        if entry.annotation and runs and self._may_lack_last_label and runs[-1][1] == entry.frames == frames - 1:
            return replace(entry.annotation, runs=(*runs[:-1], (runs[-1][0], frames)))
        return entry.annotation

    def check_frames(self, frames: Mapping[str, int], fits: Callable[[str, int], bool] = lambda *_: False) -> None:
        """Check that each video has one label per frame, or in the part LAD2000 one fewer."""

        def fits_with_one_more(video_id: str, labels: int) -> bool:
            return labels + 1 == frames[video_id] or fits(video_id, labels) or fits(video_id, labels + 1)

        super().check_frames(frames, fits_with_one_more if self._may_lack_last_label else fits)

    def _labels(self, entry: WeakEntry, frames: int) -> np.ndarray | None:
        return super()._labels(replace(entry, annotation=self._annotation_for(entry.id, frames)), frames)

    def label_frames(self, video_id: str) -> int | None:
        """Return the number of labels, or None if they fit any length."""
        fits_any = self._is_abnormal_throughout(self.entry(video_id, self.entries))
        return None if fits_any else super().label_frames(video_id)

    def _normal(self, name: str, label: float | None) -> Annotation:
        """Return a normal video's annotation. Raises DatasetError if its folder's class is needed, but unknown."""
        if self.options.normal_class == "normal":
            return Annotation(NORMAL)
        if self.options.part != "LAD2000" or label is None:
            raise DatasetError(
                f"dataset {self.name!r}: {name} has no folder class; remove 'normal_class', which needs the part "
                f"LAD2000 and GT/{VIDEO_LABELS[0]}"
            )
        return Annotation(NORMAL, filed_as=self._category(name, label))

    def camera(self, video_id: str) -> str:
        """Return the camera of a ShanghaiTech video. Cameras are unknown for the other subsets."""
        return camera_of(video_id) if self.options.part == "shanghaitech" else ""

    def _category(self, name: str, label: float | None) -> str:
        """Return an abnormal video's anomaly class. Raises DatasetError for an index that LAD2000 does not have."""
        if self.options.part == "UCF_Crime":
            return category_of(name, "GT")
        if self.options.part != "LAD2000" or label is None:
            return ABNORMAL
        if label not in range(len(CLASSES)):
            raise DatasetError(f"GT/{VIDEO_LABELS[0]}: {name} is of class {label:g}; expected 0 to {len(CLASSES) - 1}")
        return CLASSES[int(label)]

    def notes(self) -> list[str]:
        """Add notes on which features are read, and on training videos whose labels do not localise the anomaly."""
        notes = super().notes()
        if self._imports_clips:
            notes.append(f"features: {self.options.extractor}, {self.options.modality}")
        elif (copy := self._shared_copy) and any(copy in video.path.parents for video in self.videos()):
            notes.append(f"the videos are those in data/{copy.name}")
        if self._may_lack_last_label and any(video.recording is None for video in self.videos()):
            notes.append("if a video's labels are one frame short, its last frame repeats the last label")
        if self.options.normal_class == "folder":
            notes.append("for class accuracy, normal videos have the anomaly class of their folder, as published")
        abnormal = [
            (entry.annotation.runs, entry.frames)
            for entry in self.entries.values()
            if entry.split == "train" and entry.annotation and entry.annotation.abnormal
        ]
        throughout = sum(runs == ((0, frames),) for runs, frames in abnormal)
        if throughout:
            notes.append(f"{throughout} of {len(abnormal)} abnormal training videos are labelled abnormal throughout")
        return notes


def dataset_name(part: Lad2000Subset) -> str:
    """Return the dataset name of a subset: `lad2000`, or e.g. `lad2000-avenue`."""
    return "lad2000" if part == "LAD2000" else f"lad2000-{part.lower()}"


def _original_path(name: str, clips: FoundClips) -> Path | None:
    """Return the clip of a listed name: `Avenue_a_08` is test clip 8, and `Avenue_n_12` is training clip 12."""
    match = re.search(r"_([an])_([0-9]{1,9})$", name)
    return (clips.test if match[1] == "a" else clips.train).get(int(match[2])) if match else None


def _path_name(name: str) -> str:
    """Return the name as the reference code spells it in paths: `ped` for `Ped`."""
    return name.replace("Ped", "ped")


def _read(path: Path) -> Sequence[tuple[str, Any]]:
    """Read the items of a label pickle. Raises DatasetError unless it is a dict with string keys."""
    with reading(path, "pickle of labels", DatasetError):
        content = read_plain_pickle(path)
    if not isinstance(content, dict) or not all(isinstance(name, str) for name in content):
        raise DatasetError(
            f"{path} contains {type(content).__name__}, expected a dict keyed by video name; download it again"
        )
    return list(content.items())


def _frame_labels(value: Any, path: Path, name: str) -> np.ndarray:
    """Convert an array (frames,) or (1, frames) to frame labels, int8 (frames,)."""
    labels = np.asarray(value)
    if labels.ndim == 2 and 1 in labels.shape:
        labels = labels.ravel()
    if labels.ndim != 1 or labels.dtype.kind not in "biuf" or not np.isin(labels, (0, 1)).all():
        raise DatasetError(f"{path}: {name} has labels {labels.dtype} {labels.shape}; expected one 0 or 1 per frame")
    return labels.astype(np.int8)


def _video_label(value: Any, path: Path, name: str) -> float:
    """Parse a video-level label: a class index, or 1.0 or 0.0."""
    label = np.asarray(value)
    if label.size != 1 or label.dtype.kind not in "biuf":
        raise DatasetError(f"{path}: {name} has the label {value!r}; expected a number")
    return float(label.ravel()[0])
