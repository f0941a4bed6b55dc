"""The footnotes of a paper's table. Each stands at the largest part for which it holds, so that few marks remain."""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from string import ascii_lowercase

from features.report.results.latex import escape
from features.report.results.wide_lines import BASELINE, MODEL, QUOTED, Cell, Column, Line, Place


class Footnotes:
    """Moves the notes of cells to the whole table, a dataset's heading, a line or a column's title, in that order.

    general    the notes of the whole table, which need no mark
    of_column  those of each dataset's heading
    of_place   those of each column's title
    """

    def __init__(self, lines: Sequence[Line]) -> None:
        self._lines = lines
        self._marks: dict[str, int] = {}
        self._qualified: dict[str, str] = {}  # note -> its wording on a heading, if only the models below have it
        places = dict.fromkeys(place for line in lines for place in line.cells)
        results = [(column, metric) for column, metric in places if metric]

        self.general = [*self._take_usual_seeds(results), *self._take_notes(results, min_lines=1)]
        self.of_column: dict[Column, list[str]] = {}
        for column in dict.fromkeys(column for column, _ in results):
            self.of_column[column] = self._take_notes([place for place in results if place[0] == column])
        for line in lines:
            line.notes = _take_shared(_cells([line], results))
        self.of_place = {place: self._take_notes([place]) for place in places}

    def mark(self, notes: Iterable[str], role: str = "") -> str:
        """Return the letters of these notes, in the order of their first use. `role` is that of their line."""
        worded = [self._qualified.get(note, note) for note in notes] if role == MODEL else notes
        numbers = sorted({self._marks.setdefault(note, len(self._marks)) for note in worded})
        return _superscript(numbers) if numbers else ""

    def marked(self) -> list[str]:
        """Return the notes that have got a letter so far, as LaTeX."""
        return [rf"{_superscript([number])}\,{escape(note)}" for note, number in self._marks.items()]

    def _take_usual_seeds(self, places: Collection[Place]) -> list[str]:
        """Remove and return the note on the most common number of seeds."""
        cells = _cells(self._with_roles(places, MODEL), places)
        seeds = Counter(cell.notes[0] for cell in cells)
        if not seeds:
            return []
        ((usual, _),) = seeds.most_common(1)
        for cell in cells:
            cell.notes = [note for note in cell.notes if note != usual]
        return [f"{usual}, unless marked" if len(seeds) > 1 else usual]

    def _take_notes(self, places: Collection[Place], min_lines: int = 2) -> list[str]:
        """Remove and return the notes that all results in these places have, or all computed ones, or all models."""
        everything = self._with_roles(places, MODEL, BASELINE, QUOTED)
        notes = _take_shared(_cells(everything, places)) if len(everything) >= min_lines else []

        has_quoted = any(line.role == QUOTED for line in self._lines)
        subsets = {
            "computed results": self._with_roles(places, MODEL, BASELINE),
            "computed models" if has_quoted else "models": self._with_roles(places, MODEL),
        }
        for name, lines in subsets.items():
            if len(lines) > 1:
                qualified = {note: f"{note} ({name} only)" for note in _take_shared(_cells(lines, places))}
                self._qualified |= qualified
                notes += qualified.values()
        return notes

    def _with_roles(self, places: Collection[Place], *roles: str) -> list[Line]:
        """Return the lines with these roles that have a result in one of the places."""
        return [line for line in self._lines if line.role in roles and any(place in line.cells for place in places)]


def _cells(lines: Sequence[Line], places: Collection[Place]) -> list[Cell]:
    return [line.cells[place] for line in lines for place in places if place in line.cells]


def _take_shared(cells: Sequence[Cell]) -> list[str]:
    """Remove and return the notes that all these cells have."""
    if not cells:
        return []
    shared = [note for note in dict.fromkeys(cells[0].notes) if all(note in cell.notes for cell in cells)]
    for cell in cells:
        cell.notes = [note for note in cell.notes if note not in shared]
    return shared


def _superscript(numbers: Iterable[int]) -> str:
    """Format the marks of footnotes: a to z, then aa. A digit would read as an exponent."""
    letters = (ascii_lowercase[number % 26] * (1 + number // 26) for number in numbers)
    return rf"\textsuperscript{{{','.join(letters)}}}"
