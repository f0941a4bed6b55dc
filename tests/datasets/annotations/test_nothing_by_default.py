"""Every column and cell of a label table is used or named in a message, with one vocabulary in all readers."""

import json

import numpy as np
import pytest

from features.datasets.annotations.folder_labels import LabelFile, read_intervals
from features.datasets.annotations.video_labels import labels_from_folders
from features.datasets.base import ABNORMAL, NORMAL
from features.errors import DatasetError
from features.forensics.audit import audit
from features.forensics.audit_files import read_values
from features.utils.readers.tables import LABEL
from tests.support.labelled_folders import categories, folder


def table(root, text, name="a.csv"):
    (root / name).parent.mkdir(exist_ok=True)
    (root / name).write_text(text.replace(" | ", "\n") + "\n", encoding="utf-8")
    return root / name


@pytest.mark.parametrize("names", [
    "start,end,start2,end2", "start1,end1,start2,end2", "start_frame_1,end_frame_1,start_frame_2,end_frame_2",
    "start,end,start,end", "start,end,start.1,end.1", "First start,First end,Second start,Second end",
    "event1_from,event1_to,event2_from,event2_to",
])  # fmt: skip
def test_all_intervals_of_a_row_are_read(tmp_path, names):
    rows = "a,200,20,39,100,159,1 | b,200,50,59,-1,-1,1 | c,90,-1,-1,-1,-1,0 | d,50,5,9,,,1 | e,40,,,,,normal"
    labels = read_values(table(tmp_path, f"video,frames,{names},label | {rows}"), LABEL)
    assert {video: (len(row), row.sum()) for video, row in labels.items()} == {
        "a": (200, 80), "b": (200, 10), "c": (90, 0), "d": (50, 5), "e": (40, 0),
    }  # fmt: skip
    assert np.flatnonzero(labels["a"]).tolist() == [*range(20, 40), *range(100, 160)]


@pytest.mark.parametrize("text, abnormal", [
    ("start,end,label,frames | 30.0,59.0,1,100", 30),
    ("start,end,label,frames | 30.0,59.0,1.0,1000.0", 30),
    ("start,end,label,frames | 1.0,3.0,1,100 | 50.0,59.0,1,100", 13),
    ("start,end,label,frames | 1,3,1,100", 3),
    ("start,end,start2,end2,frames | 20,39,100.0,159.0,2000", 80),
    ("start,end,start_time,end_time,label,frames | 25,74,1.0,3.0,1,100", 50),
    ("start,end,label,frames,x1,y1,x2,y2 | 2,4,1,100,10,20,30,40", 3),
    ("start,end,frames | -1,-1,100", 0),
])  # fmt: skip
def test_frame_numbers(tmp_path, text, abnormal):
    assert LabelFile(table(tmp_path, text)).read().sum() == abnormal


@pytest.mark.parametrize("text, message", [
    ("start,end,label,frames | 1.0,3.0,1,100", "line 2: 1.0 to 3.0 may be frames or seconds"),
    ("start;end;label;frames | 1,00;3,00;1;100", "1,00 to 3,00 may be frames or seconds"),
    ("start,end,label,frames | 1.0,3.0,1.0,100.0", "may be frames or seconds"),
    ("start,end,label,frames,unit | 1,3,1,100,seconds", "the unit is 'seconds'"),
    ("start,end,start2,end2,label,frames | 1,3,4.5,6,1,100", "'start2' and 'end2' give intervals, but not as frame"),
    ("start,end,start2,label,frames | 1,3,9,1,100", "start, end, start2 are not pairs"),
    ("start,end,start2,end2,label,frames | 1,3,9,,1,100", "row 2: the range has no start or no end"),
    ("start,end,start2,end2,label,frames | 5,9,0,0,1,100", "may mean frame 0 or no interval"),
    ("start,end,label,start2,end2,label2,frames | 1,3,1,5,9,0,100", "'label2' belongs to only some"),
    ("start,end,s2,e2,label,frames | 1,3,10,20,1,100", "'s2' and 'e2' may be a second interval"),
    ("label,frames,start,end,, | 1,100,1,3,10,20", "column 5 and column 6 may be a second interval"),
    ("start,end,label,frames | -1,-1,1,100", "row 2: a.csv is abnormal, .* but has no start and end"),
    ("start,end,label | 0,3,normal | 4,9,#REF!", "row 3: 'label' is '#REF!'"),
    ("frame,label | 0,1 | 1,None | 2,0", "the label of frame 1 is missing"),
])  # fmt: skip
def test_ambiguous_tables_are_rejected(tmp_path, text, message):
    with pytest.raises(DatasetError, match=message):
        LabelFile(table(tmp_path, text)).read()
    if "missing" not in message:
        with pytest.raises(DatasetError, match=message):
            read_values(tmp_path / "a.csv", LABEL)


@pytest.mark.parametrize("text, message, note", [
    ("start,end,label | 0,3,normal | 4,9,calm", "row 3: 'label' is 'calm', which is no", "under 'label': calm"),
    ("start,end,label | 0,3,normal | 4,9,", "row 3: 'label' is '', which is no", "under 'label': (empty)"),
    ("start,end,flag,frames | 4,9,0,10", "has no column 'Label', and 'flag' is not read", "every range is abnormal"),
])  # fmt: skip
def test_a_range_without_a_label_word_is_rejected_or_reported(tmp_path, caplog, text, message, note):
    with pytest.raises(DatasetError, match=message):
        LabelFile(table(tmp_path, text)).read()
    assert read_values(tmp_path / "a.csv", LABEL)[""].tolist() == [0] * 4 + [1] * 6
    assert note in caplog.text


def test_seconds_are_suspected_if_there_are_far_too_few_labels(tmp_path):
    dataset = folder(tmp_path, "a")
    table(tmp_path, "start,end,label | 0,1,0 | 1,3,1 | 3,4,0", "labels/a.csv")
    with pytest.raises(DatasetError, match="If the labels are in seconds, multiply"):
        dataset.check_frames({"a": 100})
    with pytest.raises(DatasetError, match="If the labels are in seconds, multiply"):
        audit({"a": np.arange(100.0)}, {"a": dataset.labels("a")}, name="mine")


def test_quoted_seconds_in_json_are_rejected(tmp_path):
    content = {"first_frame": 0, "last_included": True, "videos": {"a": {"frames": 100, "abnormal": [["1.0", "3.0"]]}}}
    with pytest.raises(DatasetError, match="may be frames or seconds"):
        read_intervals(table(tmp_path, json.dumps(content), "intervals.json"))


@pytest.mark.parametrize("normal, abnormal", [
    ("normal", "anomaly"), ("Normal", "Anomalous"), ("none", "abnormal"), ("no", "yes"), ("N", "Y"), ("OK", "anomaly"),
    ("negative", "positive"), ("FALSCH", "WAHR"), ("no anomaly", "anomaly"), ("background", "not_normal"),
])  # fmt: skip
def test_the_same_words_work_everywhere(tmp_path, normal, abnormal):
    for text in (
        f"start,end,label | 0,0,{abnormal} | 1,2,{normal}",
        f"frame,has_anomaly | 0,{abnormal} | 1,{normal} | 2,{normal}",
        f"{abnormal} | {normal} | {normal}",
    ):
        assert LabelFile(table(tmp_path, text)).read().tolist() == [1, 0, 0]
    path = table(tmp_path, json.dumps({"a": [abnormal, normal]}), "a.json")
    assert read_values(path, LABEL)["a"].tolist() == [1, 0]
    assert categories(folder(tmp_path / "v", "a b", f"a,train,{normal}\nb,train,{abnormal}")) == [NORMAL, ABNORMAL]
    labels = labels_from_folders([f"{normal}/a", f"{abnormal}/b"])
    assert [label.category for label in labels.values()] == ([NORMAL, ABNORMAL] if normal != "N" else [])


def test_a_word_is_no_label_where_none_is_expected():
    assert labels_from_folders(["good/a", "yard/b", "f/c"]) == {}
    assert list(labels_from_folders(["normal/a", "unclear/b"])) == ["normal/a"]


@pytest.mark.parametrize("cell", ["#N/A", "#REF!", "#DIV/0!", "#NAME?", "#NV", "Err:502", "###", "unsure", "TBD"])
def test_errors_and_doubts_are_unknown(tmp_path, cell):
    dataset = folder(tmp_path, "a b c", f"label,video,split\n{cell},a,train\n1,b,train\n,c,train")
    assert categories(dataset) == [None, ABNORMAL, NORMAL]
    assert f"cells of split.csv that give their video no label: '{cell}' (1 row)" in dataset.input_warnings()


@pytest.mark.parametrize("text, expected, warning", [
    ("has_anomaly | 0 | 1", [NORMAL, ABNORMAL], ""),
    ("label | 0.000e+00 | 1.000e+00", [NORMAL, ABNORMAL], ""),
    ("status | normal | anomaly", [NORMAL, ABNORMAL], ""),
    ("label | normal | F", [NORMAL, "F"], ""),
    ("flag | 0 | 1", [None, None], "columns of split.csv that are ignored: 'flag'; a column of labels must be named"),
    ("is_normal | 0 | 1", [None, None], "columns of split.csv that are ignored: 'is_normal'"),
    ("label,camera | 0,1 | 1,2", [NORMAL, ABNORMAL], "columns of split.csv that are ignored: 'camera'"),
    ("label,class | 0,none | 1,none", [NORMAL, ABNORMAL], ""),
    ("label,class | 0, | ,fire", [NORMAL, None], "cells of split.csv that give their video no label: 'fire'"),
])  # fmt: skip
def test_columns_of_the_split_file(tmp_path, text, expected, warning):
    dataset = folder(tmp_path, "a b", "video,split,{}\na,train,{}\nb,train,{}".format(*text.split(" | ")))
    assert categories(dataset) == expected
    assert [note[: len(warning)] for note in dataset.input_warnings()] == [warning] * bool(warning)


def test_other_words_next_to_abnormal(tmp_path):
    with pytest.raises(DatasetError, match="line 1: 'calm' may mean normal, or be a kind of anomaly"):
        folder(tmp_path, "a b", "a,train,calm\nb,train,abnormal").videos()
    dataset = folder(tmp_path, "a b c", "a,train,fire\nb,train,abnormal\nc,train,normal")
    assert categories(dataset) == ["fire", ABNORMAL, NORMAL]
    assert dataset.input_warnings() == ["labels in split.csv that are read as anomaly categories: fire"]


def test_unused_columns_of_frame_labels_are_named_once(tmp_path, caplog):
    dataset = folder(tmp_path, "a b c")
    table(tmp_path, "start,end,label,frames,who | 1,2,1,9,me", "labels/a.csv")
    table(tmp_path, "frame,label,who | 0,1,me", "labels/b.csv")
    note = f"columns of {tmp_path}/labels/a.csv and 1 more that are ignored: 'who'"
    read_values(tmp_path / "labels", LABEL)
    assert caplog.messages.count(note) == 1
    videos = {"c": {"frames": 9, "abnormal": [], "abnormal2": [[1, 2]]}}
    table(tmp_path, json.dumps({"first_frame": 0, "last_included": True, "videos": videos}), "labels/intervals.json")
    assert dataset.input_warnings() == ["entries of intervals.json that are ignored: 'abnormal2'", note]
