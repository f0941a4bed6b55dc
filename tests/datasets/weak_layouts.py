"""Writers of small lists, annotations and feature files in the layouts of weakly supervised datasets."""

import pickle
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

import numpy as np

from features.datasets.base import Dataset, Split, Video


def features(folder: Path, clips: Mapping[str, int], channels: int = 4) -> None:
    """Write one npy file of shape (clips, channels) per video."""
    folder.mkdir(parents=True, exist_ok=True)
    for number, (name, count) in enumerate(clips.items()):
        np.save(folder / f"{name}.npy", np.full((count, channels), number, np.float32))


def lines(path: Path, *listed: str, ends: str = "\n") -> None:
    """Write lines to a text file."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes("".join(line + ends for line in listed).encode())


def pickled(path: Path, content: object) -> None:
    """Write a pickle."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(pickle.dumps(content))


def by_id(dataset: Dataset) -> dict[str, Video]:
    """Return a dataset's videos by ID."""
    return {video.id: video for video in dataset.videos()}


def ids(dataset: Dataset) -> list[str]:
    """Return the video IDs in order."""
    return [video.id for video in dataset.videos()]


def of_split(dataset: Dataset, split: Split) -> list[Video]:
    """Return the videos of one split."""
    return [video for video in dataset.videos() if video.split == split]


def totals(labels: Iterable[np.ndarray | None]) -> tuple[int, int]:
    """Return the numbers of frames and of abnormal frames."""
    arrays: Sequence[np.ndarray] = [array for array in labels if array is not None]
    return sum(map(len, arrays)), sum(int((array == 1).sum()) for array in arrays)


TRAIN = [{"name": "01_0014", "label": 1}, {"name": "01_002", "label": 0}]
TEST = [{"name": "01_0015", "label": 1, "frames": 5}, {"name": "01_001", "label": 0, "frames": 40}]


def feature_file(root: Path, video: str, clips: int, inside: str = "i3d/combine") -> None:
    folder = root / "features_video" / inside / video
    folder.mkdir(parents=True)
    np.save(folder / "feature.npy", np.zeros((clips, 4), np.float32))
