"""Tables of ranges that a `folder` dataset does not read: in its root, in a subfolder, or beside a named one."""

import re
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from features.datasets.annotations.range_table import RangeTable, open_range_table
from features.datasets.discovery.videos import LABELS_FOLDER
from features.datasets.folder.files import FolderFiles, list_tables
from features.datasets.folder.split import FolderSplit
from features.datasets.folder.split_tables import read_rows, split_in_path
from features.errors import DatasetError

# A table with another name may hold any ranges, such as where each clip was cut from its recording.
_LABEL_TABLE = re.compile(r"(?<![a-z])(?:labels?|annotations?|anomal(?:y|ies)|(?:ground)?truth|gt)(?![a-z])")


def reject_misplaced_labels(split: FolderSplit, unlabelled: Collection[str]) -> None:
    """Raise DatasetError if a table of labels that is not read has an anomaly of an `unlabelled` training video."""
    if split.options.labels == "none" or not unlabelled:
        return

    for path in _find_unread_tables(split):
        abnormal = (video for name in _abnormal_names(path, split) for video in split.names.find(name))
        if video := next((video for video in abnormal if video in unlabelled), ""):
            problem = f"the training video {video} would count as normal without its labels in {path}"
            raise DatasetError(f"{problem}; {_remedy(split.files, video)}")


def _find_unread_tables(split: FolderSplit) -> list[Path]:
    """Return the tables that may hold the labels of training videos."""
    files = split.files
    nested = files.nested_tables(split.names)
    if named := files.named_table:  # the user has chosen it over all that are not the training split's own
        others = dict.fromkeys([*list_tables(named.parent), *files.range_tables, *nested])
        return [path for path in others if split_in_path(files.table_name(path)) == "train"]

    in_root = [path for path in list_tables(files.folder) if _LABEL_TABLE.search(path.stem.lower())]
    return [*in_root, *nested]


def _remedy(files: FolderFiles, video: str) -> str:
    if named := files.named_table:
        return f"the option labels reads only {named.name}, so add those rows to it, with names such as {video!r}"
    return f"move that table into {files.folder / LABELS_FOLDER}/"


def _abnormal_names(path: Path, split: FolderSplit) -> list[str]:
    """Return the videos' names in a table's abnormal rows; none if it is no valid table of ranges."""
    with suppress(DatasetError):
        if sheet := open_range_table(path):
            rows = read_rows(RangeTable(sheet), split.files.table_name(path), split.names)
            return [row.video for row in rows if row.label == 1]
    return []
