"""The column of a table of ranges that says whether a range is abnormal, and the report of how it was read.

If a table has several columns that could hold labels, the first of these decides:

1. A column named `Label`, `gt`, `is_anomaly` or similar. Among several, one with label words is preferred. In it, 0 is
   normal, -1 is unknown, and any other number is abnormal.
2. One of the columns named below, if some of its cells say `normal` and others do not. There is one exception: a `Type`
   column to the right of a category only refines that category. So under `Event,Type`, the row `Fall,Normal` is an
   ordinary fall.
3. `target`, or `y` in a table without an `x`, if it holds only label words. Its numbers mean the same as in `Label`.
4. `Category`, `Class` or `Event`. Its numbers are classes of anomalies, so even class 0 is abnormal. If the ranges have
   just 0 and 1, these are read as labels.
5. `Type`, `Kind`, `Action` or `Activity`. All its numbers are abnormal.

Three more rules cover columns with other names, and empty cells:

- A column of any name that holds both `normal` and `abnormal` is used instead when the table has no `Label`, and the
  column chosen above never says `normal`. Under `Activity,Status`, with the rows `Walking,Normal` and `Fall,Abnormal`,
  `Status` decides.
- If the deciding cell is empty, the next column in the order above can mark the range as normal or unknown. The run
  names that column too.
- `Normal` in a column that is not read gets a warning, since it may be a label or only a priority. If no column
  decides, and that range starts its video or adjoins another range, the table is rejected. So is a table of such
  ranges alone, if its 0 and 1 are in an unread column or would count as classes.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property

from features.datasets.annotations.frame_columns import PREDICTED, VIDEO_LEVEL
from features.datasets.annotations.label_cells import HAS_ANOMALY, MAX_LABEL_WORDS
from features.datasets.annotations.video_labels import CATEGORY
from features.errors import DatasetError
from features.utils.readers.label_words import Meaning, cell_meanings, is_error_text, name_words, stated_meanings
from features.utils.readers.tables import FRAME, FRAMES, LABEL, SCORE, ColumnKind, Sheet
from features.utils.text.layout import and_more

_TYPE = ColumnKind("type", "kind|action|activity")
# Labels in a table of scores. Next to ranges, they are more often a coordinate and a person's number.
_TARGET = ColumnKind("target", "targets|y")
_X = ColumnKind("x", "x")
_COORDINATE = ColumnKind("coordinate", r"[xy]\d?")
# Unlike `anomaly_type`, these names do not imply that every row is an anomaly.
_CLASS = ColumnKind("class", "category|event")
_MAX_SHOWN_LENGTH = 40  # characters of a cell


class _Role(Enum):
    """What the name of a column suggests."""

    LABEL = auto()
    CATEGORY = auto()
    TYPE = auto()
    TARGET = auto()
    OTHER = auto()


@dataclass(frozen=True)
class _Column:
    """A column that may hold labels.

    cells      row -> text, for the rows that are not remarks
    meanings   the meaning of each distinct cell that is a label word or empty
    is_binary  whether the ranges have the cells 0 and 1, and no other values than -1
    """

    index: int
    name: str
    role: _Role
    cells: dict[int, str]
    meanings: dict[str, Meaning]
    is_binary: bool
    has_errors: bool

    @cached_property
    def values(self) -> set[str]:
        """The distinct cells that are not empty."""
        return {cell for cell in self.cells.values() if self.meanings.get(cell) != "missing"}

    @cached_property
    def stated(self) -> set[Meaning]:
        """Which of normal and abnormal it spells out. Words such as `none` or `yes` may answer any question."""
        return set(stated_meanings(self.values).values())

    @property
    def has_only_labels(self) -> bool:
        return bool(self.values) and self.values <= self.meanings.keys()

    @property
    def has_labels(self) -> bool:
        return not self.values.isdisjoint(self.meanings)

    @property
    def has_words(self) -> bool:
        return self.has_errors or any(self.meaning(row) != "missing" for row in self.cells)

    @property
    def separates(self) -> bool:
        """Whether it calls some rows normal, but not all."""
        return len({self.meanings.get(cell) == "normal" for cell in self.cells.values()}) == 2

    @property
    def states_both(self) -> bool:
        """Whether its cells show that it holds labels, whatever its name."""
        if self.has_errors and self.has_only_labels:  # an error may stand for the other word
            return bool(self.stated)
        return "abnormal" in self.stated and ("normal" in self.stated or (self.has_only_labels and self.separates))

    def meaning(self, row: int) -> Meaning:
        """Return what a row's cell says. Any other word names an anomaly, and a class number says nothing."""
        cell = self.cells[row]
        return self.meanings.get(cell, "missing" if cell.isdecimal() and self.role != _Role.LABEL else "abnormal")


class LabelColumn:
    """The labels that a table states. One column decides; the other named ones only fill its empty cells.

    Args:
        sheet: The table.
        taken: The columns of videos, starts and ends.
        rows: The rows that are not remarks.
        ranges: Those of them that have a range.

    Raises:
        DatasetError: The deciding column has an error cell.
    """

    def __init__(self, sheet: Sheet, taken: Collection[int], rows: Sequence[int], ranges: Sequence[int]) -> None:
        self._sheet = sheet
        self._ranges = ranges
        columns = [_read_column(sheet, index, rows, ranges) for index in range(len(sheet.head)) if index not in taken]
        self._columns = [column for column in columns if _may_hold_labels(column)]
        ranked = _ranked(self._columns)
        self._deciding = ranked[0] if ranked else None
        ranked = [column for column in ranked if column.role != _Role.TARGET or _agree(column, ranked[0])]
        filled = set(ranges)
        self._sources = {row: source for row in rows if (source := _source(ranked, row, row in filled))}
        # Another column has an effect only where it keeps a range from being abnormal.
        effective = {self._sources[row].index for row in ranges if self.meaning(row) in ("normal", "unknown")}
        self._used = [column for column in ranked if column is self._deciding or column.index in effective]
        self._reject_errors()

    @property
    def used(self) -> list[int]:
        """The columns that have an effect."""
        return [column.index for column in self._used]

    def meaning(self, row: int) -> Meaning:
        """Return what the table says about a row, apart from its range."""
        return self._sources[row].meaning(row) if row in self._sources else "missing"

    def quote(self, row: int) -> str:
        """Return the cell that gives a row its meaning, for messages."""
        return _quote(self._sources[row], row)

    def describe(self) -> list[str]:
        """Return the values that make a range abnormal, normal and unknown, with their column."""
        parts = [part for column in self._used for part in self._describe(column)]
        deciding = self._deciding
        if deciding and "0" not in deciding.meanings and any(deciding.cells[row] == "0" for row in self._ranges):
            parts.append("if class 0 is normal, name that column 'Label'")
        return parts

    def reject_unread_normal(self, segments: Collection[int]) -> None:
        """Raise DatasetError if no column decides, although one seems to call a range normal.

        A cell `normal` may also be an anomaly's speed or priority, which only gets a warning. It is probably a label
        in one of the rows `segments`, which divide a video into parts, or under a name such as `Activity type`. So
        is a 0 in a column of 0 and 1, if all ranges are such parts. A column of class numbers decides nothing.
        """
        deciding = self._deciding
        if deciding is not None and (deciding.has_labels or not deciding.is_binary):
            return

        for column in [deciding] if deciding else self._columns:
            normal = {cell for cell in column.values if stated_meanings([cell]).get(cell) == "normal"}
            if column.is_binary and not _COORDINATE.fits(column.name) and set(self._ranges) <= set(segments):
                normal.add("0")
            is_named = all(map((CATEGORY | _TYPE).fits, name_words(column.name)))
            for row in self._ranges:
                if column.cells[row] in normal and (is_named or row in segments):
                    raise DatasetError(
                        f"{self._where(row)}: {_quote(column, row)}, but the range would count as abnormal; name that "
                        "column 'Label' if it holds the labels, or else add a column 'Label' with abnormal in each row"
                    )

    def doubt(self) -> str:
        """Return why the labels need a check: a range has no label word, or a column that may hold one is not read."""
        column = self._deciding
        if column is None:
            unread = [each.name for each in self._columns if not (FRAMES | FRAME).fits(each.name)]
            return f"{self._sheet.path} has no column 'Label', and {unread[0]} is not read" if unread else ""
        rows = [row for row in self._ranges if column.meanings.get(column.cells[row], "missing") == "missing"]
        return f"{self._where(rows[0])}: {_quote(column, rows[0])}, which is no label word" if rows else ""

    def warnings(self) -> list[str]:
        """Return a warning for each column that is overruled where it calls a range normal."""
        abnormal = [row for row in self._ranges if self.meaning(row) in ("abnormal", "missing")]
        has_label = self._deciding is not None and self._deciding.role == _Role.LABEL
        warnings = []
        for column in self._columns:
            # A 0 or `none` casts doubt only in a column that could have decided.
            is_rival = column.role == _Role.LABEL or (column.role != _Role.OTHER and not has_label)
            words = column.meanings if is_rival else stated_meanings(column.values)
            if rows := [row for row in abnormal if words.get(column.cells[row]) == "normal"]:
                warnings.append(
                    f"{self._where(rows[0])}{and_more(rows, 1)}: the range counts as abnormal, although "
                    f"{_quote(column, rows[0])}; if that column holds the labels, make it the only one named 'Label'"
                )
        return warnings

    def _describe(self, column: _Column) -> list[str]:
        values: dict[str, dict[str, None]] = {"abnormal": {}, "normal": {}, "unknown": {}}
        for row in self._ranges:
            meaning = "abnormal" if self.meaning(row) == "missing" else self.meaning(row)
            is_filled_in = meaning != "abnormal" and self._sources[row] is not self._deciding
            if column is (self._sources[row] if is_filled_in else self._deciding):
                values[meaning][column.cells[row][:_MAX_SHOWN_LENGTH] or "(empty)"] = None
        place = column.name if column is self._deciding else f"{column.name} (in rows without a label)"
        return [
            f"{meaning} under {place}: {', '.join([*cells][:MAX_LABEL_WORDS])}{and_more(cells, MAX_LABEL_WORDS)}"
            for meaning, cells in values.items()
            if cells
        ]

    def _reject_errors(self) -> None:
        self._sheet.reject_errors(self.used)
        for column in self._used:
            if faulty := [row for row in self._ranges if is_error_text(column.cells[row])]:
                raise DatasetError(f"{self._where(faulty[0])}: {_quote(column, faulty[0])}; correct it")

    def _where(self, row: int) -> str:
        return f"{self._sheet.path} row {self._sheet.lines[row]}"


def _read_column(sheet: Sheet, index: int, rows: Sequence[int], ranges: Sequence[int]) -> _Column:
    name = sheet.head[index]
    role = _role(sheet, name)
    cells = {row: sheet.rows[row][index] for row in rows}
    meanings = cell_meanings(set(cells.values()))
    values = {cells[row] for row in ranges if meanings.get(cells[row]) != "missing"}
    is_binary = values - {"-1"} == {"0", "1"}
    has_label_numbers = role in (_Role.LABEL, _Role.TARGET) or (is_binary and _CLASS.fits(name))
    if not has_label_numbers:  # class 0 may be any class
        meanings = {cell: meaning for cell, meaning in meanings.items() if not cell.isdecimal()}
    has_errors = any(column == index for _, column in sheet.errors) or any(map(is_error_text, meanings))
    return _Column(index, sheet.column_name(index), role, cells, meanings, is_binary, has_errors)


def _role(sheet: Sheet, name: str) -> _Role:
    if _TARGET.fits(name):
        is_coordinate = name.lower() == "y" and bool(sheet.columns(_X))
        return _Role.OTHER if is_coordinate else _Role.TARGET
    if (LABEL | HAS_ANOMALY).fits(name):
        return _Role.LABEL
    if CATEGORY.fits(name):
        return _Role.CATEGORY
    return _Role.TYPE if _TYPE.fits(name) else _Role.OTHER


def _may_hold_labels(column: _Column) -> bool:
    """Return whether a column has content, other than a model's predictions. Labels of 0 and 1 have any name."""
    is_output = column.role == _Role.OTHER and (SCORE | PREDICTED).fits(column.name) and not column.is_binary
    return not is_output and (column.has_errors or any(column.cells.values()))


def _ranked(columns: Sequence[_Column]) -> list[_Column]:
    """Return the deciding column, then the others that are named like labels. Position only breaks ties."""
    ranks = {column.index: rank for column in columns if (rank := _rank(column, columns)) is not None}
    ranked = sorted(
        (column for column in columns if column.index in ranks),
        key=lambda column: (ranks[column.index], column.role.value, VIDEO_LEVEL.fits(column.name)),
    )
    if ranked and ("normal" in ranked[0].stated or ranked[0].role == _Role.LABEL):
        return ranked
    # As in `Activity,Status` with `Walking,Normal` and `Fall,Abnormal`.
    explicit = [column for column in columns if column.states_both]
    if len({tuple(map(column.meaning, column.cells)) for column in explicit}) != 1:
        return ranked
    return [explicit[0], *(column for column in ranked if column is not explicit[0])]


def _rank(column: _Column, columns: Sequence[_Column]) -> int | None:
    """Return a column's rank by its name and its cells, 0 being the highest; None if its name gives it no say."""
    is_label = column.role == _Role.LABEL
    is_kind = column.role in (_Role.CATEGORY, _Role.TYPE)
    is_target = column.role == _Role.TARGET
    # In `Event,Type` with `Fall,Normal`, the type qualifies the event.
    categories = [each for each in columns[: columns.index(column)] if each.role == _Role.CATEGORY and each.has_words]
    is_qualifier = column.role == _Role.TYPE and bool(categories)
    conditions = [
        is_label and column.states_both and not VIDEO_LEVEL.fits(column.name),
        is_label and column.has_only_labels and column.separates,
        is_label and column.has_only_labels,
        is_label and column.has_labels,
        is_label,
        (is_kind or is_target) and "normal" in column.stated and column.separates and not is_qualifier,
        is_target and column.has_only_labels and "abnormal" in column.meanings.values(),
        column.role == _Role.CATEGORY and column.has_words and not column.is_binary,
        is_kind and column.has_words,
        is_kind or (is_target and bool(column.stated)),
    ]
    return conditions.index(True) if any(conditions) else None


def _agree(one: _Column, other: _Column) -> bool:
    """Return whether two columns say the same wherever both say something."""
    return all(len({one.meaning(row), other.meaning(row)} - {"missing"}) < 2 for row in one.cells)


def _source(ranked: Sequence[_Column], row: int, has_range: bool) -> _Column | None:
    """Return the first column that says something about a row."""
    if ranked and ranked[0].meaning(row) != "missing":
        return ranked[0]
    for column in ranked[1:]:
        meaning = column.meaning(row)
        is_class_number = column.role in (_Role.CATEGORY, _Role.TYPE) and column.cells[row].isdecimal()
        # A normal video has a type too, such as `indoor`.
        is_incidental = column.role == _Role.TYPE and meaning == "abnormal" and not has_range
        if meaning != "missing" and not is_class_number and not is_incidental:
            return column
    return None


def _quote(column: _Column, row: int) -> str:
    return f"{column.name} is {column.cells[row][:_MAX_SHOWN_LENGTH]!r}"
