"""Tables with `start` and `end` columns, and other quirks of user files."""

import json
from pathlib import Path

import numpy as np
import pytest

from features.datasets.annotations.folder_labels import LabelFile, read_intervals
from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from features.forensics.audit_files import read_values
from features.forensics.video_names import match_video_names
from tests.forensics.results import auc

ROWS = [("a", 0, 199, 0.1, 0), ("a", 200, 259, 0.9, 1), ("a", 260, 269, 0.95, 0)]
ROWS += [("b", 0, 9, 0.8, 0), ("b", 10, 59, 0.7, 1), ("b", 60, 299, 0.2, 0)]


def table(folder: Path, text: str, name: str = "scores.csv") -> Path:
    (folder / name).write_text(text.replace(" | ", "\n") + "\n", encoding="utf-8")
    return folder / name


@pytest.mark.integration
@pytest.mark.parametrize("names", ["start,end", "Start Frame,End Frame", "frame_from,frame_to", "begin,stop"])
@pytest.mark.parametrize(("origin", "exclusive"), [(0, 0), (0, 1), (1, 0), (1, 1)])
def test_each_frame_of_an_interval_counts(tmp_path: Path, names: str, origin: int, exclusive: int) -> None:
    rows = [f"{video},{a + origin},{b + origin + exclusive},{score},{label}" for video, a, b, score, label in ROWS]
    path = table(tmp_path, " | ".join([f"video,{names},score,label", *rows[::-1]]))
    labels = [f"{video},{a},{b + exclusive},{label}" for video, a, b, _, label in ROWS]
    truth = table(tmp_path, " | ".join([f"video,{names},label", *labels]), "truth.csv") if origin else path
    assert auc(path, truth) == 96.84


@pytest.mark.parametrize(
    "text",
    [
        "start,end,label | 0,1,0 | 2,4,1 | 5,5,0",
        "start;end;label | 0;2;0 | 2;5;1 | 5;6;0",
        "start,end,frames | 2,4,6",
        "start,stop,label,frames | 2,5,1,6",
        "first,last,label,frames | 2,3,1,6 | 3,4,1,6",
        "frame,start,end,label | 0,2,4,0 | 1,2,4,0 | 2,2,4,1 | 3,2,4,1 | 4,2,4,1 | 5,2,4,0",
        "start_time,end_time,label | 0,.5,0 | .5,1,0 | 1,1.5,1 | 1.5,2,1 | 2,2.5,1 | 2.5,3,0",
    ],
)
def test_labels_of_one_video(tmp_path: Path, text: str) -> None:
    assert LabelFile(table(tmp_path, text)).read().tolist() == [0, 0, 1, 1, 1, 0]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("start,end,label | 20,39,1", "the ranges may not cover all frames"),
        ("note,start,end,frames | # to do,,,40", "has only remarks"),
        (f"frame,label | 0,0 | {10**22},1", "line 3: .* not a whole number"),
        ("start,end,label | 0,19,1", "the ranges may not cover all frames"),
        ("start,end,label,frames | 0,1,0,100 | 2,3,1,100", "the ranges may not cover all frames"),
        ("start,end,frames | 2,3,100 | ,,100", "row 3 has no start and end frame"),
        ("start,end,label | 1,2,0 | 3,5,1", "line 2: the rows start at frame 1.*subtract 1"),
        ("start,end,label | 0,9,0 | 10,3,1", "line 3: the interval is empty"),
        ("start,end,label | 0,1.5,0 | 1.5,9,1", "not as frame numbers"),
        ("start_s,end_s,label | 0,2,0 | 2,9,1", "not as frame numbers"),
        ("start,end,label | 0:00,0:02,0 | 0:02,1:09,1", "not as frame numbers"),
        ("start,end,label | 0,9,0 | 10,,1", "row 3: the range has no start or no end"),
        ("start,end,label | 0,9,0 | 10,99999999999,1", "give frames, not times"),
        ("start,end,label,frames | 2,9,1,6", "ends after the video's 6 frames"),
    ],
)
def test_ambiguous_intervals_are_rejected(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(DatasetError, match=message):
        LabelFile(table(tmp_path, text)).read()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("start,end,score | 0,9,0.1 | 5,19,0.7", "line 3: the interval overlaps another"),
        ("start,last,score | 0,9,0.1 | 9,19,0.7", "line 3: the interval overlaps another"),
        ("start,end,score | 0,9,0.1 | 10,,0.7", "line 3: the interval has no start or no end"),
        ("start,end,start2,end2,score | 0,9,20,29,0.1", "several starts and ends for one score"),
    ],
)
def test_ambiguous_scored_intervals_are_rejected(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(DatasetError, match=message):
        read_values(table(tmp_path, text))


def test_frames_between_scored_intervals_have_no_score(tmp_path: Path) -> None:
    scores = read_values(table(tmp_path, "video,first,last,score | a,0,1,0.5 | a,4,5,0.7"))
    np.testing.assert_array_equal(scores["a"], [0.5, 0.5, np.nan, np.nan, 0.7, 0.7])


def test_scores_from_frame_1_to_the_stated_length(tmp_path: Path) -> None:
    scores = read_values(table(tmp_path, "video,start,end,score,frames | a,1,2,0.5,3 | a,3,3,0.7,3"))
    assert scores["a"].tolist() == [0.5, 0.5, 0.7]


def test_null_is_a_missing_score(tmp_path: Path) -> None:
    np.testing.assert_array_equal(read_values(table(tmp_path, '{"a": [null, 0.5]}', "s.json"))["a"], [np.nan, 0.5])
    np.testing.assert_array_equal(read_values(table(tmp_path, "[null, 1]", "s.json")), [np.nan, 1])


def test_a_no_break_space_is_a_space(tmp_path: Path) -> None:
    path = table(tmp_path, "video,score | a\u00a0b,0.3 | a b,0.1 | a\u00a0b,0.2")
    assert match_video_names(read_values(path), ["a b"])["a b"].tolist() == [0.3, 0.1, 0.2]
    for name in ("a b.mp4", "5\u202fPM.mp4"):
        (tmp_path / name).touch()
    table(tmp_path, "video,split | a\u00a0b,train | 5 PM,test", "split.csv")
    videos = Folder(tmp_path, tmp_path / "work").videos()
    assert [(video.id, video.split) for video in videos] == [("a b", "train"), ("5\u202fPM", "test")]


@pytest.mark.parametrize("frames", [4, 4.0, "4", "4.0"])
def test_frame_count_may_be_a_number_or_a_string(tmp_path: Path, frames: object) -> None:
    content = {"first_frame": 0, "last_included": True, "videos": {"a": {"frames": frames, "abnormal": [[1, 2]]}}}
    path = table(tmp_path, json.dumps(content), "intervals.json")
    assert read_intervals(path)["a"].read().tolist() == [0, 1, 1, 0]
