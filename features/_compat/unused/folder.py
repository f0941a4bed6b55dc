"""A released function of the `folder` dataset."""

from pathlib import Path

from features.datasets._splits import parts_from_table, splits_of
from features.datasets.base import Split
from features.utils.tables import SPLIT, VIDEO, read_sheet


def read_split(file: Path) -> dict[str, Split]:
    """Read video ID -> split from a table with these two columns. The header is optional; `#` starts a comment.

    Validation videos are test videos if there are no others, and are left out otherwise.

    Raises DatasetError for an invalid line, or for a video that is in both splits.
    """
    return splits_of(parts_from_table(read_sheet(file, VIDEO, SPLIT)))
