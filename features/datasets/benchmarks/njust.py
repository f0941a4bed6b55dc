"""NJUST-Anomaly (Yang et al.), videos with poses of CenterNet, DeepSORT and PPNet."""

from collections.abc import Mapping
from pathlib import Path

from features.datasets.annotations.labels import MaskFile
from features.datasets.base import Split, Totals
from features.datasets.benchmarks.base_pose import PosedClip, PosedClips, SizedOptions
from features.datasets.discovery.videos import named, pictures, ranges
from features.errors import DatasetError

NUMBER = r"\d+"
SPLITS: tuple[Split, ...] = ("train", "test")


class Njust(PosedClips):
    """NJUST-Anomaly. Ids: `train/1`, `test/15`, by number.

    `root` is the folder with `train` and `test`. Options: `SizedOptions`; neither size nor frame rate are published,
    so that poses without their videos need the option `size`.
    """

    name = "njust"
    title = "NJUST-Anomaly"
    offers = SizedOptions
    options: SizedOptions
    expected = "130 training and 15 test clips, as train/videos/1.mp4 with train/pose/1.json and test/mask/1.npy,"
    # The README of today, and the earlier one.
    published = (Totals(130, 15), Totals(107, 30))

    def find(self, root: Path) -> Mapping[str, PosedClip]:
        """The clips of both splits. Raises DatasetError where videos, poses and masks are of other clips."""
        found = {}
        for split in SPLITS:
            videos = _by_number(pictures([root / split / "videos"], NUMBER))
            poses = _by_number(named([root / split / "pose"], NUMBER, ".json"))
            masks = _by_number(named([root / split / "mask"], NUMBER, ".npy")) if split == "test" else {}
            self._cross_check(split, {"videos": videos, "pose": poses, "mask": masks})
            for number in sorted({*videos, *poses}):
                labels = MaskFile(masks[number]) if number in masks else None
                found[f"{split}/{number}"] = PosedClip(split, videos.get(number), poses.get(number), labels)
        return found

    def _cross_check(self, split: Split, folders: Mapping[str, Mapping[int, Path]]) -> None:
        """Raise DatasetError where a folder that is not empty lacks clips of the others."""
        numbers = set().union(*folders.values())
        for folder, found in folders.items():
            missing = sorted(numbers - set(found))
            if found and missing:
                raise DatasetError(
                    f"dataset {self.name!r}: {split}/{folder} holds {len(found)} of the {len(numbers)} clips of "
                    f"{split} (missing: {ranges(missing)}); add them, or remove the others"
                )


def _by_number(found: Mapping[str, Path]) -> dict[int, Path]:
    return {int(name): path for name, path in found.items()}
