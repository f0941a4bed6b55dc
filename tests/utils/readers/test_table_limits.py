"""Small files that expand to huge tables or deeply nested configs are rejected in one line."""

import json
import zipfile
from collections.abc import Mapping
from pathlib import Path

import numpy as np
import pytest

from features.config.files.yaml_loader import MAX_DEPTH, parse_key_values, read_yaml
from features.config.schema import read_config
from features.errors import ConfigError, DatasetError
from features.forensics import audit_files
from features.utils.readers import tables
from features.utils.readers.tables import FRAME, LABEL, read_sheet
from features.utils.readers.workbook import reader as workbooks

SCHEMAS = "http://schemas.openxmlformats.org"
MAIN, LINKS = f"{SCHEMAS}/spreadsheetml/2006/main", f"{SCHEMAS}/officeDocument/2006/relationships"
TABLE = {"A1": "frame", "B1": "label", "A2": "0", "B2": "1"}


def write_xlsx(path: Path, cells: Mapping[str, str]) -> Path:
    link = (
        f'<Relationships xmlns="{SCHEMAS}/package/2006/relationships">'
        f'<Relationship Id="r" Type="{LINKS}/%s" Target="%s"/></Relationships>'
    )
    data = "".join(f'<row><c r="{cell}" t="str"><v>{text}</v></c></row>' for cell, text in cells.items())
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as file:
        file.writestr("_rels/.rels", link % ("officeDocument", "xl/workbook.xml"))
        file.writestr("xl/_rels/workbook.xml.rels", link % ("worksheet", "s.xml"))
        listed = '<sheets><sheet name="labels" sheetId="1" r:id="r"/></sheets>'
        file.writestr("xl/workbook.xml", f'<workbook xmlns="{MAIN}" xmlns:r="{LINKS}">{listed}</workbook>')
        file.writestr("xl/s.xml", f'<worksheet xmlns="{MAIN}"><sheetData>{data}</sheetData></worksheet>')
    return path


def write_ods(path: Path, rows: int, columns: int) -> Path:
    """Write one cell that is repeated over `rows` and `columns`."""
    cell = f'<table:table-cell table:number-columns-repeated="{columns}" office:value-type="float" office:value="1"/>'
    row = f'<table:table-row table:number-rows-repeated="{rows}">{cell}</table:table-row>'
    with zipfile.ZipFile(path, "w") as file:
        file.writestr("mimetype", "application/vnd.oasis.opendocument.spreadsheet")
        file.writestr("META-INF/manifest.xml", "<manifest:manifest/>")
        file.writestr("content.xml", f'<office:body><table:table table:name="s">{row}</table:table></office:body>')
    return path


@pytest.mark.parametrize("stray", ["Q1048576", "CQ1048576", "XFD1048576"])
def test_a_stray_cell_of_a_small_workbook_is_named(tmp_path: Path, stray: str) -> None:
    with pytest.raises(DatasetError, match=rf"far\.xlsx: a sheet extends to {stray}, the limit is 16,777,216 cells"):
        read_sheet(write_xlsx(tmp_path / "far.xlsx", {**TABLE, stray: "x"}), FRAME)


@pytest.mark.parametrize("cells", [{"Q1048576": "x"}, {**TABLE, "CQ1048576": "x"}, {**TABLE, "XFD1048576": "x"}])
def test_the_parser_is_guarded_where_the_file_is_not_scanned(
    tmp_path: Path, cells: dict[str, str], monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(workbooks, "SCANNED_BYTES", 0)
    with pytest.raises(
        DatasetError, match=r"far\.xlsx.* (the limit is 16,777,216 cells|too much time or memory).*; delete"
    ):
        read_sheet(write_xlsx(tmp_path / "far.xlsx", cells), FRAME)
    assert capfd.readouterr().err == ""


@pytest.mark.slow
def test_an_ods_file_with_repeated_cells(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    assert read_sheet(write_ods(tmp_path / "small.ods", 2, 2)).rows == [["1", "1"]] * 2
    with pytest.raises(DatasetError, match=r"the limit is 16,777,216 cells|needs too much time or memory"):
        read_sheet(write_ods(tmp_path / "large.ods", 1_000_000, 90))
    assert capfd.readouterr().err == ""


def test_cells_keep_their_rows_and_columns(tmp_path: Path) -> None:
    sheet = read_sheet(write_xlsx(tmp_path / "t.xlsx", {"C5": "frame", "D5": "label", "C9": "0", "D9": "1"}), FRAME)
    assert (sheet.head, sheet.rows, sheet.lines) == (["", "", "frame", "label"], [["", "", "0", "1"]], [9])


@pytest.mark.parametrize("name", ["a.npy", "a.npz", "a.json", "intervals.json"])
def test_values_are_counted_before_they_are_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    monkeypatch.chdir(tmp_path)
    np.save("a.npy", np.zeros(101, np.uint8))
    np.savez_compressed("a.npz", a=np.zeros(50), b=np.zeros(51))
    Path("a.json").write_text(str([0] * 101))
    Path("intervals.json").write_text('{"videos": {"a": {"frames": 101, "abnormal": []}}}')
    monkeypatch.setattr("features.datasets.annotations.value_limit.MAX_FRAMES", 101)
    audit_files.read_values(Path(name))
    monkeypatch.setattr("features.datasets.annotations.value_limit.MAX_FRAMES", 100)
    with pytest.raises(DatasetError, match="has 101 values, the limit is 100"):
        audit_files.read_values(Path(name))


def test_archives_are_checked_before_they_are_unpacked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(workbooks, "MAX_UNPACKED_BYTES", 10_000)
    monkeypatch.setattr(audit_files, "MAX_BYTES", 10_000)
    np.savez_compressed(tmp_path / "zeros.npz", a=np.zeros(2000))
    for path in (write_xlsx(tmp_path / "long.xlsx", {"A1": "x" * 10_000}), tmp_path / "zeros.npz"):
        with pytest.raises(DatasetError, match=r"unpacks to 1[\d,]+ bytes, the limit is 10,000"):
            audit_files.read_values(path)


@pytest.mark.parametrize(
    ("columns", "message"), [(16_384, "16,384 columns, the limit .* 10,000"), (9000, "54,000,000 cells, the limit")]
)
def test_a_wide_header_above_short_rows(tmp_path: Path, columns: int, message: str) -> None:
    (tmp_path / "wide.csv").write_text("frame,label" + "," * (columns - 2) + "\n" + "0,0\n" * 6000)
    with pytest.raises(DatasetError, match=message):
        read_sheet(tmp_path / "wide.csv", LABEL)


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("commas.csv", "," * 101, "101 cells"),
        ("spaces.txt", "frame score\n" + "0 1 " * 60, "122 cells"),
        ("long.csv", "x" * 1001, "1,001 bytes"),
        ("records.json", json.dumps([dict.fromkeys("abcdefghijk", 0), *[{}] * 9]), "110 cells"),
    ],
)
def test_text_tables(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, text: str, message: str) -> None:
    monkeypatch.setattr(tables, "MAX_CELLS", 100)
    monkeypatch.setattr(tables, "MAX_BYTES", 1000)
    (tmp_path / name).write_text(text)
    with pytest.raises(DatasetError, match=f"{name} has {message}, the limit"):
        audit_files.read_values(tmp_path / name)


def nested(levels: int) -> str:
    return "[" * levels + "1" + "]" * levels


@pytest.mark.parametrize(
    "text",
    [
        f"features: {nested(2000)}",
        nested(MAX_DEPTH + 1),
        "".join(f"{' ' * level}a:\n" for level in range(500)),
        "a0: &a0 [1]\n" + "".join(f"a{n}: &a{n} [*a{n - 1}]\n" for n in range(1, 300)),
        '{\n\t"features": ' + nested(100) + "}",
    ],
    ids=["brackets", "one too many", "indentation", "references", "json"],
)
def test_a_deep_config_file(tmp_path: Path, text: str) -> None:
    (tmp_path / "deep.yaml").write_text(text)
    with pytest.raises(ConfigError, match="nested more than 64 levels deep"):
        read_yaml(tmp_path / "deep.yaml")


@pytest.mark.integration
def test_deep_values_from_the_command_line_and_from_snakemake() -> None:
    assert parse_key_values([f"features={nested(MAX_DEPTH)}"]) == {"features": json.loads(nested(MAX_DEPTH))}
    with pytest.raises(ConfigError, match="nested more than 64 levels deep"):
        parse_key_values([f"features={nested(2000)}"])
    with pytest.raises(ConfigError, match="nested more than 64 levels deep"):
        read_config({"dataset": "plaza", "features": json.loads(nested(400))})
