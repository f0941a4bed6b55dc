"""Error cells and formulas without a value in XLSX files.

The parser returns both as empty cells. So it gets a copy in which they are text that starts with `ERROR_MARK`.
"""

import io
import re
import zipfile
from pathlib import Path

from features.utils.readers.workbook.grid import NO_VALUE

ERROR_MARK = "\U0010fffd"  # the last character for private use
# Much faster than `_CELL`, and most parts have no match.
_SIGNS = (b'"e"', b"'e'", b"<f>", b"<f ", b":f>", b":f ")
# A cell that has the type of errors or starts with a formula. Some programs give all elements a prefix.
_CELL = re.compile(
    rb"""<(?P<prefix>(?:\w+:)?)c(?=[\s>])(?=[^<>]*(?:\st=["']e["']|>\s*<(?P=prefix)f[\s/>]))"""
    rb"(?P<attributes>[^<>]*)(?<!/)>(?P<content>.*?)</(?P=prefix)c>",
    re.DOTALL,
)
_TYPE = re.compile(rb"""\st=["'](\w*)["']""")
_VALUE = re.compile(rb"<(?:\w+:)?(?:v|is)(?:\s[^<>]*)?/?>([^<]*)")
_CALCULATES_ON_LOAD = re.compile(rb"""fullCalcOnLoad=["'](?:1|true)""")


def with_marked_errors(path: Path) -> Path | io.BytesIO:
    """Return an XLSX file with its errors as marked text. A file without any, or of another format, is not copied."""
    if not zipfile.is_zipfile(path):
        return path
    with zipfile.ZipFile(path) as archive:
        names = dict.fromkeys(archive.namelist())
        books = [name for name in names if name.lower().endswith("workbook.xml")]
        stale = any(_CALCULATES_ON_LOAD.search(archive.read(name)) for name in books)
        parts = [name for name in names if name.lower().endswith(".xml")] if books else []
        marked = {name: xml for name in parts if (xml := _mark_errors(archive.read(name), stale))}
        if not marked:
            return path
        copy = io.BytesIO()
        with zipfile.ZipFile(copy, "w") as target:
            for name in names:
                target.writestr(name, marked.pop(name) if name in marked else archive.read(name))
    copy.seek(0)
    return copy


def _mark_errors(xml: bytes, stale: bool) -> bytes | None:
    """Return a part with its errors marked; None if it has none. `stale`: the file asks to be calculated again."""
    if not any(sign in xml for sign in _SIGNS):
        return None
    # XlsxWriter, and so pandas, stores 0 as the result of every formula.
    zero_is_missing = stale and all(_stored_value(cell) in (None, b"", b"0") for cell in _CELL.finditer(xml))
    marked = _CELL.sub(lambda cell: _mark_cell(cell, zero_is_missing), xml)
    return None if marked == xml else marked


def _stored_value(cell: re.Match[bytes]) -> bytes | None:
    value = _VALUE.search(cell["content"])
    return value[1].strip() if value else None


def _mark_cell(cell: re.Match[bytes], zero_is_missing: bool) -> bytes:
    stated = _TYPE.search(cell["attributes"])
    kind = stated[1] if stated else b"n"
    value = _stored_value(cell)
    if kind == b"e":
        error = value or b"an error"
    elif value is None or (not value and kind not in (b"str", b"inlineStr")) or (value == b"0" and zero_is_missing):
        error = NO_VALUE.encode()
    else:
        return cell[0]
    prefix = cell["prefix"]
    attributes = _TYPE.sub(b"", cell["attributes"])
    text = ERROR_MARK.encode() + error
    return b'<%bc%b t="str"><%bv>%b</%bv></%bc>' % (prefix, attributes, prefix, text, prefix, prefix)
