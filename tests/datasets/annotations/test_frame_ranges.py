"""A table of ranges gives the same labels to a run, to `--ground-truth` and as one video's file, or none."""

import random
import shutil
from itertools import pairwise

import numpy as np
import pytest

from features.datasets.annotations.folder_annotations import abnormal_runs
from features.datasets.folder.dataset import Folder
from features.errors import DatasetError
from features.forensics.ground_truth import ground_truth_from_file
from tests.video.numbered import write_video

FRAMES = 40
LABELLED = "video,start_frame,end_frame,label"
LISTED = "video,start_frame,end_frame,frames"


@pytest.fixture(scope="module")
def originals(tmp_path_factory):
    folder = tmp_path_factory.mktemp("originals")
    write_video(folder / "a.mp4", FRAMES, rate=10)
    write_video(folder / "b.mp4", FRAMES, rate=20)
    return folder


@pytest.fixture
def table(originals, tmp_path):
    shutil.copytree(originals, tmp_path / "videos/test")
    (tmp_path / "videos/labels").mkdir()
    return tmp_path / "videos/labels/gt.csv"


def in_a_run(table, text):
    table.write_text(text.replace(" | ", "\n"))
    dataset = Folder(table.parents[1], table.parents[2] / "work")
    return [abnormal_runs(dataset.labels_for(f"test/{video}", FRAMES)) for video in "ab"]


def as_ground_truth(table, text):
    table.write_text(text.replace(" | ", "\n"))
    labels = ground_truth_from_file(table, {video: np.zeros(FRAMES) for video in "ab"}, []).labels
    return [abnormal_runs(labels[video]) for video in "ab"]


@pytest.mark.parametrize("read", [in_a_run, as_ground_truth])
@pytest.mark.parametrize(("text", "of_b"), [
    (f"{LABELLED} | a,0,9,0 | a,10,19,1 | a,20,39,0 | b,0,39,0", ()),
    (f"{LABELLED} | a,0,10,0 | a,10,20,1 | a,20,40,0 | b,0,40,0", ()),
    ("video,start_frame,stop_frame,label | a,0,9,0 | a,10,19,1 | a,20,39,0 | b,0,39,0", ()),
    (f"{LISTED} | a,10,19,40 | b,35,39,40", ((35, 40),)),
    (f"{LISTED} | a,10,14,40 | a,15,19,40 | b,1,5,40", ((1, 6),)),
    ("video,start_frame,stop_frame,frames | a,10,15,40 | a,15,20,40 | b,35,40,40", ((35, 40),)),
    ("video,start_frame,Last frame,frames | a,10,15,40 | a,15,19,40 | b,35,39,40", ((35, 40),)),
    (f"{LABELLED} | a,0,39,Normal | a,10,19,Fall | b,0,39,normal", ()),
    (f"{LISTED},Category,Notes | a,10,19,40,Fall,by the door | # checked | b,,,40,Normal,", ()),
    (f"{LISTED},start_frame2,end_frame2 | a,10,14,40,15,19 | b,-1,-1,40,-1,-1", ()),
    (f"{LISTED},Start,End | a,10,19,40,0:01,0:02 | b,,,40,,", ()),
])  # fmt: skip
def test_both_routes_give_the_true_frames(table, read, text, of_b):
    assert read(table, text) == [((10, 20),), of_b]


@pytest.mark.parametrize("read", [in_a_run, as_ground_truth])
@pytest.mark.parametrize(("text", "message"), [
    (f"{LABELLED} | a,1,10,0 | a,11,20,1 | a,21,40,0 | b,1,40,0", "line 2: the rows start at frame 1.* of frame 0$"),
    (f"{LISTED} | a,10,19,40 | b,35,40,40", "line 3: the range ends at frame 40.*write 39, name .* 'Stop frame'"),
    (f"{LISTED} | a,1,40,40 | b,1,40,40", "line 2: the range ends at frame 40.*subtract 1"),
    (f"{LISTED} | a,10,15,40 | a,15,20,40 | b,5,9,40", "line 3: frame 15 is both a start and an end.*'Last frame'"),
])  # fmt: skip
def test_both_routes_reject_an_ambiguous_numbering(table, read, text, message):
    with pytest.raises(DatasetError, match=message):
        read(table, text)


@pytest.mark.parametrize("read", [in_a_run, as_ground_truth])
@pytest.mark.parametrize(("text", "message"), [
    (f"{LISTED} | a,10,19,40 | Total,,,40", "row 3: 'Total' seems to be a row of sums"),
    (f"{LISTED} | a,10,19,40 | b,2,5,40 | SUM:,12,24,80", "row 4: 'SUM:' seems to be a row of sums"),
    (f"No,{LISTED} | 1,a,2,5,40 | 2,b,3,9,40 | Total,,5,14,40", "row 4: 'Total' seems to be a row of sums"),
    (f"{LISTED},start_frame2,end_frame2 | a,10,19,40,0,0", "may mean frame 0 or no interval"),
    (f"{LISTED},label,start_frame2,end_frame2,label2 | a,10,19,40,1,25,30,0", "'label2' belongs to only some"),
    (f"{LISTED},s2,e2 | a,10,19,40,25,30", "may be a second interval"),
    (f"{LISTED},unit | a,1,2,40,seconds", "the unit is 'seconds'"),
])  # fmt: skip
def test_both_routes_reject_what_would_be_misread(table, read, text, message):
    with pytest.raises(DatasetError, match=message) as error:
        read(table, text)
    assert "as a run does" not in str(error.value)


def test_a_second_range_without_a_unit_is_not_taken_for_the_times_of_the_first(table):
    text = f"{LISTED},start2,end2 | a,10,14,40,15,19 | b,,,40,,"
    assert as_ground_truth(table, text) == [((10, 20),), ()]
    with pytest.raises(DatasetError, match="give all one unit"):
        in_a_run(table, text)


def test_a_video_named_total_is_written_with_its_extension(table):
    (table.parents[1] / "test/a.mp4").rename(table.parents[1] / "test/total.mp4")
    table.write_text(f"{LISTED}\ntotal.mp4,10,19,40")
    assert abnormal_runs(Folder(table.parents[1], table.parents[2] / "work").labels("test/total")) == ((10, 20),)


def test_the_audit_names_the_videos_that_only_a_run_counts_as_normal(table, caplog):
    scores = {video: np.zeros(FRAMES) for video in ("test/a", "test/b")}
    table.write_text(f"{LISTED}\na.mp4,10,19,40")
    assert list(ground_truth_from_file(table, scores, []).labels) == ["a.mp4"]
    assert "has no row for test/b; " in caplog.text

    caplog.clear()
    table.write_text(f"{LISTED}\na.mp4,10,19,40\nb,,,40")
    assert ground_truth_from_file(table, scores, []).labels["b"].tolist() == [0] * FRAMES
    assert not caplog.text


@pytest.mark.parametrize("read", [in_a_run, as_ground_truth])
@pytest.mark.parametrize("name", ["flag", "Type", "anomaly_type", "score"])
def test_parts_with_0_and_1_under_another_name_are_not_all_abnormal(table, read, name):
    with pytest.raises(DatasetError, match=rf"row 2: '{name}' is '0', but .* name that column 'Label'"):
        read(table, f"video,start_frame,end_frame,{name} | a,0,9,0 | a,10,19,1 | a,20,39,0 | b,0,39,0")


@pytest.mark.parametrize("name", ["camera", "Type", "anomaly_type"])
def test_anomalies_with_0_and_1_under_another_name_are_never_normal(table, name):
    text = f"video,start_frame,end_frame,{name} | a,10,19,0 | b,0,4,1"
    assert in_a_run(table, text) == [((10, 20),), ((0, 5),)]
    with pytest.raises(DatasetError):
        as_ground_truth(table, text)


def draw_table(rng):
    """Draw a table in any numbering, with or without normal rows and lengths."""
    origin = rng.choice([0, 0, 1])
    included = rng.choice([0, 1])
    listed = rng.choice([(0, 1), (1,), (-1, 0, 1)])
    length = rng.choice(["frames", "frames", ""])
    rows = [f"video,start_frame,{rng.choice(['end', 'end', 'stop', 'last'])}_frame,label,{length}"]
    for video in "ab":
        cuts = [0, *sorted(rng.sample(range(1, FRAMES), rng.randint(0, 3))), FRAMES]
        parts = rng.sample([*pairwise(cuts)], len(cuts) - 1)
        if listed == (1,):
            parts = parts[:2]
        for start, stop in parts:
            bounds = f"{start + origin},{stop + origin - included}"
            rows.append(f"{video},{bounds},{rng.choice(listed)},{FRAMES if length else ''}")
    return " | ".join(rows)


@pytest.mark.integration
def test_the_routes_never_disagree(table):
    compared = 0
    for seed in range(300):
        text = draw_table(random.Random(seed))
        try:
            results = [read(table, text) for read in (as_ground_truth, in_a_run)]
        except DatasetError:
            continue
        clipped = [tuple((start, min(stop, FRAMES)) for start, stop in runs) for runs in results[0]]
        assert clipped == results[1], text
        compared += 1
    assert compared > 100
