"""The weakly supervised split of ShanghaiTech Campus (Zhong et al., CVPR 2019), with anomalies in training."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import ClassVar

from pydantic import Field

from features.datasets.annotations.clip_labels import labels_to_intervals
from features.datasets.annotations.labels import MaskFile
from features.datasets.annotations.video_lists import first_file, parse_integers, read_json, read_rows
from features.datasets.base import ABNORMAL, NORMAL, Annotation, OfficialCounts, Split
from features.datasets.benchmarks.base_weak import WeakDataset, WeakEntry, WeakOptions, optional_frame_count
from features.datasets.benchmarks.downloads import SHANGHAITECH_ARCHIVE, github_file
from features.datasets.benchmarks.shanghaitech import (
    BASES,
    CLIP_NAME,
    FPS,
    FRAME_MASKS,
    HEIGHT,
    VIDEO_FOLDERS,
    WIDTH,
    ShanghaiTech,
    camera_of,
    find_first_videos,
)
from features.datasets.discovery.videos import find_clip_files
from features.datasets.sources import DataSource
from features.errors import DatasetError
from features.utils.readers.safe_read import reading

SPLIT_FILE = "weak_split.json"
# MIST's lists, which also give the lengths of normal test videos, and RTFM's lists of feature paths.
LISTS: Mapping[Split, Sequence[str]] = {
    "train": ("SH_Train_new.txt", "SH_Train.txt", "shanghai-i3d-train-10crop.list"),
    "test": ("SH_Test_NEW.txt", "SH_Test.txt", "shanghai-i3d-test-10crop.list"),
}
_LIST_REPOSITORY = "jx-zhong-for-academic-purpose/GCN-Anomaly-Detection", "2eb51b56b93271f7a140b0d5d406bc1f3c37e275"
_LIST_DIGESTS = {
    "train": "ea8a43bc2cf7353d3ac16c0707d48c97571b7d000e83d46b747ba08ce0aa7783",
    "test": "3480f2401cc5659204bcfb317c891554a434a34eda384ae6b34fcee6364565a3",
}
_FEATURES = DataSource(
    "features in clips/",
    "https://drive.google.com/file/d/193jToyF8F5rv1SCgRiy_zbW230OrVkuT",
    ("clips",),
    note="a third party's I3D features: AR-Net's dataset.tar; set provenance: arnet",
)


class ShanghaiTechWeakOptions(WeakOptions):
    """Options of ShanghaiTech's weak split."""

    masks: Path | None = Field(None, description="folder of the frame masks, if they are not under root")
    supervised: bool = Field(
        False,
        description="provide frame labels of abnormal training videos to the models that need them, such as `lad`",
    )


class ShanghaiTechWeak(WeakDataset):
    """The weak split of ShanghaiTech: 238 training and 199 test videos. IDs: `train/01_0014`, `test/01_0015`.

    Only videos of the original test set have four digits after the camera, and all of them are abnormal. A video's
    label therefore follows from its name, not from its position in a list. Options: `ShanghaiTechWeakOptions`.
    """

    name = "shanghaitech-weak"
    offers = ShanghaiTechWeakOptions
    options: ShanghaiTechWeakOptions
    title = "ShanghaiTech's weak split"
    expected: ClassVar[str] = f"{SPLIT_FILE}, or a pair of lists such as {' and '.join(LISTS[s][0] for s in LISTS)},"
    # Videos from the lists of tianyu0207/RTFM @cf938f4 and fjchange/MIST_VAD @d720cab; frames from masks and MIST's
    # list.
    published = OfficialCounts(238, 199, frames=141870, abnormal=7962)
    size, fps = (HEIGHT, WIDTH), FPS
    _shared_roots = ShanghaiTech._shared_roots

    def data_sources(self) -> Sequence[DataSource]:
        """Return the official archive, which also has the masks, a page of features, and the missing lists."""
        archive = (
            replace(SHANGHAITECH_ARCHIVE, holds=("labels",))
            if self._config_facts.inputs == {"clips"}
            else SHANGHAITECH_ARCHIVE
        )
        folders = self.list_folders(self.root) if self.root else ()
        return [archive, _FEATURES, *(_list_source(split) for split in LISTS if not first_file(folders, LISTS[split]))]

    def listed(self, places: Sequence[Path]) -> Sequence[WeakEntry]:
        """Read the videos from `weak_split.json`, or else from a pair of lists."""
        masks = self._find_frame_masks()
        return [self._build_entry(split, name, frames, masks) for split, name, frames in _read_lists(places)]

    def _find_frame_masks(self) -> Mapping[str, Path]:
        root = self.folder
        chosen = self.option_folder("masks")
        folders = [chosen] if chosen else [root / base / inside for base in BASES for inside in FRAME_MASKS]
        return next(filter(None, (find_clip_files([folder], CLIP_NAME, ".npy") for folder in folders)), {})

    def _build_entry(self, split: Split, name: str, frames: int | None, masks: Mapping[str, Path]) -> WeakEntry:
        """Build a video's entry, annotated from its name and frame mask."""
        if split == "test" and self.options.labels == "none":
            return WeakEntry(name, split, None, frames)
        if not is_abnormal(name):
            return WeakEntry(name, split, Annotation(NORMAL), frames)
        mask = MaskFile(masks[name]) if name in masks else None
        needs_frames = split == "test" or self.options.supervised
        if mask is None and needs_frames:
            raise self._missing_data(
                f"dataset {self.name!r}: {name} is an abnormal {split} video without a frame mask; add "
                f"test_frame_mask/{name}.npy, set masks: FOLDER, or set labels: none",
                "labels",
                folder=self.options.masks,
            )
        runs = labels_to_intervals(mask.read()) if mask and needs_frames else None
        if mask and runs == ():
            raise DatasetError(
                f"dataset {self.name!r}: no frame is abnormal in {mask.path}, the mask of an abnormal video"
            )
        return WeakEntry(name, split, Annotation(ABNORMAL, runs), mask.frames() if mask else frames, mask is not None)

    def pictures(self, root: Path) -> Mapping[str, Path]:
        """Return name -> video from both splits of the official archive, or else from anywhere under the root."""
        for base in (root / subfolder for subfolder in BASES):
            videos = {
                name: path
                for folders in VIDEO_FOLDERS.values()
                for name, path in find_first_videos(base, folders).items()
            }
            if videos:
                return videos
        return super().pictures(root)

    def camera(self, video_id: str) -> str:
        """Return the first number in a video's name."""
        return camera_of(video_id)

    def notes(self) -> list[str]:
        """Add a note if frame labels of training videos are provided."""
        supervised = ["models that need them receive the frame labels of training videos"]
        return [*super().notes(), *(supervised if self.options.supervised else [])]


def _list_source(split: Split) -> DataSource:
    name = f"SH_{split.title()}.txt"
    url = github_file(*_LIST_REPOSITORY, f"ShanghaiTech_new_split/{name}")
    return DataSource(name, url, ("lists",), sha256=_LIST_DIGESTS[split])


def is_abnormal(name: str) -> bool:
    """Return whether a video is from the original test set, in which every video contains an anomaly."""
    return len(name.split("_")[1]) == 4


def _read_lists(places: Sequence[Path]) -> list[tuple[Split, str, int | None]]:
    """Read (split, video, frame count or None) in list order; empty if there are no lists."""
    path = first_file(places, [SPLIT_FILE])
    if path is not None:
        return _read_split(path)
    rows: list[tuple[Split, str, int | None]] = []
    for split, names in LISTS.items():
        path = first_file(places, names)
        if path is None:
            return []
        for name, cells in read_rows(path, CLIP_NAME):
            _, *frames = parse_integers(cells, f"{path}: {name}") or [0]
            # For abnormal videos, MIST's list gives no length, or that of the preceding normal video.
            length = optional_frame_count(frames[0], f"{path}: {name}") if frames and not is_abnormal(name) else None
            rows.append((split, name, length))
    return rows


def _read_split(path: Path) -> list[tuple[Split, str, int | None]]:
    """Read (split, video name, frame count or None) for each video from the JSON split file."""
    splits: tuple[Split, Split] = ("train", "test")
    advice = 'expected lists train and test of {"name": "01_0014", "frames": 265}'
    with reading(path, "JSON file of videos", DatasetError, advice):
        lists = read_json(path)
        rows = [(split, str(video["name"]), video.get("frames")) for split in splits for video in lists[split]]
    for _, name, _ in rows:
        if not re.fullmatch(CLIP_NAME, name):
            raise DatasetError(f"{path}: {name!r} is not a ShanghaiTech video name such as 01_0014; download it again")
    return [(split, name, optional_frame_count(frames, f"{path}: {name}")) for split, name, frames in rows]
