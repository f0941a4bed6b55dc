"""What the steps of a cube trainer depend on, and what each such trainer requires of it."""

import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from features.datasets.base import NORMAL, Split
from features.exchange.trainers.cubes.files import DatasetPaths
from features.exchange.trainers.expected_files import Expected, ExpectedContents
from features.exchange.trainers.steps import Obstacle
from features.store.lookup.video_metadata import VideoMetadata


@dataclass(frozen=True)
class CubeDataset:
    """A dataset with cubes, of which `out` may hold only some kinds so far.

    train         the training videos, if the trainer reads them
    test          folder name -> test video, in the trainer's order
    cubes         split that the trainer reads -> its number of cubes
    least_corner  the smallest coordinate of a box, or 0 if none is negative
    order         the list of the test videos
    cube_files    what the export of the cubes leaves in `out`
    """

    out: Path
    place: DatasetPaths
    train: Sequence[VideoMetadata]
    test: Mapping[str, VideoMetadata]
    cubes: Mapping[Split, int]
    least_corner: float
    order: Path
    cube_files: Sequence[Expected]
    write_labels: Callable[[Path, DatasetPaths, Mapping[str, np.ndarray]], Path]

    @property
    def labels(self) -> dict[str, np.ndarray]:
        """Folder name -> frame labels, for the test videos whose labels are all known."""
        labels = {name: video.labels for name, video in self.test.items()}
        return {name: values for name, values in labels.items() if values is not None and (values >= 0).all()}

    def label_files(self) -> ExpectedContents:
        """Return what the export of these very labels leaves in `out`."""
        with tempfile.TemporaryDirectory() as scratch:
            written = self.write_labels(Path(scratch), self.place, self.labels)
            folder = written if written.is_dir() else written.parent
            files = {file.name: file.read_bytes() for file in sorted(folder.iterdir())}
            return ExpectedContents(self.out / folder.relative_to(scratch), files)


def is_abnormal(video: VideoMetadata) -> bool:
    """Return whether a video has an abnormal class or frame. With only a class, its frame labels may all be -1."""
    has_abnormal_frame = video.labels is not None and bool((video.labels == 1).any())
    return has_abnormal_frame or video.category not in ("", NORMAL)


def require_cubes(dataset: CubeDataset) -> Iterator[Obstacle]:
    """Yield an obstacle for each split that has no videos, or no boxes in them."""
    videos = {"train": dataset.train, "test": dataset.test}
    for split, cubes in dataset.cubes.items():
        if not videos[split]:
            yield Obstacle(
                f"it needs {split} videos, but there are none; move some to {split}/, or mark them in split.csv"
            )
        if not cubes:
            yield Obstacle(f"the {split} videos have no boxes, and so no cubes; choose other 'boxes' in the config")


def require_labels(dataset: CubeDataset, first: int = 0) -> Iterator[Obstacle]:
    """Require an AUC on the test videos, whose frames count from `first` on."""
    labels = dataset.labels
    if unknown := [video.id for name, video in dataset.test.items() if name not in labels]:
        yield Obstacle(f"it needs a label for each test frame, but {unknown[0]} lacks some; label it, and run again")
    if len({int(label) for values in labels.values() for label in np.unique(values[first:])}) < 2:
        yield Obstacle("its AUC needs both normal and abnormal test frames; add or label some, and run again")
