"""Skeleton trajectories released by Morais et al. (CVPR 2019): HR-ShanghaiTech and HR-Avenue."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Literal

import numpy as np
from pydantic import Field

from features.datasets.annotations.labels import FrameLabels, MaskFile
from features.datasets.base import OfficialCounts, Split
from features.datasets.benchmarks.base_pose import PoseClip, PoseDataset, PoseDatasetOptions, join_clips
from features.datasets.benchmarks.shanghaitech import FPS, HEIGHT, HR_TOTALS, WIDTH, camera_of
from features.datasets.discovery.videos import find_clip_files
from features.datasets.notes import NOT_COMPARABLE
from features.datasets.sources import DataSource

FOLDERS: Mapping[Split, str] = {"train": "training", "test": "testing"}
# (height, width), by which the reference code normalises coordinates, and frame rate.
SIZE_AND_FPS = {"shanghaitech": ((HEIGHT, WIDTH), FPS), "avenue": ((360, 640), 25.0)}
TITLES = {"shanghaitech": "HR-ShanghaiTech", "avenue": "HR-Avenue"}
# A pseudo-camera that repeats the training videos of all cameras, for training a single model.
UNION_FOLDER = "00"
# The number of cameras with test clips, over which published results are computed.
NUM_TEST_CAMERAS = 12
NAME = r"\d\d_\d{2,4}"
MASK_FOLDERS = ("testing/frame_level_masks", "testing/test_frame_mask")
# The release has skeletons of 323 of ShanghaiTech's 330 training videos.
_SHANGHAITECH_TOTALS = (replace(HR_TOTALS, train=323), HR_TOTALS)
# Test video -> the half-open, 0-based intervals that HR-Avenue leaves out. The released labels do not mark them; only
# the authors' evaluation does (RomeroBarata/skeleton_based_anomaly_detection, tbad/combined_model/evaluate.py).
_AVENUE_EXCLUDED = {
    1: ((75, 121), (390, 437), (864, 911), (931, 1001)),
    2: ((272, 320), (723, 764)),
    3: ((293, 341),),
    6: ((561, 625), (814, 1007)),
    16: ((728, 740),),
}
_AVENUE_TOTALS = OfficialCounts(16, 21, frames=15324, abnormal=3209)  # 14,708 of the frames keep their label


@dataclass(frozen=True)
class _HrAvenueLabels(MaskFile):
    """Avenue's frame labels, unknown (-1) in the frames that HR-Avenue leaves out."""

    def read(self) -> np.ndarray:
        labels = super().read()
        video = int(self.path.stem.partition("_")[2])
        for start, stop in _AVENUE_EXCLUDED.get(video, ()):
            labels[start:stop] = -1
        return labels


class TrajectoriesOptions(PoseDatasetOptions):
    """Options of the trajectory datasets."""

    part: Literal["shanghaitech", "avenue"] = Field(
        "shanghaitech", description="`shanghaitech`: 856x480 at 24 frames per second; `avenue`: 640x360 at 25"
    )
    masks: Path | None = Field(None, description="folder of the frame masks, if they are not under root")
    union: bool = Field(False, description="read training videos only from the folder `00`, which combines all cameras")
    frames: Literal["all", "hr"] = Field(
        "hr",
        description="`hr` evaluates the frames that papers use: all of HR-ShanghaiTech's, and all but 616 of Avenue's",
    )


class TrajectoryDataset(PoseDataset):
    """HR-ShanghaiTech or HR-Avenue (option `part`), named `hr-shanghaitech` or `hr-avenue`.

    IDs combine camera and video: `training/01_001`, `testing/01_0014`. `root` is the folder with `training` and
    `testing`, or its parent. A video is a folder with one CSV file per person; there are no frames. Options:
    `TrajectoriesOptions`.
    """

    name = "trajectories"
    offers = TrajectoriesOptions
    options: TrajectoriesOptions
    expected = "trajectories, as testing/trajectories/01/0014/0001.csv with testing/frame_level_masks/01/01_0014.npy,"
    _label_layout = "testing/frame_level_masks/CAMERA/CLIP.npy"

    def __init__(self, root: Path | None, work: Path, **options: Any) -> None:
        super().__init__(root, work, **options)
        self.name = f"hr-{self.options.part}"
        self.title = TITLES[self.options.part]
        self._label_type: type[MaskFile] = MaskFile
        if self.options.part == "shanghaitech":
            self.published = _SHANGHAITECH_TOTALS
        elif self.options.frames == "hr":
            self.published, self._label_type = (_AVENUE_TOTALS,), _HrAvenueLabels
        self.size, self.fps = SIZE_AND_FPS[self.options.part]
        self._unmatched_masks: list[str] = []

    def data_sources(self) -> Sequence[DataSource]:
        """Return the authors' repository."""
        url = "https://github.com/RomeroBarata/skeleton_based_anomaly_detection"
        return [DataSource(f"{self.title}/", url, ("poses", "labels"), note="follow the link in its README")]

    def find(self, root: Path) -> Mapping[str, PoseClip]:
        """Find the videos in the first base folder that has any."""
        for base in (root, root / self.title):
            folders: dict[Split, dict[str, Path]] = {
                "train": dict(_find_trajectory_folders(base / "training" / "trajectories", self.options.union)),
                "test": dict(_find_trajectory_folders(base / "testing" / "trajectories")),
            }
            if any(folders.values()):
                masks = self._masks(base)
                self._unmatched_masks = sorted(set(masks) - set(folders["test"]))
                labels: dict[str, FrameLabels] = {name: self._label_type(path) for name, path in masks.items()}
                return join_clips(FOLDERS, {"train": {}, "test": {}}, folders, labels)
        return {}

    def _masks(self, base: Path) -> dict[str, Path]:
        """Return clip name -> frame mask, from one folder or from per-camera subfolders."""
        chosen = self.option_folder("masks")
        parents = [chosen] if chosen else [base / subfolder for subfolder in MASK_FOLDERS]
        return find_clip_files(
            (folder for parent in parents for folder in (parent, *parent.glob("[0-9][0-9]"))), NAME, ".npy"
        )

    def camera(self, video_id: str) -> str:
        """Return the first number in a video's name."""
        camera = camera_of(video_id)
        return "" if camera == UNION_FOLDER else camera

    def notes(self) -> list[str]:
        """Add notes on missing cameras, on Avenue's frames, and on masks that have no trajectories."""
        notes = super().notes()
        cameras = sorted({name.split("/")[1][:2] for name, clip in self.clips.items() if clip.split == "test"})
        if self.options.part == "shanghaitech" and len(cameras) < NUM_TEST_CAMERAS:
            notes.append(
                f"test clips from cameras {', '.join(cameras)} only; published results cover {NUM_TEST_CAMERAS} cameras"
            )
        if self.options.part == "avenue" and self.options.frames == "all" and self.options.labels != "none":
            notes.append(f"HR-Avenue's papers leave out 616 frames, so results on all are {NOT_COMPARABLE} ones")
        if self._unmatched_masks:
            notes.append(f"masks without trajectories are skipped: {', '.join(self._unmatched_masks)}")
        return notes


def _find_trajectory_folders(folder: Path, union: bool = False) -> Iterator[tuple[str, Path]]:
    """Yield (name, trajectory folder): test folder `01/0014` is `01_0014`, training `01/01_001` is `01_001`."""
    for camera in sorted(folder.glob("[0-9][0-9]")):
        if (camera.name == UNION_FOLDER) == union:
            for video in sorted(camera.iterdir()):
                if video.is_dir() and not video.name.startswith("."):
                    yield video.name if "_" in video.name else f"{camera.name}_{video.name}", video
