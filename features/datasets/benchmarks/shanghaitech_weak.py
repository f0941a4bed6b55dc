"""ShanghaiTech Campus in the split for weak supervision (Zhong et al., CVPR 2019): anomalies in training, too."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import ClassVar

from pydantic import Field

from features.datasets.annotations.clip_labels import runs_of
from features.datasets.annotations.labels import MaskFile
from features.datasets.annotations.video_lists import first_file, read_json, read_rows, whole_numbers
from features.datasets.base import ABNORMAL, NORMAL, Annotation, Split, Totals
from features.datasets.benchmarks.base_weak import ListedVideo, WeakOptions, WeakVideos, known_frames
from features.datasets.benchmarks.shanghaitech import (
    BASES,
    FPS,
    FRAME_MASKS,
    HEIGHT,
    NAME,
    PICTURES,
    WIDTH,
    camera_of,
    first_pictures,
)
from features.datasets.discovery.videos import named
from features.errors import DatasetError
from features.utils.safe_read import reading

SPLIT_FILE = "weak_split.json"
# MIST's lists, which also say how long normal test videos are; RTFM's, which hold paths of its files.
LISTS: Mapping[Split, Sequence[str]] = {
    "train": ("SH_Train_new.txt", "SH_Train.txt", "shanghai-i3d-train-10crop.list"),
    "test": ("SH_Test_NEW.txt", "SH_Test.txt", "shanghai-i3d-test-10crop.list"),
}


class ShanghaiTechWeakOptions(WeakOptions):
    """Options of ShanghaiTech's weak split."""

    masks: Path | None = Field(None, description="folder of the frame masks, if they do not lie below root")
    supervised: bool = Field(
        False,
        description="abnormal training videos say which of their frames are abnormal; only models that need it (`lad`) "
        "are told",
    )


class ShanghaiTechWeak(WeakVideos):
    """ShanghaiTech's 238 training and 199 test videos of the weak split. Ids: `train/01_0014`, `test/01_0015`.

    Only videos of the original test set have four digits after the camera, and each of them is abnormal. So a video's
    label does not depend on its line in a list. Options: `ShanghaiTechWeakOptions`.
    """

    name = "shanghaitech-weak"
    offers = ShanghaiTechWeakOptions
    options: ShanghaiTechWeakOptions
    title = "ShanghaiTech's weak split"
    expected: ClassVar[str] = f"{SPLIT_FILE}, or a pair of lists such as {' and '.join(LISTS[s][0] for s in LISTS)},"
    # Videos by the lists of tianyu0207/RTFM @cf938f4 and fjchange/MIST_VAD @d720cab; frames by masks and MIST's list.
    published = Totals(238, 199, frames=141870, abnormal=7962)
    size, fps = (HEIGHT, WIDTH), FPS

    def listed(self, places: Sequence[Path]) -> Sequence[ListedVideo]:
        """The videos of `weak_split.json`, else of a pair of lists."""
        masks = self._masks()
        return [self._listed(split, name, frames, masks) for split, name, frames in _read_lists(places)]

    def _masks(self) -> Mapping[str, Path]:
        root, chosen = self.folder, self.option_folder("masks")
        folders = [chosen] if chosen else [root / base / inside for base in BASES for inside in FRAME_MASKS]
        return next(filter(None, (named([folder], NAME, ".npy") for folder in folders)), {})

    def _listed(self, split: Split, name: str, frames: int | None, masks: Mapping[str, Path]) -> ListedVideo:
        if split == "test" and self.options.labels == "none":
            return ListedVideo(name, split, None, frames)
        if not is_abnormal(name):
            return ListedVideo(name, split, Annotation(NORMAL), frames)
        known = MaskFile(masks[name]) if name in masks else None
        wanted = split == "test" or self.options.supervised
        if known is None and wanted:
            raise DatasetError(
                f"dataset {self.name!r}: {name} is an abnormal {split} video without a frame mask; add "
                f"test_frame_mask/{name}.npy, say where with masks: FOLDER, or set labels: none"
            )
        runs = runs_of(known.read()) if known and wanted else None
        if known and runs == ():
            raise DatasetError(
                f"dataset {self.name!r}: no frame is abnormal in {known.path}, the mask of an abnormal video"
            )
        return ListedVideo(
            name, split, Annotation(ABNORMAL, runs), known.frames() if known else frames, known is not None
        )

    def pictures(self, root: Path) -> Mapping[str, Path]:
        """Video name -> its file or folder in the official archive, of both of its splits; else in any folder."""
        for base in (root / inside for inside in BASES):
            found = {name: path for places in PICTURES.values() for name, path in first_pictures(base, places).items()}
            if found:
                return found
        return super().pictures(root)

    def camera(self, video_id: str) -> str:
        """The first number of a video's name."""
        return camera_of(video_id)

    def notes(self) -> list[str]:
        """Whether models learn from the abnormal frames of training videos."""
        supervised = ["models that need it are told which frames of training videos are abnormal"]
        return [*super().notes(), *(supervised if self.options.supervised else [])]


def is_abnormal(name: str) -> bool:
    """Whether a video is one of the original test set, all of which are abnormal somewhere."""
    return len(name.split("_")[1]) == 4


def _read_lists(places: Sequence[Path]) -> list[tuple[Split, str, int | None]]:
    """(split, video, frames where the list says) in the order of the lists; [] where there are none."""
    path = first_file(places, [SPLIT_FILE])
    if path is not None:
        return _read_split(path)
    found: list[tuple[Split, str, int | None]] = []
    for split, names in LISTS.items():
        path = first_file(places, names)
        if path is None:
            return []
        for name, cells in read_rows(path, NAME):
            _, *frames = whole_numbers(cells, f"{path}: {name}") or [0]
            # MIST's list gives abnormal videos no length, or that of the normal video before them.
            known = known_frames(frames[0], f"{path}: {name}") if frames and not is_abnormal(name) else None
            found.append((split, name, known))
    return found


def _read_split(path: Path) -> list[tuple[Split, str, int | None]]:
    splits: tuple[Split, Split] = ("train", "test")
    advice = 'expected lists train and test of {"name": "01_0014", "frames": 265}'
    with reading(path, "JSON file of videos", DatasetError, advice):
        lists = read_json(path)
        found = [(split, str(video["name"]), video.get("frames")) for split in splits for video in lists[split]]
    for _, name, _ in found:
        if not re.fullmatch(NAME, name):
            raise DatasetError(f"{path}: {name!r} is no video of ShanghaiTech, such as 01_0014; get it again")
    return [(split, name, known_frames(frames, f"{path}: {name}")) for split, name, frames in found]
