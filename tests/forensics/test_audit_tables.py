"""Perfect scores stay perfect in every table layout, and ambiguous tables are rejected."""

import json
import re
import zipfile
from collections.abc import Callable, Mapping
from pathlib import Path

import numpy as np
import pytest

from features.datasets.files import write_array
from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from features.forensics.audit_files import read_values
from features.forensics.ground_truth import ground_truth_from_dataset, ground_truth_from_file
from tests.datasets import layouts
from tests.forensics.results import auc, run_audit

FILES = Path(__file__).parent.parent / "golden/cases/files"
# Two lengths have the same remainder modulo 16, and one is a whole number of clips.
FRAMES = {"é 1": 40, "b": 56, "c": 64}
Rows = Mapping[str, np.ndarray]


@pytest.mark.parametrize(
    ("scores", "truth", "expected"),
    [
        ("scores_clean.csv", "truth.csv", 100),
        ("scores_frame_idx.csv", "truth.csv", 100),
        ("scores_and_labels.csv", "scores_and_labels.csv", 55),
        ("scores_and_labels.csv", "truth.csv", 55),
        ("scores_from_1.csv", "truth.csv", 100),
        ("scores_excel_german.csv", "truth.csv", 100),
        ("scores_utf16.csv", "truth.csv", 100),
        ("scores_space_after_name.csv", "truth.csv", 100),
    ],
)
def test_tables_of_scores(scores: str, truth: str, expected: float) -> None:
    assert auc(FILES / scores, FILES / truth) == expected


def test_list_with_a_header() -> None:
    assert auc(FILES / "row_scores.npy", FILES / "row_truth.npy", FILES / "list_header.csv") == 100


def labels() -> dict[str, np.ndarray]:
    rows = {video: np.zeros(frames, int) for video, frames in FRAMES.items()}
    rows["é 1"][25:33] = 1
    rows["b"][3:20] = 1
    return rows


def perfect() -> dict[str, np.ndarray]:
    return {video: row + np.linspace(0, 0.3, len(row)) ** 2 for video, row in labels().items()}


def table(rows: Rows, head: str = "video,frame,score", first: int = 0, skip: int = 0, end: int = 0) -> str:
    lines = [
        f"{video},{number + first},{score}"
        for video, row in rows.items()
        for number, score in list(enumerate(row))[skip : len(row) - end]
    ]
    return "\n".join([head, *lines, ""])


@pytest.fixture
def truth(tmp_path: Path) -> Path:
    np.savez(tmp_path / "truth.npz", allow_pickle=False, **labels())
    return tmp_path / "truth.npz"


def text(content: str, encoding: str = "utf-8", name: str = "s.csv") -> Callable[[Path], Path]:
    def write(folder: Path) -> Path:
        (folder / name).write_bytes(content.encode(encoding))
        return folder / name

    return write


def by_score(content: str) -> str:
    """Sort the table by its last column, as a spreadsheet user might."""
    head, *lines = content.strip().split("\n")
    return "\n".join([head, *sorted(lines, key=lambda line: float(line.rsplit(",", 1)[1]))])


def with_index(content: str) -> str:
    head, *lines = content.strip().split("\n")
    return "\n".join([f",{head}", *(f"{number},{line}" for number, line in enumerate(lines))])


def exported(ending: str, folder: str = "out") -> Callable[[Path], Path]:
    """Mimic `features export scores`: one file per video, with one column per model."""

    def write(place: Path) -> Path:
        (place / folder).mkdir()
        for video, row in perfect().items():
            columns = {"frame": np.arange(len(row)), "seconds": np.arange(len(row)) / 25, "label": labels()[video]}
            columns |= {"motion": row, "other": -row}
            path = place / folder / f"{video}_scores{ending}"
            if ending == ".csv":
                lines = [",".join(map(str, cells)) for cells in zip(*columns.values(), strict=True)]
                path.write_text("\n".join([",".join(columns), *lines]), encoding="utf-8")
            else:
                records = np.zeros(len(row), [(name, values.dtype) for name, values in columns.items()])
                for name, values in columns.items():
                    records[name] = values
                write_array(path, records)
        return place / folder

    return write


def saved_json(content: object) -> Callable[[Path], Path]:
    return text(json.dumps(content), name="s.json")


def numbered_through(content: str) -> str:
    head, *lines = content.strip().split("\n")
    cells = [line.split(",") for line in lines]
    return "\n".join([head, *(f"{video},{number},{score}" for number, (video, _, score) in enumerate(cells))])


def merged(content: str) -> str:
    """Keep each video's name only in its first row, like merged cells."""
    return "\n".join(line if ",0," in line else line[line.index(",") :] for line in content.split("\n") if line)


def with_columns(head: str, cells: Callable[[str, int, float, int], str]) -> Callable[[Path], Path]:
    """Build a table sorted by score, with rows formatted from video, frame, score and label."""
    rows = [(v, f, s, int(labels()[v][f])) for v, row in perfect().items() for f, s in enumerate(row.tolist())]
    return text("\n".join([head, *(cells(*row) for row in sorted(rows, key=lambda row: row[2])), ""]))


PERFECT = {
    "probabilities of both classes": with_columns(
        "video,frame,normal,abnormal", lambda v, f, s, _: f"{v},{f},{-s},{s}"
    ),
    "another class first": with_columns("video,frame,normal_prob,abnormal", lambda v, f, s, _: f"{v},{f},{-s},{s}"),
    "a number beside the score": with_columns("video,frame,anomaly,persons", lambda v, f, s, _: f"{v},{f},{s},{f % 3}"),
    "the kind of the anomaly beside": with_columns(
        "video,frame,pred,anomaly_type", lambda v, f, s, y: f"{v},{f},{s},{'fight' if y else ''}"
    ),
    "accents": with_columns("Vidéo,Image,Score", lambda v, f, s, _: f"{v},{f},{s}"),
    "image names": with_columns("video,filename,score", lambda v, f, s, _: f"{v},{f}.jpg,{s}"),
    "image paths": with_columns("video,picture,score", lambda v, f, s, _: f"{v},/data/frames/{v}/{f}.png,{s}"),
    "video and frame in one column": with_columns("path,score", lambda v, f, s, _: f"{v}/{f}.jpg,{s}"),
    "video and frame in one name": with_columns("id,picture,score", lambda v, f, s, _: f"{v}{f},{v}_frame_{f}.jpg,{s}"),
    "frames counted through all videos": text(by_score(numbered_through(table(perfect())))),
    "images in place of frames": text(re.sub(r",(\d+),", r",img_\1.jpg,", by_score(table(perfect())))),
    "merged cells": text("video,frame,score\n" + merged(table(perfect()).split("\n", 1)[1])),
    "sorted by score": text(by_score(table(perfect()))),
    "sorted by score, with another name of the frame": text(
        by_score(table(perfect(), "Clip;FrameNo;Pred".replace(";", ",")))
    ),
    "pandas with its index": text(with_index(table(perfect()))),
    "from 1": text(table(perfect(), first=1)),
    "without the first 4": text(table(perfect(), skip=4)),
    "from 1, without the first 4": text(table(perfect(), first=1, skip=4)),
    "semicolons": text(table(perfect()).replace(",", ";").replace(".", ","), "utf-8-sig"),
    "records": saved_json(
        [{"video": v, "frame": f, "score": s} for v, row in perfect().items() for f, s in enumerate(row)]
    ),
    "not a number in front": saved_json(
        {video: [float("nan")] * 4 + row[4:].tolist() for video, row in perfect().items()}
    ),
    "a row and its labels": saved_json({"scores": np.concatenate([*perfect().values()]).tolist(), "labels": [0]}),
}


@pytest.mark.integration
@pytest.mark.parametrize("write", PERFECT.values(), ids=PERFECT)
def test_perfect_scores_stay_perfect(tmp_path: Path, truth: Path, write: Callable[[Path], Path]) -> None:
    assert auc(write(tmp_path), truth) == 100


@pytest.mark.parametrize("first", [0, 1, 8])
def test_clip_rows_may_be_indexed_by_any_of_their_frames(tmp_path: Path, first: int) -> None:
    rows = [f"{video},{frame},{frame}" for video, frames in FRAMES.items() for frame in range(first, frames - 15, 16)]
    (tmp_path / "s.csv").write_text("\n".join(["video,frame,score", *sorted(rows)]), encoding="utf-8")
    values = read_values(tmp_path / "s.csv")
    assert isinstance(values, dict) and values["b"].tolist() == [first, first + 16, first + 32]


@pytest.mark.parametrize("ending", [".csv", "_table.npy"])
def test_output_of_features_export_is_read(tmp_path: Path, truth: Path, ending: str) -> None:
    scores = exported(ending)(tmp_path)
    assert auc(scores, truth, column="motion") == auc(scores, scores, column="motion") == 100
    assert auc(scores, truth, column="other") < 10
    assert auc(scores / f"b_scores{ending}", scores / f"b_scores{ending}", column="motion") == 100
    with pytest.raises(DatasetError, match=r"each of the columns motion, other may be the score; .*--column"):
        read_values(scores)


@pytest.mark.parametrize(
    ("write", "says"),
    [
        (
            text(by_score(table(perfect(), "video,t,score"))),
            "not in the order of the column 't'; .* rename it to 'frame'",
        ),
        (text(by_score(table(perfect(), "video,frame_time,score"))), "not in the order of the column 'frame_time'"),
        (text(by_score(table(perfect(), "video,time,score"))), "not in the order of the column 'time'"),
        (
            with_columns("video,score", lambda v, f, s, _: f"{v},{s}"),
            "rows are in the order of the column 'score'; add",
        ),
        (with_columns("video,clip,score", lambda v, f, s, _: f"{v},{f},{s}"), "not in the order of the column 'clip'"),
        (with_columns("video,at,score", lambda v, f, s, _: f"{v},0:{f:02},{s}"), "not in the order of the column 'at'"),
        (
            with_columns("video,at,score", lambda v, f, s, _: f"{v},{f / 25}s,{s}"),
            "not in the order of the column 'at'",
        ),
        (
            with_columns("video,at,score", lambda v, f, s, _: f"{v},{f // 25},{s}"),
            "not in the order of the column 'at'",
        ),
        (
            with_columns("Datei,score", lambda v, f, s, _: f"{v},{s}"),
            "the column 'Datei' may identify the videos; rename it",
        ),
        (
            with_columns("Datei,frame,score", lambda v, f, s, _: f"{v},{f},{s}"),
            "the column 'Datei' may identify the videos",
        ),
        (with_columns(",,score", lambda v, f, s, _: f"{v},{f},{s}"), "column 1 \\(unnamed\\) may identify the videos"),
        (text("nr,score\n1,.1\n1,.3\n1,.2\n2,.3\n"), "the column 'nr' may identify the videos"),
        (with_columns("video,frame,a,b", lambda v, f, s, _: f"{v},{f},{s},{s}"), "if each is a video, write rows of"),
        (
            with_columns("video,frame,psnr", lambda v, f, s, _: f"{v},{f},{-s}"),
            "'psnr' seems to be high for normal frames",
        ),
        (with_columns("video,frame,normality", lambda v, f, s, _: f"{v},{f},{-s}"), "'normality' seems to be high"),
        (text("0,1\n1,0\n1,1\n0,0\n"), "found '0,1'; expected column names"),
        (text('video,score\na,"[0.1, 0.2]"\n'), r"'score' is '\[0.1, 0.2\]', not a number; write one row per value"),
        (text("video,frame,score\n"), "s.csv is empty; expected one score for each frame"),
        (text(table(perfect(), first=1, end=1)), "--scores-from 1 if frame 0 is unscored, or --scores-from 0 if"),
    ],
)
def test_ambiguous_tables_are_rejected(tmp_path: Path, truth: Path, write: Callable[[Path], Path], says: str) -> None:
    with pytest.raises(DatasetError, match=says):
        auc(write(tmp_path), truth)


@pytest.mark.parametrize(
    ("head", "cells", "expected"),
    [
        ("video,frame,pred,abnormal_frame", lambda v, f, s, y: f"{v},{f},{f % 2},{y}", 100),
        ("video,frame,pred_label,true_label", lambda v, f, s, y: f"{v},{f},{f % 2},{y}", 100),
        ("video,frame,is_normal,event", lambda v, f, s, y: f"{v},{f},{1 - y},{y}", 100),
        ("video,frame,label,gt", lambda v, f, s, y: f"{v},{f},{y},{y}", 100),
        ("video,frame,label", lambda v, f, s, y: f"{v},{f},{255 * y}", 100),
        ("video,frame,label,occluded", lambda v, f, s, y: f"{v},{f},{y},{f % 2}", 100),
        ("video,frame,label,video_label", lambda v, f, s, y: f"{v},{f},{y},{int(v != 'c')}", 100),
        ("video,frame,label,anomaly_type", lambda v, f, s, y: f"{v},{f},{y},{'fight' if y else ''}", 100),
        ("video,image_name,label", lambda v, f, s, y: f"{v},{f}.jpg,{y}", 100),
        ("video,frame,normal", lambda v, f, s, y: f"{v},{f},{1 - y}", "'normal' seems to be high for normal frames"),
        (
            "video,frame,score,label,gt",
            lambda v, f, s, y: f"{v},{f},{s},{f % 2},{y}",
            "label, gt may be the label; keep",
        ),
        ("video,frame,score,label,real", lambda v, f, s, y: f"{v},{f},{s},{f % 2},{y}", "label, real may be the label"),
        ("video,frame,pred", lambda v, f, s, y: f"{v},{f},{f % 2}", "its header is video, frame, pred, expected"),
        (
            "video,frame,label",
            lambda v, f, s, y: f"{v},{f + (f > 4)},{y}",
            "frame 5 of .* has no label; write -1 if it",
        ),
    ],
)
def test_tables_of_labels(
    tmp_path: Path, head: str, cells: Callable[[str, int, float, int], str], expected: float | str
) -> None:
    np.savez(tmp_path / "s.npz", allow_pickle=False, **perfect())
    truth = with_columns(head, cells)(tmp_path)
    if isinstance(expected, str):
        with pytest.raises(DatasetError, match=expected):
            auc(tmp_path / "s.npz", truth)
    else:
        assert auc(tmp_path / "s.npz", truth) == expected


@pytest.mark.parametrize("lacking", [1, 4, 8, 15])
@pytest.mark.parametrize("one_row", [False, True])
def test_shortened_scores_need_an_explicit_first_frame(
    tmp_path: Path, truth: Path, lacking: int, one_row: bool
) -> None:
    """With 8 missing, 40 frames have as many scores as two clips."""
    later = {video: row[lacking:] for video, row in perfect().items()}
    if one_row:
        np.save(tmp_path / "s.npy", np.concatenate([*later.values()]))
    else:
        np.savez(tmp_path / "s.npz", allow_pickle=False, **later)
    path = tmp_path / ("s.npy" if one_row else "s.npz")
    with pytest.raises(DatasetError, match=f"--scores-from {lacking}"):
        auc(path, truth)
    result = run_audit(path, truth, first=lacking)
    assert result.figure("scores", "micro_auc") == 1
    (check,) = [check for check in result.checks if check.name == "every frame"]
    assert check.state == "note" and f"the first {lacking} of each video" in check.says
    assert result.frames == sum(FRAMES.values()) - 3 * lacking


def workbook(path: Path, columns: Rows) -> None:
    """Write an xlsx file with one numeric column per name."""
    rows = [[f'<c t="str"><v>{name}</v></c>' for name in columns]]
    rows += [[f"<c><v>{value}</v></c>" for value in row] for row in zip(*columns.values(), strict=True)]
    schemas = "http://schemas.openxmlformats.org"
    main, to = f'xmlns="{schemas}/spreadsheetml/2006/main"', f"{schemas}/officeDocument/2006/relationships"
    links = (
        f'<Relationships xmlns="{schemas}/package/2006/relationships"><Relationship Id="r" Type="{to}/{{}}" '
        'Target="{}"/></Relationships>'
    )
    with zipfile.ZipFile(path, "w") as file:
        file.writestr("_rels/.rels", links.format("officeDocument", "xl/workbook.xml"))
        file.writestr("xl/_rels/workbook.xml.rels", links.format("worksheet", "s.xml"))
        sheets = '<sheets><sheet name="s" sheetId="1" r:id="r"/></sheets>'
        file.writestr("xl/workbook.xml", f'<workbook {main} xmlns:r="{to}">{sheets}</workbook>')
        cells = "".join(f"<row>{''.join(row)}</row>" for row in rows)
        file.writestr("xl/s.xml", f"<worksheet {main}><sheetData>{cells}</sheetData></worksheet>")


def test_folders_of_workbooks(tmp_path: Path) -> None:
    pytest.importorskip("python_calamine", reason="workbooks need python-calamine")
    for folder, rows, name in (("s", perfect(), "score"), ("labels", labels(), "label")):
        (tmp_path / folder).mkdir()
        for video, row in rows.items():
            workbook(tmp_path / folder / f"{video}.xlsx", {"frame": np.arange(len(row)), name: row})
    assert auc(tmp_path / "s", tmp_path / "labels") == 100


def test_two_label_sources_for_one_video_are_rejected(tmp_path: Path) -> None:
    content = {"first_frame": 0, "last_included": True, "videos": {"c": {"frames": 2, "abnormal": []}}}
    (tmp_path / "Intervals.json").write_text(json.dumps(content))
    (tmp_path / "c.txt").write_text("0\n1\n")
    with pytest.raises(DatasetError, match="has two files with values for c; keep one"):
        ground_truth_from_file(tmp_path, perfect(), [])


def test_label_folder_may_mix_formats(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    np.savez(tmp_path / "s.npz", allow_pickle=False, **perfect(), d=np.arange(8.0), e=np.arange(4.0), f=np.arange(4.0))
    (tmp_path / "labels").mkdir()
    known = labels()
    np.savetxt(tmp_path / "labels/é 1.TXT", known["é 1"])
    lines = [f"{frame};{label}" for frame, label in enumerate(known["b"], 1)]
    (tmp_path / "labels/b.csv").write_text("\n".join(["Frame;Label", *lines]))
    content = {"first_frame": 0, "last_included": True, "videos": {"c": {"frames": 64, "abnormal": []}}}
    (tmp_path / "labels/intervals.json").write_text(json.dumps(content))
    masks = np.zeros((8, 3, 4), np.uint8)
    masks[6:, 1, 1] = 255
    np.save(tmp_path / "labels/d.npy", masks)
    (tmp_path / "labels/f.json").write_text("[0, 0, 1, 1]")
    (tmp_path / "labels/e.txt").write_text("0\n0\nabnormal?\n0\n")
    result = run_audit(tmp_path / "s.npz", tmp_path / "labels")
    assert (result.videos, result.frames, result.abnormal_frames) == (5, 172, 8 + 17 + 2 + 2)
    assert "e is not evaluated: " in caplog.text and "'abnormal?'" in caplog.text
    assert list(ground_truth_from_file(tmp_path / "labels/intervals.json", perfect(), []).labels) == ["c"]


def test_dataset_names_videos_with_unreadable_labels(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    layouts.files(tmp_path, "a.mp4", "b.mp4", "labels/a.txt", "labels/b.txt")
    (tmp_path / "labels/a.txt").write_text("0\n1\n")
    (tmp_path / "labels/b.txt").write_text("0\nx\n")
    assert list(ground_truth_from_dataset(Folder(tmp_path, tmp_path), "mine", []).labels) == ["a"]
    assert "b is not evaluated: " in caplog.text and "'x'" in caplog.text
