"""The split sizes of a benchmark's releases."""

from collections.abc import Sequence

from features.datasets.base import OfficialCounts, Split


def complete_splits(listed: Sequence[Split], releases: Sequence[OfficialCounts]) -> dict[Split, int]:
    """Return the size of each split in the release that is nearest to the listed videos, or theirs if it is larger."""
    train, test = listed.count("train"), listed.count("test")
    closest = min(
        releases, key=lambda totals: abs(totals.train - train) + abs(totals.test - test), default=OfficialCounts(0, 0)
    )
    return {"train": max(train, closest.train), "test": max(test, closest.test)}
