"""Video-level labels of a `folder` dataset, from folder names and from columns of the split file."""

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from features.datasets.base import ABNORMAL, NORMAL, Split
from features.datasets.discovery.videos import normalize_nfc
from features.errors import DatasetError
from features.utils.tables import LABEL, NUMERIC_CELL, VIDEO, ColumnKind, Sheet

SPLIT_FOLDERS: dict[str, Split] = {"train": "train", "training": "train", "test": "test", "testing": "test"}
CATEGORY = ColumnKind(
    "category", "(video|anomaly|event)?(categor(y|ies)|class(es)?|classname)|(anomaly|event)type|event"
)

_ANOMALY = "abnormals?|abnormalit(?:y|ies)|anomal(?:y|ies|ous)"
# UCF-Crime has `Testing_Normal_Videos_Anomaly`.
NORMAL_NAME = re.compile(f"normals?(?:anomaly)?|(?:non?|not)(?:{_ANOMALY})")
ABNORMAL_NAME = re.compile(f"{_ANOMALY}|(?:non|not)normal")
# Words that do not affect the label that a folder name implies.
FILLER = re.compile("videos?|vids?|clips?|frames|train(?:ing)?|test(?:ing)?|part|events?|data|set|samples|examples")
# Words in the names of folders that sort videos by something other than what happens in them.
NOT_A_CATEGORY = re.compile(
    "cam(?:era)?s?|ch(?:annel)?|cctv|scenes?|sites?|views?|rooms?|day|night|batch|seq(?:uence)?|session|val(?:id|idation)?"
    "|eval|un(?:labell?ed|sorted|known|sure|used)|new|old|misc|others?|mixed|all|todo|review|raw|te?mp|backup|archive"
    "|output|results?|normal"
)
NORMAL_CELLS = frozenset({"0", "0.0", "false", "no", "negative"})
ABNORMAL_CELLS = frozenset({"1", "1.0", "true", "yes", "positive"})
EMPTY_CELLS = frozenset({"", "-", "-1", "-1.0", "?", "na", "n/a", "nan", "null", "unknown", "unlabeled", "unlabelled"})


@dataclass(frozen=True)
class VideoLabel:
    """A video-level label from one source.

    category  `NORMAL`, `ABNORMAL`, or the anomaly class
    source    where the label comes from, for messages
    inferred  True for a category folder, which counts as abnormal only because it is next to a normal folder
    """

    category: str
    source: str
    inferred: bool = False

    @property
    def abnormal(self) -> bool:
        """Whether the video contains an anomaly."""
        return self.category != NORMAL


def labels_from_folders(ids: Collection[str]) -> dict[str, VideoLabel]:
    """Return video ID -> label for the videos under a normal, abnormal or category folder.

    >>> labels = labels_from_folders(["train/normal/a", "train/fight/b", "train/cam2/c"])
    >>> {video: label.category for video, label in labels.items()}
    {'train/normal/a': 'normal', 'train/fight/b': 'fight'}
    """
    folders = {video.rpartition("/")[0] for video in ids} - {""}
    tree = _FolderTree(folders)
    labels = {folder: label for folder in folders if (label := tree.label(folder))}
    return {video: label for video in ids if (label := labels.get(video.rpartition("/")[0]))} if labels else {}


class _FolderTree:
    """The folders that contain videos, and which of them name a label."""

    def __init__(self, folders: Iterable[str]) -> None:
        children: dict[tuple[str, ...], set[str]] = defaultdict(set)
        for parts in (tuple(folder.split("/")) for folder in folders):
            for depth, name in enumerate(parts):
                children[parts[:depth]].add(name)
        self._stated: dict[str, str] = {}
        self._categories: set[tuple[str, ...]] = set()
        for parent, names in children.items():
            stated = _stated_labels(names)
            self._stated |= stated
            # Next to both `normal` and `abnormal`, a third folder is as likely to hold unsorted videos.
            if set(stated.values()) == {NORMAL}:
                self._categories |= {(*_below_split(parent), name) for name in names - stated.keys() if _is_class(name)}
        # `normal/lobby` shows that `abnormal/lobby` is a location.
        normal = [names for parent, names in children.items() if parent and self._stated.get(parent[-1]) == NORMAL]
        self._locations = set[str]().union(*normal)

    def label(self, folder: str) -> VideoLabel | None:
        """Return the label of the videos in a folder. The innermost `normal` or `abnormal` decides."""
        parts = tuple(folder.split("/"))
        for depth in range(len(parts), 0, -1):
            name, source = parts[depth - 1], f"the folder {'/'.join(parts[:depth])}"
            if _below_split(parts[:depth]) in self._categories:
                return VideoLabel(name, source, inferred=True)
            if category := self._stated.get(name):
                inner = parts[depth] if category == ABNORMAL and depth < len(parts) else ""
                return VideoLabel(inner if _is_class(inner) and inner not in self._locations else category, source)
        return None


def _below_split(parts: tuple[str, ...]) -> tuple[str, ...]:
    """Drop a leading split folder, such as `train`, from the parts of a path."""
    return parts[1:] if parts and parts[0].lower() in SPLIT_FOLDERS else parts


def _words(name: str) -> list[str]:
    """Split a name into lowercase words, without digits and fillers: `Normal_Videos_2` gives `["normal"]`."""
    words = re.findall(r"[^\W\d_]+", re.sub("(?<=[a-z])(?=[A-Z])", " ", name).lower())
    return [word for word in words if not FILLER.fullmatch(word)]


def _stated_labels(names: Collection[str]) -> dict[str, str]:
    """Map names that state a label to `NORMAL` or `ABNORMAL`. `NonFight` is normal if `Fight` is present."""
    plain = {name: "".join(_words(name)) for name in names}
    negated = {f"{prefix}{text}" for text in plain.values() if text for prefix in ("no", "non", "not")}
    normal = {name: NORMAL for name, text in plain.items() if NORMAL_NAME.fullmatch(text) or text in negated}
    return normal | {name: ABNORMAL for name, text in plain.items() if ABNORMAL_NAME.fullmatch(text)}


def _is_class(name: str) -> bool:
    """Return whether a folder name can be an anomaly class. Cameras, dates and batches usually end in a digit."""
    words = _words(name)
    return bool(words) and not name[-1].isdigit() and not any(map(NOT_A_CATEGORY.fullmatch, words))


def labels_from_table(sheet: Sheet, notes: list[str]) -> dict[str, VideoLabel]:
    """Read video name -> label from a split file's `label` and `category` columns, or its third column.

    A line is appended to `notes` if a column is ignored. Raises DatasetError for an ambiguous or conflicting row.
    """
    rows = [number for number, row in enumerate(sheet.rows) if not row[0].startswith("#")]
    columns = [sheet.column(LABEL), sheet.column(CATEGORY)] if sheet.head else [2, None]
    stated, classes = (_categories(sheet, rows, column) for column in columns)
    for row in (row for row, cell in stated.items() if NUMERIC_CELL.fullmatch(cell)):
        raise DatasetError(
            f"{sheet.where(row)}: the label is {stated[row]}; expected 0, 1, normal, abnormal or a category name"
        )
    if not stated and any(map(NUMERIC_CELL.fullmatch, classes.values())):
        classes = dict.fromkeys(classes, "?")  # class indices do not say which class is normal
    names = stated or classes
    if names and {NORMAL, ABNORMAL}.isdisjoint(names.values()):  # such as `indoor` and `outdoor`
        notes.append(f"the labels in {sheet.path.name} are ignored: no video is marked normal or abnormal")
        return {}
    labels: dict[str, VideoLabel] = {}
    video_column = sheet.column(VIDEO) or 0
    for row in names:
        video = normalize_nfc(sheet.rows[row][video_column])
        label = VideoLabel(_with_class(names[row], classes.get(row, ""), sheet.where(row)), sheet.where(row))
        labels[video] = merge_labels(video, labels.get(video), label)
    return labels


def _categories(sheet: Sheet, rows: Sequence[int], column: int | None) -> dict[int, str]:
    """Return row -> `NORMAL`, `ABNORMAL` or the cell's text, for the non-empty cells of a column."""
    if column is None:
        return {}
    cells = {row: sheet.rows[row][column] for row in rows if column < len(sheet.rows[row])}
    meanings = _cell_meanings(set(cells.values()))
    return {row: meanings.get(cell, cell) for row, cell in cells.items() if cell.lower() not in EMPTY_CELLS}


def _cell_meanings(cells: Collection[str]) -> Mapping[str, str]:
    """Map the table cells that state a video-level label to `NORMAL` or `ABNORMAL`."""
    normal = {cell: NORMAL for cell in cells if cell.lower() in NORMAL_CELLS}
    return _stated_labels(cells) | normal | {cell: ABNORMAL for cell in cells if cell.lower() in ABNORMAL_CELLS}


def _with_class(label: str, category: str, where: str) -> str:
    """Combine a row's label and category. A normal video may be filed under the class that it resembles."""
    if {label, category} == {NORMAL, ABNORMAL}:
        raise DatasetError(f"{where}: the label is {label}, but the category is {category}; correct one of them")
    return category if label == ABNORMAL and category else label


def merge_labels(video: str, first: VideoLabel | None, second: VideoLabel) -> VideoLabel:
    """Merge labels from two sources. The second overrides an inferred one, and a class refines `abnormal`.

    Raises DatasetError if one is normal and the other abnormal.
    """
    if first is None or (first.inferred and not second.abnormal):
        return second
    if first.abnormal != second.abnormal:
        raise DatasetError(
            f"{video} is {first.category} according to {first.source}, but {second.category} according to "
            f"{second.source}; correct one of them"
        )
    return VideoLabel(first.category, second.source) if second.category == ABNORMAL else second
