"""The split of a `folder` dataset, from a table or from top-level folders.

Validation videos are never trained on. They are the test videos if there are no others, or with `scored:
validation`, and are skipped otherwise.
"""

from collections.abc import Callable, Collection, Mapping

from features.datasets.annotations.split_table import data_rows
from features.datasets.annotations.video_labels import SPLIT_FOLDERS
from features.datasets.base import Split
from features.datasets.discovery.videos import normalize_nfc
from features.datasets.notes import HAS_TEST_SPLIT, HOLDOUT_IS_UNUSED
from features.errors import DatasetError
from features.utils.readers.tables import SPLIT, VIDEO, Sheet

ONE_CLASS_NOTE = "one-class models are trained without"


VALIDATION = "validation"
VALIDATION_NAMES = ("val", "valid", VALIDATION)
# What a table or a folder may call a part of the dataset -> `train`, `test` or `validation`.
PARTS: Mapping[str, str] = {**SPLIT_FOLDERS, **dict.fromkeys(VALIDATION_NAMES, VALIDATION)}


class NoValidationVideos(DatasetError):
    """A folder's validation videos are asked for, but it has none."""


def says_validation_is_unused(note: str) -> bool:
    """Return whether a dataset's note is the one on its skipped validation videos or its unused hold-out."""
    return HAS_TEST_SPLIT in note or note.endswith(HOLDOUT_IS_UNUSED)


def says_what_is_tested(note: str) -> bool:
    """Return whether a dataset's note is the one on the videos that it tests for lack of a test split."""
    return note.endswith(" for testing")


def parts_from_folders(videos: Collection[str], scored: str = "test") -> dict[str, str]:
    """Return video ID -> part, for the videos in a top-level folder that names one.

    `val/` alone is no split, unless the validation videos are `scored`.
    """
    prefixes = {f"{folder}/": part for folder, part in PARTS.items()}
    parts = {name: part for name in videos if (part := prefixes.get(name[: name.find("/") + 1].lower()))}
    return {} if set(parts.values()) == {VALIDATION} and scored != VALIDATION else parts


def parts_from_table(sheet: Sheet, video_of: Callable[[str], str] = str) -> dict[str, str]:
    """Return video -> part, where `video_of` tells which video a name means.

    Raises DatasetError for an invalid row, or a video that is trained on and held out.
    """
    by_video: dict[str, str] = {}
    names, splits = (sheet.column(VIDEO) or 0, sheet.column(SPLIT) or 0) if sheet.head else (0, 1)
    for number in data_rows(sheet):
        row = sheet.rows[number]
        part = PARTS.get(row[splits].lower()) if sheet.head or len(row) in (2, 3) else None
        if part is None:
            raise DatasetError(f"{sheet.where(number)}: expected id,train, id,val or id,test, found {','.join(row)!r}")
        name = video_of(normalize_nfc(row[names]))
        both = {by_video.setdefault(name, part), part}
        if both == {"test", VALIDATION}:  # many projects validate on their test videos
            by_video[name] = "test"
        elif len(both) > 1:
            raise DatasetError(f"{sheet.where(number)}: {name} is both train and {max(both - {'train'})}; keep one")
    return by_video


def splits_of(parts: Mapping[str, str]) -> dict[str, Split]:
    """Convert parts to splits, leaving out the validation videos if there are test videos."""
    splits: dict[str, Split] = {"train": "train", "test": "test"}
    if "test" not in parts.values():
        splits[VALIDATION] = "test"
    return {name: splits[part] for name, part in parts.items() if part in splits}
