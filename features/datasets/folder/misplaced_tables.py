"""Tables of ranges in a `folder` dataset's root, where no labels are read."""

import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from features.datasets.discovery.videos import LABELS_FOLDER
from features.datasets.folder.files import list_tables
from features.datasets.folder.range_table import RangeTable, open_range_table
from features.datasets.folder.split import FolderSplit
from features.errors import DatasetError

# A table with another name may hold any ranges, such as where each clip was cut from its recording.
_LABEL_TABLE = re.compile(r"(?<![a-z])(?:labels?|annotations?|anomal(?:y|ies)|(?:ground)?truth|gt)(?![a-z])")


def reject_misplaced_labels(split: FolderSplit, unlabelled: Collection[str]) -> None:
    """Raise DatasetError if a table of labels in the root has an anomaly of an `unlabelled` training video."""
    if split.options.labels != "auto" or not unlabelled:
        return
    for path in list_tables(split.files.folder):
        if not _LABEL_TABLE.search(path.stem.lower()):
            continue
        abnormal = (video for name in _abnormal_names(path) for video in split.names.find(name))
        if video := next((video for video in abnormal if video in unlabelled), ""):
            raise DatasetError(
                f"the training video {video} would count as normal without its labels in {path}; "
                f"move that table into {path.with_name(LABELS_FOLDER)}/"
            )


def _abnormal_names(path: Path) -> list[str]:
    """Return the videos' names in a table's abnormal rows; none if it is no valid table of ranges."""
    with suppress(DatasetError):
        if sheet := open_range_table(path):
            return [row.video for row in RangeTable(sheet).rows() if row.label == 1]
    return []
