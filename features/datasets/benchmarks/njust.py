"""NJUST-Anomaly (Yang et al.): videos with poses from CenterNet, DeepSORT and PPNet."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from features.datasets.annotations.labels import MaskFile
from features.datasets.base import OfficialCounts, Split
from features.datasets.benchmarks.base_pose import PoseClip, PoseDataset, SizedOptions
from features.datasets.discovery.videos import find_clip_files, find_clip_videos, format_ranges
from features.datasets.sources import DataSource

NUMBER = r"\d+"
SPLITS: tuple[Split, ...] = ("train", "test")


class Njust(PoseDataset):
    """NJUST-Anomaly. IDs: `train/1`, `test/15`, in numeric order.

    `root` is the folder with `train` and `test`. Options: `SizedOptions`. The frame size and rate are not documented,
    so poses without their videos need the option `size`.
    """

    name = "njust"
    title = "NJUST-Anomaly"
    offers = SizedOptions
    options: SizedOptions
    expected = "130 training and 15 test clips, as train/videos/1.mp4 with train/pose/1.json and test/mask/1.npy,"
    _label_layout = "test/mask/CLIP.npy"
    # From the dataset's current README and its earlier version.
    published = (OfficialCounts(130, 15), OfficialCounts(107, 30))

    def data_sources(self) -> Sequence[DataSource]:
        """Return the authors' share."""
        url = "https://pan.baidu.com/s/1TT8Qn0Q8nkhxOeY5_QaiRg"
        return [
            DataSource("train/ and test/", url, ("videos", "poses", "labels"), note="use a browser, with code wpbj")
        ]

    def find(self, root: Path) -> Mapping[str, PoseClip]:
        """Find the clips of both splits. Raises DatasetError if videos, poses and masks cover different clips."""
        clips = {}
        for split in SPLITS:
            videos = _by_number(find_clip_videos([root / split / "videos"], NUMBER))
            poses = _by_number(find_clip_files([root / split / "pose"], NUMBER, ".json"))
            masks = _by_number(find_clip_files([root / split / "mask"], NUMBER, ".npy")) if split == "test" else {}
            self._cross_check(split, {"videos": videos, "pose": poses, "mask": masks})
            for number in sorted({*videos, *poses}):
                labels = MaskFile(masks[number]) if number in masks else None
                clips[f"{split}/{number}"] = PoseClip(split, videos.get(number), poses.get(number), labels)
        return clips

    def _cross_check(self, split: Split, folders: Mapping[str, Mapping[int, Path]]) -> None:
        """Raise DatasetError if a non-empty folder lacks clips that the other folders have."""
        numbers = set().union(*folders.values())
        for folder, files in folders.items():
            missing = sorted(numbers - set(files))
            if files and missing:
                raise self._missing_data(
                    f"dataset {self.name!r}: {split}/{folder} has {len(files)} of the {len(numbers)} clips of "
                    f"{split} (missing: {format_ranges(missing)}); add them, or set another 'root'"
                )


def _by_number(by_name: Mapping[str, Path]) -> dict[int, Path]:
    """Key the paths by their names converted to integers."""
    return {int(name): path for name, path in by_name.items()}
