"""Merged cells, error cells and formulas without a value in ODS files. The parser returns none of them."""

import zipfile
from collections import defaultdict
from itertools import product
from pathlib import Path
from xml.parsers import expat

from features.utils.readers.workbook.grid import NO_VALUE, Grid, Merge

_CONTENT = "content.xml"
_SIGNS = (b"-spanned=", b"table:formula=", b'"error"')
_CELLS = ("table:table-cell", "table:covered-table-cell")


def is_ods(path: Path) -> bool:
    """Return whether a file is an OpenDocument archive, whatever its suffix."""
    if not zipfile.is_zipfile(path):
        return False
    with zipfile.ZipFile(path) as archive:
        return _CONTENT in archive.namelist()


def read_merges_and_errors(path: Path) -> dict[str, Grid]:
    """Return sheet name -> a grid without rows. Other formats, and most plain tables, give no grids."""
    if not is_ods(path):
        return {}
    with zipfile.ZipFile(path) as archive:
        xml = archive.read(_CONTENT)
    if not any(sign in xml for sign in _SIGNS):
        return {}
    scanner = _Scanner()
    parser = expat.ParserCreate()
    parser.StartElementHandler = scanner.start
    parser.EndElementHandler = scanner.end
    parser.CharacterDataHandler = scanner.text
    parser.Parse(xml, True)
    return dict(scanner.grids)


class _Scanner:
    """Follows the position in the XML, where one element may stand for many equal rows or cells."""

    def __init__(self) -> None:
        self.grids = defaultdict[str, Grid](Grid)
        self._grid = Grid()
        self._lines = self._columns = range(0)
        self._cell: dict[str, str] = {}
        self._shown: str | None = None  # the cell's text; None until it has a paragraph

    def start(self, tag: str, attributes: dict[str, str]) -> None:
        if tag == "table:table":
            self._grid = self.grids[attributes.get("table:name", "")]
            self._lines = range(1, 1)
        elif tag == "table:table-row":
            self._lines = _following(self._lines, attributes.get("table:number-rows-repeated"))
            self._columns = range(0)
        elif tag in _CELLS:
            self._columns = _following(self._columns, attributes.get("table:number-columns-repeated"))
            self._cell = attributes if tag == _CELLS[0] else {}
            self._shown = None
        elif tag == "text:p":
            self._shown = ""  # a comment's paragraphs precede the cell's own

    def text(self, text: str) -> None:
        if self._shown is not None:
            self._shown += text

    def end(self, tag: str) -> None:
        if tag != _CELLS[0]:
            return
        if error := self._error():
            self._grid.errors |= dict.fromkeys(product(self._lines, self._columns), error)
        height = int(self._cell.get("table:number-rows-spanned", 1))
        width = int(self._cell.get("table:number-columns-spanned", 1))
        if height * width > 1:
            corners = product(self._lines, self._columns)
            self._grid.merges += [Merge(top, left, top + height - 1, left + width - 1) for top, left in corners]

    def _error(self) -> str:
        if self._cell.get("calcext:value-type") == "error":
            return (self._shown or "").strip() or "an error"
        has_value = "office:value-type" in self._cell or self._shown is not None
        return NO_VALUE if "table:formula" in self._cell and not has_value else ""


def _following(previous: range, count: str | None) -> range:
    return range(previous.stop, previous.stop + int(count or 1))
