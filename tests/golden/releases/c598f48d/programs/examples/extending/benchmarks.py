"""Three invented benchmarks, one for each base class. Their frame labels are npy files of 0 and 1."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from features.errors import DatasetError
from features.plugin import (
    Annotation,
    BenchmarkTotals,
    ClipLayout,
    LabelSet,
    MaskFile,
    NumberedBenchmark,
    OfficialCounts,
    PoseClip,
    PoseDataset,
    Split,
    WeakDataset,
    WeakEntry,
    abnormal_runs,
    reading,
)

SPLITS: tuple[Split, ...] = ("train", "test")


class Street(NumberedBenchmark):
    """Numbered clips: `train/01.mp4`, `test/01.mp4` and its `labels/01.npy`."""

    name, title = "street", "Street"
    layouts = (ClipLayout("train/01.mp4", "train", "test", r"(\d+)", r"(\d+)", files=True),)
    bases = (".",)
    published = BenchmarkTotals(
        train_clips=4, train_lengths=(), test_lengths=(14, 14, 14), height=72, width=96, abnormal={}
    )

    def video_id(self, split: Split, number: int) -> str:
        """Return an ID such as `test/01`."""
        return f"{split}/{number:02d}"

    def label_places(self) -> Sequence[Path]:
        """Return the folders to search for labels."""
        return [self.folder / "labels"]

    def intervals_in(self, place: Path) -> LabelSet:
        """Return the frame labels by clip number."""
        return LabelSet("npy files", {int(file.stem): MaskFile(file) for file in place.glob("[0-9][0-9].npy")})

    def masks_in(self, place: Path) -> None:
        """Return None, since the benchmark has no pixel masks."""


class Shops(WeakDataset):
    """`train.txt` and `test.txt` have lines such as `till3 theft` or `door1 normal`.

    The base class finds `till3.mp4` or `clips/till3.npy`. A test video also has `labels/till3.npy`.
    """

    name, title = "shops", "Shops"
    expected = "train.txt and test.txt"
    published = OfficialCounts(train=4, test=3)
    headline_metric = "ap"
    size, fps = (72, 96), 25.0

    def listed(self, places: Sequence[Path]) -> Sequence[WeakEntry]:
        """Read the lists in these folders."""
        entries = []
        for split in SPLITS:
            for file in (file for place in places for file in place.glob(f"{split}.txt")):
                with reading(file, "list of videos", DatasetError, "expected a name and a class on each line"):
                    classes = dict(line.split() for line in file.read_text(encoding="utf-8").splitlines())
                entries += [self._entry(name, split, category) for name, category in classes.items()]
        return entries

    def _entry(self, name: str, split: Split, category: str) -> WeakEntry:
        if split == "train":
            return WeakEntry(name, split, Annotation(category))
        if self.options.labels == "none":
            return WeakEntry(name, split, None)
        labels = MaskFile(self.folder / "labels" / f"{name}.npy").read()
        return WeakEntry(name, split, Annotation(category, abnormal_runs(labels)), len(labels), exact=True)


class Station(PoseDataset):
    """Tracked poses without videos: `train/hall1.json`, `test/hall2.json` and its `labels/hall2.npy`."""

    name, title = "station", "Station"
    expected = "train/*.json and test/*.json"
    published = (OfficialCounts(train=4, test=3),)
    size, fps = (72, 96), 25.0

    def find(self, root: Path) -> Mapping[str, PoseClip]:
        """Return the clips by ID, training clips first."""
        labels = {file.stem: MaskFile(file) for file in root.glob("labels/*.npy")}
        return {
            f"{split}/{file.stem}": PoseClip(
                split, poses=file, labels=labels.get(file.stem) if split == "test" else None
            )
            for split in SPLITS
            for file in sorted(root.glob(f"{split}/*.json"))
        }
