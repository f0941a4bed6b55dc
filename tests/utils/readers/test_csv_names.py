"""Video names stay text in written CSV files and round-trip exactly."""

import csv
import json
from pathlib import Path

import pytest

from features.cli import find, main
from features.exchange.search import SearchResult
from features.utils.readers.tables import VIDEO, read_sheet
from features.utils.text.quoting import csv_table, escape_name, unescape_name
from tests.support.lab import Lab, write_video

ESCAPED = [
    *("=1+1", "@SUM(1,2)", "+", "-", "+1", "-1", "\uff1d1", "NA", "N/A", "nan", "null", "None", "#N/A", "TRUE", "inf"),
    *("007", "1e5", "1.10", "12345678901234567", "5%", "2026-03-01", "1/2", "12:30", "'", "'007", "'tis"),
]
ORDINARY = ["1", "12", "01_0014", "test/007", "Test001", "a=b", "it's", "NASA", "20260301-120000", "été 1", "#1"]


def test_only_names_that_would_not_stay_text_are_changed() -> None:
    assert [escape_name(name) for name in ESCAPED] == [f"'{name}" for name in ESCAPED]
    assert [escape_name(name) for name in ORDINARY] == ORDINARY
    assert [escape_name(name) for name in ("\t=1", " =1", "\r=1")] == ["'\t=1", "' =1", "'\r=1"]
    assert unescape_name("'tis") == "'tis"  # from a table written by another program


def test_names_round_trip_through_read_sheet_and_pandas(tmp_path: Path) -> None:
    pandas = pytest.importorskip("pandas", reason="needs pandas")
    names = [*ESCAPED, *ORDINARY, 'a "b"', "a\nb"]
    path = tmp_path / "videos.csv"
    path.write_text(csv_table(["frames", "video"], [[1, name] for name in names], ["video"]), encoding="utf-8")
    assert read_sheet(path, VIDEO).texts(1) == names
    assert pandas.read_csv(path, dtype={"video": str})["video"].str.removeprefix("'").tolist() == names


def test_names_are_escaped_in_a_published_set(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    lab = Lab(tmp_path)
    names = ["007", "=1+1", "@SUM(1,2)", "NA", "plain"]
    for seed, name in enumerate(names):
        write_video(lab.videos / f"{name}.mp4", frames=3, seed=seed)
    lab.run(dataset={"name": "folder", "as": "=set"}, features={"flow": "dis"}, models=[])
    assert main(["publish", str(tmp_path / "set"), "=set"]) == 0
    rows = list(csv.DictReader((tmp_path / "set" / "videos.csv").read_text(encoding="utf-8").splitlines()))
    assert {row["video"] for row in rows} == {"'007", "'=1+1", "'@SUM(1,2)", "'NA", "plain"}
    assert {row["dataset"] for row in rows} == {"'=set"}
    (records,) = json.loads((tmp_path / "set" / "croissant.json").read_text(encoding="utf-8"))["recordSet"]
    assert sorted(record["videos/video"] for record in records["data"]) == names


def test_find_prints_no_control_characters() -> None:
    text = find._format_results(
        SearchResult(moments=[], pictures=1, usual=0.0, left_out=["a\x1b[2Jb"]), {}, Path("page\x07.html")
    )
    assert "a\\x1b[2Jb" in text and text.replace("\n", "").isprintable()
