"""What most trainers of clip features need from an export: its counts, and an obstacle for what it lacks."""

from collections.abc import Iterator

from features.exchange.trainers.clips.shared.lists import ClipExport
from features.exchange.trainers.steps import Obstacle


def count_training_videos(export: ClipExport) -> tuple[int, int]:
    """Return the numbers of abnormal and of normal training videos."""
    kinds = [video.annotation.abnormal for video in export.of_split("train")]
    return kinds.count(True), kinds.count(False)


def count_pairs(export: ClipExport, usual: int) -> int:
    """Return how many pairs of an abnormal and a normal training video a batch can have, up to the `usual` number."""
    return min(usual, *count_training_videos(export))


def require_both_kinds(export: ClipExport) -> Iterator[Obstacle]:
    """Yield an obstacle unless the training split has abnormal and normal videos, as multiple-instance losses need."""
    abnormal, normal = count_training_videos(export)
    if not abnormal or not normal:
        yield Obstacle(
            f"it trains on abnormal and normal videos, but the training split has {abnormal} and {normal}; "
            "add some, or label them in split.csv"
        )


def require_test_videos(export: ClipExport) -> Iterator[Obstacle]:
    """Yield an obstacle if the test split is empty."""
    if not export.of_split("test"):
        yield Obstacle("it needs test videos, but there are none; move some to test/, or mark them in split.csv")


def require_file(export: ClipExport, name: str) -> Iterator[Obstacle]:
    """Require a file about the test videos that the layout writes only if it can."""
    yield from require_test_videos(export)
    if not (export.folder / name).exists():
        reasons = (line.partition(": ")[2] for line in export.summary if line.startswith("no "))
        yield Obstacle(f"it needs {name}, but {next(reasons)}")


def shortest_test_video(export: ClipExport) -> int:
    """Return the smallest number of rows among the test videos."""
    return min(video.rows for video in export.of_split("test"))
