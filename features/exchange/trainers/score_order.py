"""The list of test videos in the order in which a trainer concatenates their scores."""

from collections.abc import Iterable
from pathlib import Path

from features.utils.files.atomic import write_text
from features.utils.text.quoting import csv_table

SCORE_ORDER_NAME = "test.csv"
SCORE_ORDER_SUMMARY = "the order of the concatenated scores"


def write_score_order(path: Path, videos: Iterable[tuple[str, int]]) -> None:
    """Write each video's ID and its number of scored frames, as `features audit --list` reads them."""
    write_text(path, csv_table(("video", "frames"), videos, names=["video"]))
