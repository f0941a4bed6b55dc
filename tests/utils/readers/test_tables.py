"""Tables saved by spreadsheets, databases, R, pandas or by hand all parse to the same rows."""

import sys
import unicodedata
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest

from features.errors import DatasetError
from features.utils.readers.tables import FRAME, FRAMES, LABEL, SCORE, SPLIT, VIDEO, ColumnKind, Sheet, read_sheet
from tests.support.paths import GOLDEN_DIR

ROWS = [("é 1", 0, 0.25), ("é 1", 1, 0.5), ("b", 0, 1e-05)]
PLAIN = "video,frame,score\né 1,0,0.25\né 1,1,0.5\nb,0,1e-05\n"


def write_file(folder: Path, text: str, encoding: str = "utf-8", name: str = "s.csv") -> Path:
    (folder / name).write_bytes(text.encode(encoding))
    return folder / name


def values(sheet: Sheet, *kinds: ColumnKind) -> list[tuple[object, ...]]:
    """Return the rows, restricted to the columns of the given kinds."""
    indices = [sheet.column(kind) for kind in kinds]
    assert None not in indices
    columns = [sheet.texts(indices[0]), *(sheet.numbers(index).tolist() for index in indices[1:])]
    return list(zip(*columns, strict=True))


DIALECTS = {
    "plain": PLAIN,
    "Excel in English": PLAIN.replace("\n", "\r\n"),
    "Excel in German": "video;frame;score\r\né 1;0;0,25\r\né 1;1;0,5\r\nb;0;1E-05\r\n",
    "Excel's scientific numbers in German": "video;frame;score\r\né 1;0;2,5E-01\r\né 1;1;0,5\r\nb;0;1,0E-05\r\n",
    "Excel's own separator line": "sep=;\r\n" + PLAIN.replace(",", ";"),
    "Excel as Unicode text": PLAIN.replace(",", "\t"),
    "Google Sheets in German": 'video,frame,score\né 1,0,"0,25"\né 1,1,"0,5"\nb,0,"0,00001"',
    "LibreOffice with all texts in quotes": '"video","frame","score"\n"é 1",0,0.25\n"é 1",1,0.5\n"b",0,0.00001\n',
    "a title, an empty row and columns that are too many": (
        "Scores of the lobby;;;;\n;;;;\nmodel;v2;;;\nvideo;frame;score;;\né 1;0;0,25;;\né 1;1;0,5;;\n;;;;\nb;0;1E-5;;\n"
    ),
    "pandas with its index": ",video,frame,score\n0,é 1,0,0.25\n1,é 1,1,0.5\n2,b,0,1e-05\n",
    "R's write.csv": '"","video","frame","score"\n"1","é 1",0,0.25\n"2","é 1",1,0.5\n"3","b",0,1e-05\n',
    "R's write.table": '"video" "frame" "score"\n"1" "é 1" 0 0.25\n"2" "é 1" 1 0.5\n"3" "b" 0 1e-05\n',
    "R's write.csv2": '"";"video";"frame";"score"\n"1";"é 1";0;0,25\n"2";"é 1";1;0,5\n"3";"b";0;1e-05\n',
    "NumPy's head": "# video,frame,score\né 1,0,2.5e-01\né 1,1,5.0e-01\nb,0,1e-05\n",
    "NumPy's head with spaces": '# video frame score\n"é 1" 0 2.5e-01\n"é 1" 1 5.0e-01\nb 0 1e-05\n',
    "PostgreSQL": (
        " video | frame | score \n-------+-------+-------\n é 1 | 0 |  0.25\n é 1 | 1 |   0.5\n b |     0 | 1e-5\n"
    ),
    "Markdown": (
        "| Video | Frame | Score |\n|---|---:|---:|\n| é 1 | 0 | 0.25 |\n| é 1 | 1 | 0.5 |\n| b | 0 | 1e-05 |\n"
    ),
    "other names, letters and order": "Anomaly Score,Frame Idx,Video Name\n0.25,0,é 1\n0.5,1,é 1\n1e-05,0,b\n",
    "spaces everywhere": "video , frame, score\né 1 , 0, 0.25\né 1 , 1, 0.5\nb , 0, 1e-05 \n",
    "another Unicode form": unicodedata.normalize("NFD", PLAIN),
    "joined files": "video,frame,score\né 1,0,0.25\né 1,1,0.5\nvideo,frame,score\nb,0,1e-05\n",
}


@pytest.mark.parametrize("text", DIALECTS.values(), ids=DIALECTS)
def test_one_table_in_all_dialects(tmp_path: Path, text: str) -> None:
    assert values(read_sheet(write_file(tmp_path, text), VIDEO, SCORE), VIDEO, FRAME, SCORE) == ROWS


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_one_table_in_all_encodings(tmp_path: Path, encoding: str) -> None:
    assert values(read_sheet(write_file(tmp_path, PLAIN, encoding), VIDEO, SCORE), VIDEO, FRAME, SCORE) == ROWS


WORKBOOKS = GOLDEN_DIR / "cases/tables"


@pytest.mark.parametrize("name", ["scores.xlsx", "scores.ods"])
def test_one_table_in_workbooks(tmp_path: Path, name: str) -> None:
    pytest.importorskip("python_calamine", reason="workbooks need python-calamine")
    sheet = read_sheet(WORKBOOKS / name, VIDEO, SCORE)
    assert values(sheet, VIDEO, FRAME, SCORE) == ROWS and sheet.where(0).endswith("line 4")
    with pytest.raises(DatasetError, match=r"m\.xlsx is not a valid table, or is damaged .*; save it as CSV"):
        read_sheet(write_file(tmp_path, "PK", name="m.xlsx"), VIDEO)


def test_workbook_with_two_tables_is_rejected() -> None:
    pytest.importorskip("python_calamine", reason="workbooks need python-calamine")
    with pytest.raises(DatasetError, match="expected one sheet with a table, found 'Notes' and 'Scores'"):
        read_sheet(WORKBOOKS / "scores.xlsx", SPLIT)


def test_workbooks_require_calamine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "python_calamine", None)
    with pytest.raises(
        DatasetError, match=r"scores\.xlsx: workbooks need python-calamine; install it, or save the file as CSV"
    ):
        read_sheet(WORKBOOKS / "scores.xlsx", VIDEO)


@pytest.mark.parametrize(
    ("kind", "names"),
    [
        (VIDEO, "video Vidéo Video_ID videoName video_file clip file_name filename id name path"),
        (FRAME, "frame frame_idx FrameIndex frame-id frame_no frame_number frames image_id Bild"),
        (FRAMES, "frames n_frames num_frames number_of_frames frame_count total_frames nframes length"),
        (SCORE, "score scores anomaly_score Score_Smoothed_score pred y_pred prediction probability value"),
        (LABEL, "label labels gt ground_truth gt_label frame_label y_true target is_anomaly abnormal"),
        (SPLIT, "split set subset partition"),
    ],
)
def test_common_column_names_are_recognized(kind: ColumnKind, names: str) -> None:
    assert [name for name in names.split() if not kind.fits(name)] == []


@pytest.mark.parametrize("name", ["", "video_1", "framework", "fps", "seconds", "train", "01_0014"])
def test_other_column_names_are_not_recognized(name: str) -> None:
    assert not (VIDEO | FRAME | FRAMES | SCORE | LABEL | SPLIT).fits(name)


@pytest.mark.parametrize(
    ("text", "rows"),
    [
        ("clip1,train\nclip2,test\n", [["clip1", "train"], ["clip2", "test"]]),
        ("clip1;train;;\r\nclip2;test;;\r\n", [["clip1", "train"], ["clip2", "test"]]),
        ("sep=;\nclip1;train\nclip2;test\n", [["clip1", "train"], ["clip2", "test"]]),
        ("video a\nclip 1\n", [["video a"], ["clip 1"]]),
        ("name,train\nvideo,test\n", [["name", "train"], ["video", "test"]]),
    ],
)
def test_list_without_a_header(tmp_path: Path, text: str, rows: Sequence[Sequence[str]]) -> None:
    sheet = read_sheet(write_file(tmp_path, text), VIDEO, SPLIT)
    assert not sheet.head and sheet.rows == rows
    assert sheet.where(1) == f"{tmp_path / 's.csv'} line {3 if text.startswith('sep') else 2}"


def test_names_with_spaces_are_not_split_into_columns(tmp_path: Path) -> None:
    """`clip` is also a recognized column name."""
    sheet = read_sheet(write_file(tmp_path, "clip 1\nclip 2\n"), VIDEO)
    assert not sheet.head and sheet.rows == [["clip 1"], ["clip 2"]]
    sheet = read_sheet(write_file(tmp_path, "video name\nclip 1\nclip 2\n"), VIDEO)
    assert sheet.head == ["video name"] and sheet.rows == [["clip 1"], ["clip 2"]]


def test_a_missing_number_is_nan(tmp_path: Path) -> None:
    sheet = read_sheet(write_file(tmp_path, "video,score\na,\na,NA\na,#N/A\na,nan\na,TRUE\na\n"), VIDEO)
    np.testing.assert_array_equal(sheet.numbers(1), [np.nan] * 4 + [1, np.nan])


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("video,frame,score\na,0,high\n", "line 2: 'score' is 'high', not a number"),
        ("video,frame,score\n\na,0,01_0014\n", "line 3: 'score' is '01_0014', not a number"),
        ("video,frame,score\na,1.5,1\n", "line 2: 'frame' is '1.5', not a whole number"),
        ("video,frame,score\na,,1\n", "line 2: 'frame' is '', not a whole number"),
        (
            "video,frame,score\na,0,0,1\n",
            "line 2 has 4 cells, but the header has 3 columns; quote cells that contain ','",
        ),
        (
            "video\tframe\tscore\na\t0\t1,234\na\t1\t12\n",
            "line 2: the comma in '1,234' could mark decimals or thousands",
        ),
        ("video;frame;score\na;0;1.234\na;1;1,5\n", "line 3: the comma in '1,5' could mark decimals or thousands"),
        (
            "video;frame;score\na;0;4,476\na;1;901\n",
            "the comma in '4,476' could mark decimals or thousands; write 4476, or",
        ),
        ("video;frame;score\na;0;4.476\na;1;901\n", "line 2: the point in '4.476' could mark decimals or thousands"),
        ("video,frame_no,frame_id,score\na,0,7,1\n", "both 'frame_no' and 'frame_id' could be the 'frame' column"),
    ],
)
def test_ambiguous_or_invalid_cells_are_rejected(tmp_path: Path, text: str, says: str) -> None:
    with pytest.raises(DatasetError, match=says.replace("(", r"\(")):
        sheet = read_sheet(write_file(tmp_path, text), VIDEO, SCORE)
        sheet.whole(sheet.column(FRAME) or 0)
        sheet.numbers(sheet.column(SCORE) or 0)


def test_binary_file_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "s.csv").write_bytes(b"\x93NUMPY\x01\x00v\x00")
    with pytest.raises(
        DatasetError, match=r"s\.csv is not a valid table, or is damaged \(it is not text\); save it as CSV"
    ):
        read_sheet(tmp_path / "s.csv", VIDEO)
