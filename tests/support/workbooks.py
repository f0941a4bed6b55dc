"""Minimal XLSX and ODS workbooks with text, numbers, times, errors and merged cells."""

import zipfile
from dataclasses import dataclass
from datetime import time, timedelta
from xml.sax.saxutils import escape

RELATIONS = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"


@dataclass(frozen=True)
class Formula:
    """A formula and its stored result: an error such as `#REF!`, another value, or None for no result."""

    result: object = None

    @property
    def is_error(self):
        return str(self.result).startswith("#")


@dataclass(frozen=True)
class Merged:
    """A cell that extends over further rows or columns. Give the cells that it covers as None."""

    value: object
    rows: int = 1
    columns: int = 1


class Hidden(list):
    """The rows of a hidden sheet."""


def write_workbook(path, *sheets, settings=""):
    """Write sheets, each a list of rows, in the format of the suffix. `settings` is XML for an XLSX workbook."""
    path.parent.mkdir(parents=True, exist_ok=True)
    parts = _ods_parts(sheets) if path.suffix == ".ods" else _xlsx_parts(sheets, settings)
    with zipfile.ZipFile(path, "w") as book:
        for name, text in parts.items():
            book.writestr(name, text)
    return path


def _xlsx_parts(sheets, settings):
    numbered = dict(enumerate(sheets, 1))
    names = "".join(
        f'<sheet name="Sheet{n}" sheetId="{n}" state="{"hidden" if isinstance(rows, Hidden) else "visible"}" '
        f'r:id="r{n}"/>'
        for n, rows in numbered.items()
    )
    links = "".join(_link(f"r{n}", "worksheet", f"worksheets/sheet{n}.xml") for n in numbered)
    styles = '<xf numFmtId="0"/><xf numFmtId="20"/><xf numFmtId="46"/>'  # General, h:mm, [h]:mm:ss
    return {
        "_rels/.rels": f"<Relationships>{_link('r', 'officeDocument', 'xl/workbook.xml')}</Relationships>",
        "xl/workbook.xml": f'<workbook xmlns:r="{RELATIONS}"><sheets>{names}</sheets>{settings}</workbook>',
        "xl/_rels/workbook.xml.rels": f"<Relationships>{links}</Relationships>",
        "xl/styles.xml": f"<styleSheet><cellXfs>{styles}</cellXfs></styleSheet>",
        **{f"xl/worksheets/sheet{n}.xml": _xlsx_sheet(rows) for n, rows in numbered.items()},
    }


def _link(name, kind, target):
    return f'<Relationship Id="{name}" Type="{RELATIONS}/{kind}" Target="{target}"/>'


def _xlsx_sheet(rows):
    data = "".join(f"<row>{''.join(map(_xlsx_cell, row))}</row>" for row in rows)
    merges = "".join(
        f'<mergeCell ref="{chr(column)}{line}:{chr(column + cell.columns - 1)}{line + cell.rows - 1}"/>'
        for line, row in enumerate(rows, 1)
        for column, cell in enumerate(row, ord("A"))
        if isinstance(cell, Merged)
    )
    return f"<worksheet><sheetData>{data}</sheetData><mergeCells>{merges}</mergeCells></worksheet>"


def _xlsx_cell(value):
    """A time is stored as Excel does: a fraction of a day with a format."""
    if isinstance(value, Merged):
        return _xlsx_cell(value.value)
    if isinstance(value, Formula):
        kind = ' t="e"' if value.is_error else ' t="str"' if isinstance(value.result, str) else ""
        return f"<c{kind}><f>Z1</f>{'<v/>' if value.result is None else f'<v>{value.result}</v>'}</c>"
    if isinstance(value, time | timedelta):
        return f'<c s="{1 if isinstance(value, time) else 2}"><v>{_seconds(value) / 86400}</v></c>'
    if isinstance(value, str):
        return f'<c t="inlineStr"><is><t>{escape(value)}</t></is></c>'
    return "<c/>" if value is None else f"<c><v>{value}</v></c>"


def _seconds(value):
    if isinstance(value, timedelta):
        return value.total_seconds()
    return value.hour * 3600 + value.minute * 60 + value.second + value.microsecond / 1e6


def _ods_parts(sheets):
    hidden = '<style:style style:name="Hidden"><style:table-properties table:display="false"/></style:style>'
    tables = "".join(
        f'<table:table table:name="Sheet{n}" table:style-name="{type(rows).__name__}">'
        + "".join(f"<table:table-row>{''.join(map(_ods_cell, row))}</table:table-row>" for row in rows)
        + "</table:table>"
        for n, rows in enumerate(sheets, 1)
    )
    return {
        "mimetype": "application/vnd.oasis.opendocument.spreadsheet",
        "META-INF/manifest.xml": "<manifest:manifest/>",
        "content.xml": f"<office:document-content>{hidden}{tables}</office:document-content>",
    }


def _ods_cell(value, attributes=""):
    """The attributes are those that LibreOffice writes."""
    text = ""
    if isinstance(value, Merged):
        spans = f' table:number-columns-spanned="{value.columns}" table:number-rows-spanned="{value.rows}"'
        return _ods_cell(value.value, spans)
    if isinstance(value, Formula) and not value.is_error:
        return _ods_cell(value.result, f'{attributes} table:formula="of:=[.Z1]"')
    if isinstance(value, Formula):
        attributes += ' office:value-type="string" office:string-value="" calcext:value-type="error"'
        text = f"<text:p>{value.result}</text:p>"
    elif isinstance(value, time | timedelta):
        minutes, seconds = divmod(_seconds(value), 60)
        duration = f"PT{minutes // 60:02.0f}H{minutes % 60:02.0f}M{seconds:06.3f}S"
        attributes += f' office:value-type="time" office:time-value="{duration}"'
    elif isinstance(value, str):
        attributes += ' office:value-type="string"' if value else ""
        text = f"<text:p>{escape(value)}</text:p>"
    elif value is not None:
        attributes += f' office:value-type="float" office:value="{value}"'
    return f"<table:table-cell{attributes}>{text}</table:table-cell>"
