"""The rows of a split file."""

from features.utils._label_words import SPREADSHEET_ERROR
from features.utils.tables import SPLIT, VIDEO, Sheet


def data_rows(sheet: Sheet) -> list[int]:
    """Return the rows that are not comments. In a first column of labels, `#N/A` does not start a comment.

    Raises DatasetError if a workbook has an error in place of a video or its split.
    """
    sheet.reject_errors([sheet.column(VIDEO), sheet.column(SPLIT)] if sheet.head else [0, 1])
    has_labels_first = bool(sheet.head) and 0 not in (sheet.column(VIDEO), sheet.column(SPLIT))
    return [
        number
        for number, row in enumerate(sheet.rows)
        if not row[0].startswith("#") or (has_labels_first and SPREADSHEET_ERROR.fullmatch(row[0]))
    ]
