"""Errors and merged cells of workbooks reach every reader of tables."""

import re
import zipfile

import pytest

from features.datasets.annotations.frame_tables import read_frame_values
from features.datasets.annotations.video_labels import labels_from_table
from features.datasets.annotations.video_lists import read_video_list
from features.datasets.splits import parts_from_table
from features.errors import DatasetError
from features.utils.readers.tables import LABEL, SCORE, SPLIT, VIDEO, read_sheet
from features.utils.readers.workbook.reader import read_grids
from tests.support.workbooks import Formula, Hidden, Merged, write_workbook

ERROR = Formula("#DIV/0!")


def scores(path):
    return {video: each.tolist() for video, each in read_frame_values(read_sheet(path, SCORE), SCORE).items()}


def labels(path):
    return read_frame_values(read_sheet(path, LABEL | VIDEO), LABEL)


def split(path):
    sheet = read_sheet(path, VIDEO, SPLIT)
    return parts_from_table(sheet), labels_from_table(sheet, [])


@pytest.mark.parametrize(
    ("read", "head", "row"),
    [
        (scores, ["video", "frame", "score"], ["a", 0, 0.5]),
        (labels, ["label", "image"], [1, "a/0.jpg"]),
        (labels, ["video", "start", "end", "frames"], ["a", 2, 5, 9]),
        (labels, [0], [1]),
        (split, ["video", "split", "label"], ["a", "test", "normal"]),
        (read_video_list, ["video", "frames"], ["a", 9]),
    ],
)
def test_each_reader_names_the_row_of_an_error(tmp_path, read, head, row):
    assert len(read(write_workbook(tmp_path / "t.xlsx", [head, row])))
    for column in (column for column in range(len(row)) if head[column] != "image"):
        faulty = [*row[:column], ERROR, *row[column + 1 :]]
        with pytest.raises(DatasetError, match=r"t\.xlsx row 3: .* is #DIV/0!; correct it"):
            read(write_workbook(tmp_path / "t.xlsx", [head, row, faulty]))


@pytest.mark.parametrize("name", ["t.xlsx", "t.ods"])
def test_unused_errors_and_rows_of_double_height_change_nothing(tmp_path, name):
    rows = [
        ["video", "score", "ratio"],
        [Merged("a", 2), Merged(0.1, 2), ERROR],
        [],
        ["a", 0.2, 1],
        [None, None, ERROR],
    ]
    assert scores(write_workbook(tmp_path / name, rows)) == {"a": [0.1, 0.2]}


def test_zeros_that_stand_for_uncalculated_formulas(tmp_path):
    def errors(cells, settings='<calcPr fullCalcOnLoad="1"/>'):
        return [*read_sheet(write_workbook(tmp_path / "t.xlsx", [["a", 0, *cells]], settings=settings)).errors]

    assert errors([Formula(0), Formula(0)]) == [(1, 2), (1, 3)]
    assert errors([Formula(0), Formula(1)]) == errors([Formula(0)], settings="") == []


def rewrite(path, part, change):
    with zipfile.ZipFile(path) as book:
        parts = {name: book.read(name).decode() for name in book.namelist()}
    with zipfile.ZipFile(path, "w") as book:
        for name, text in parts.items():
            book.writestr(name, change(text) if name == part else text)
    return path


@pytest.mark.parametrize(
    "change",
    [
        lambda xml: re.sub("<(/?)", r"<\1x:", xml),
        lambda xml: xml.replace('"', "'").replace("<f>", "\n  <f>"),
        lambda xml: xml.replace("<f>Z1</f>", '<f t="shared" si="0"/>').replace("<v/>", ""),
    ],
    ids=["prefixes", "indented", "shared formulas"],
)
def test_other_spellings_of_xlsx(tmp_path, change):
    path = write_workbook(tmp_path / "t.xlsx", [[None, ERROR, Formula(), Formula(""), Formula(3)]])
    sheet = read_sheet(rewrite(path, "xl/worksheets/sheet1.xml", change))
    assert sheet.rows == [["", "", "", "", "3"]]
    assert sheet.errors == {(1, 1): "#DIV/0!", (1, 2): "a formula without a value"}


def test_repeated_rows_and_cells_of_ods_count(tmp_path):
    def repeat(xml):
        xml = xml.replace("<table:table-row>", '<table:table-row table:number-rows-repeated="2">')
        return xml.replace("<table:table-cell", '<table:table-cell table:number-columns-repeated="2"')

    path = write_workbook(tmp_path / "t.ods", [["a"], ["b", ERROR]])
    assert [*read_sheet(rewrite(path, "content.xml", repeat)).errors] == [(3, 2), (3, 3), (4, 2), (4, 3)]


def test_read_workbook_returns_the_values_of_visible_sheets(tmp_path):
    path = write_workbook(tmp_path / "t.xlsx", Hidden([["old"]]), [[], ["a", ERROR, 1.5]])
    assert {name: grid.rows for name, grid in read_grids(path).items()} == {"Sheet2": {2: ["a", "", 1.5]}}
