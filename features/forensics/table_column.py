"""The column that is read from each table of a file or folder of scores or labels."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import numpy as np

from features.datasets.annotations.frame_tables import ByVideo, read_frame_values
from features.errors import DatasetError
from features.forensics.option_names import FLAGS, OptionNames
from features.utils.readers.tables import ColumnKind, Sheet

# The header under which a class's column is read. No rule for finding columns takes it for something else.
_CLASS_HEADER = "class score"
_OTHER_HEADER = "other score"


@dataclass
class TableColumn:
    """A choice of column.

    name      its header; "" to find it
    classes   the headers of class scores, which may be `normal`. They are read with it, since parsing a table is slow
    known     table -> this column's values, if they were read with another column
    by_class  class -> table -> the values that were read with this column
    is_used   whether a table with a header has been read, so that `name` and `classes` had an effect
    """

    name: str = ""
    options: OptionNames = FLAGS
    classes: Sequence[str] = ()
    known: dict[Path, np.ndarray | ByVideo] = field(default_factory=dict)
    by_class: dict[str, dict[Path, np.ndarray | ByVideo]] = field(default_factory=dict)
    is_used: bool = False

    def read(self, sheet: Sheet, kind: ColumnKind, alone: bool, unused: list[str]) -> np.ndarray | ByVideo:
        """Read this column of a table. The arguments are those of `read_frame_values`."""
        values = read_frame_values(sheet, kind, self.name, alone, unused, option=self.options.column)
        if sheet.head:
            self.is_used = True
            for name in self.classes:
                renamed = replace(sheet, head=self._head_for(sheet, name))
                self.by_class.setdefault(name, {})[sheet.path] = read_frame_values(renamed, kind, _CLASS_HEADER, alone)
        return values

    def of_class(self, name: str) -> TableColumn:
        """Return the column of a class, after this one has been read from all tables."""
        return TableColumn(options=self.options, known=self.by_class[name])

    def _head_for(self, sheet: Sheet, name: str) -> list[str]:
        """Return a header that marks one class's column. The others become scores, whose cells no check reads."""
        headers = dict.fromkeys(map(str.casefold, self.classes), _OTHER_HEADER) | {name.casefold(): _CLASS_HEADER}
        head = [headers.get(each.casefold(), each) for each in sheet.head]
        if head.count(_CLASS_HEADER) != 1:
            raise DatasetError(f"{sheet.path}: its header is {', '.join(sheet.head)}, expected one column {name}")
        return head
