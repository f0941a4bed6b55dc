"""The rows of a split file."""

from features.utils.readers.label_words import SPREADSHEET_ERROR
from features.utils.readers.tables import SPLIT, VIDEO, Sheet


def data_rows(sheet: Sheet, label: int | None = None) -> list[int]:
    """Return the rows with a video or a split, except comments. In a first column of labels, `#N/A` starts none.

    Raises DatasetError if a workbook has an error in place of a video, its split or its cell in the column `label`.
    """
    keys = [sheet.column(VIDEO) or 0, sheet.column(SPLIT) or 0] if sheet.head else [0, 1]
    firsts = {row: sheet.rows[row][0] for row in sheet.filled_rows(keys)}
    rows = [
        row
        for row, first in firsts.items()
        if not first.startswith("#") or (0 not in keys and SPREADSHEET_ERROR.fullmatch(first))
    ]
    sheet.without_stray_errors(rows, keys).reject_errors([*keys, label])
    return rows
