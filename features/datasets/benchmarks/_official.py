"""What a result must follow to be comparable with a benchmark's published ones: its videos and its metric."""

from collections import Counter

from features.datasets._holdout import HoldOut, scored_split, whole_dataset
from features.datasets.base import Dataset, OfficialCounts, Split
from features.datasets.benchmarks.base_numbered import NumberedBenchmark
from features.datasets.benchmarks.base_pose import PoseDataset
from features.datasets.benchmarks.base_weak import WeakDataset
from features.datasets.benchmarks.xd_violence import XdViolence


def official_videos(dataset: Dataset) -> dict[Split, int]:
    """Return how many videos each split of the complete benchmark has. Empty for other datasets."""
    if isinstance(dataset, HoldOut):
        whole = official_videos(dataset.whole)
        train = max(whole.get("train", 0), sum(video.split == "train" for video in dataset.whole.videos()))
        return whole | {"train": train} if scored_split(dataset) == "test" else {"train": train - len(dataset.held_out)}
    if isinstance(dataset, NumberedBenchmark):
        return {"train": dataset.published.clips["training"], "test": dataset.published.clips["test"]}
    if isinstance(dataset, WeakDataset):
        listed = Counter(entry.split for entry in dataset.entries.values())
        releases = [dataset.published] if dataset.published else []
    elif isinstance(dataset, PoseDataset):
        listed, releases = Counter(clip.split for clip in dataset.clips.values()), list(dataset.published)
    else:
        return {}
    nearest = min(
        releases,
        key=lambda totals: abs(totals.train - listed["train"]) + abs(totals.test - listed["test"]),
        default=OfficialCounts(0, 0),
    )
    return {"train": max(listed["train"], nearest.train), "test": max(listed["test"], nearest.test)}


def ranks_by_ap(dataset: Dataset) -> bool:
    """Return whether the benchmark's papers lead with the AP instead of the AUC."""
    return isinstance(whole_dataset(dataset), XdViolence)
