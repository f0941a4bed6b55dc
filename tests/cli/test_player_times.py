"""Users type and read the times of a player, also if a recording's first frame comes late."""

import csv
import json
import re
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import features
from features.datasets.base import Video
from features.datasets.folder.dataset import Folder
from features.exchange.view.overlays import as_frames
from features.exchange.view.videos import open_video
from features.pipeline.commands import launcher
from features.report.data import ReportVideo
from features.report.events.table import Span, Stretch
from features.report.sections.framecharts import time_ticks
from features.video.reading import make_index
from features.video.scan import ScanCache
from tests.support.commands import commands
from tests.support.in_process import in_this_process
from tests.support.late_videos import DELAY, FRAMES, write_recording

FORMS = ("table", "timestamps", "rate", "rate and length")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("videos/labels").mkdir(parents=True)


def write_labels(form, start, end, video="a"):
    if form == "table":
        Path("videos/labels/anomalies.csv").write_text(f"Video,Start,End\n{video},0:0{start},0:0{end}\n")
        return
    stated = {"timestamps": {}, "rate": {"fps": 10}, "rate and length": {"fps": 10, "frames": FRAMES}}[form]
    content = {"unit": "seconds", "videos": {video: {"abnormal": [[start, end]], **stated}}}
    Path("videos/labels/intervals.json").write_text(json.dumps(content))


def index_as_an_earlier_release(path, folder):
    ScanCache(Path(folder, "sources")).add(path, replace(make_index(path), start=None))


def abnormal_frames():
    return np.flatnonzero(Folder(Path("videos"), Path("work")).labels("a")).tolist()


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(
    ("start", "end", "frames"), [(3, 4, range(10, 20)), (4.5, 5, range(25, 30)), (0, 2.5, range(5)), (0, 1, [0])]
)
def test_a_typed_time_is_the_frame_in_a_player(form, start, end, frames):
    write_recording(Path("videos/a.mp4"))
    write_labels(form, start, end)
    assert abnormal_frames() == list(frames)


@pytest.mark.parametrize("form", FORMS)
@pytest.mark.parametrize(("start", "first"), [("packets", 5), ("keyframe", 25)])
def test_a_video_that_an_earlier_release_indexed(form, start, first):
    index_as_an_earlier_release(write_recording(Path("videos/a.mkv"), start), "work")
    write_labels(form, 2.5, 3)
    assert abnormal_frames() == list(range(first, first + 5))


@pytest.mark.parametrize(("times", "is_doubtful"), [("0:03,0:04", False), ("0:01,0:02", True)])
def test_frame_numbers_that_ignore_a_late_start_get_a_warning(times, is_doubtful):
    write_recording(Path("videos/a.mp4"))
    Path("videos/labels/anomalies.csv").write_text(f"Video,Start,End,Start frame,End frame\na,{times},10,19\n")
    assert abnormal_frames() == list(range(10, 20))
    warnings = Folder(Path("videos"), Path("work")).input_warnings()
    assert any("a player shows these frames from 0:03.0 to 0:04.0" in each for each in warnings) == is_doubtful


@pytest.mark.parametrize(
    ("row", "status", "message"),
    [("a,0:03,0:04,ADL", 0, "abnormal under 'Label': ADL"), ("b,0:03,0:04,ADL", 2, "row 2: unknown video 'b'")],
)
def test_an_export_of_labels_says_how_the_table_was_read(row, status, message, capsys, caplog):
    write_recording(Path("videos/a.mp4"))
    Path("videos/labels/anomalies.csv").write_text(f"Video,Start,End,Label\n{row}\n")
    code, _, errors = commands(capsys)("export", "labels", "--config", "root=videos", "--out", "gt")
    assert code == status and message in errors + caplog.text


@pytest.mark.parametrize("form", FORMS)
def test_the_audit_reads_the_labels_of_a_run(form, capsys):
    write_recording(Path("videos/a.mp4"))
    write_labels(form, 3, 4)
    np.savez("scores.npz", a=np.repeat([0.1, 0.9, 0.2], 10))
    result = json.loads(commands(capsys)("audit", "scores.npz", "--ground-truth", "videos/labels", "--json")[1])
    assert (result["frames"], result["abnormal_frames"]) == (FRAMES, 10)
    assert result["scorers"][0]["figures"]["micro_auc"]["value"] == 1


def test_the_audit_counts_the_videos_that_a_run_takes_as_normal(capsys):
    write_recording(Path("videos/abnormal/a.mp4"))
    write_recording(Path("videos/normal/b.mkv"))
    Path("videos/labels/abnormal").mkdir()
    np.save("videos/labels/abnormal/a.npy", np.repeat([0, 1, 0], 10))
    np.savez("scores.npz", a=np.repeat([0.1, 0.9, 0.2], 10), b=np.linspace(0, 0.5, FRAMES))
    result = json.loads(commands(capsys)("audit", "scores.npz", "--ground-truth", "videos/labels", "--json")[1])
    assert (result["videos"], result["frames"]) == (2, 2 * FRAMES)


@pytest.mark.parametrize("form", FORMS[:3])
def test_the_audit_needs_videos_for_times(form, capsys):
    write_labels(form, 3, 4)
    np.savez("scores.npz", a=np.zeros(FRAMES))
    for path in ("videos/labels", *Path("videos/labels").iterdir()):
        status, _, errors = commands(capsys)("audit", "scores.npz", "--ground-truth", path)
        assert status and errors.endswith("pass --dataset folder --root FOLDER\n")


def test_the_audit_names_the_fault_of_a_table(capsys, caplog):
    write_recording(Path("videos/a.mp4"))
    write_labels("table", 3, 4, video="b")
    np.savez("scores.npz", a=np.zeros(FRAMES))
    status, _, errors = commands(capsys)("audit", "scores.npz", "--ground-truth", "videos/labels")
    assert status and "row 2: unknown video 'b'" in errors + caplog.text


def test_a_chart_and_an_event_across_files_count_as_a_player_does():
    first, second = (ReportVideo(name, 80, seconds=8.0, times=np.arange(80) / 10, delay=3.0) for name in "ab")
    assert time_ticks(first) == [(12.5, "0:04"), (37.5, "0:06"), (62.5, "0:08"), (87.5, "0:10")]
    assert Span([Stretch(first, 70, 79), Stretch(second, 0, 10)]).interval == "0:10.0 to 0:15.0"


@pytest.mark.integration
def test_the_times_of_a_run(capsys, monkeypatch):
    monkeypatch.setattr(launcher, "run_workflow", in_this_process)
    command, path = commands(capsys), write_recording(Path("videos/a.mp4"))
    write_recording(Path("videos/b.mkv"), "keyframe", offset=100)
    index_as_an_earlier_release(path, "store")
    Path("config.yaml").write_text("root: videos\nstore: store\nfeatures: {motion: dis}\nmodels: unusual\n")
    status, screen, errors = command("run", "--config-file", "config.yaml", "--cores", 1)
    assert status == 0, errors
    summary = Path("work/summary.txt").read_text("utf-8")
    assert "as in a player: a at 0:02.0" in summary and "start their clock at 1:40.0 for b" in summary

    rows = csv.DictReader(Path("work/events.csv").read_text("utf-8-sig").splitlines())
    event = max((row for row in rows if row["video"] == "a"), key=lambda row: float(row["score"]))
    start, end = (DELAY + int(event[f"{name}_frame"]) / 10 for name in ("start", "end"))
    assert (float(event["start"]), float(event["end"])) == pytest.approx((start, end))
    interval = f"0:0{start:.1f} to 0:0{end:.1f}"
    assert re.search(rf"a +{interval}", screen) and interval in Path("work/report.html").read_text("utf-8")
    assert f"a  {interval}  marked as normal" in command("normal", "a", interval)[1]
    assert f"a  {interval}  no longer" in command("normal", "--undo", "a", f"0:0{end:.1f}")[1]

    library = features.open("store")
    (dataset,) = library.datasets()
    assert library.dataset(dataset)["a"].seconds[0] == 0, "stored timestamps stay"
    with ExitStack() as stack:
        shown = open_video(library, dataset, "a", None, lambda: Video("a", path, "test"), stack)
        assert shown.facts.at(10).clock == "0:03.0"
        assert as_frames("0:03.1-0:04", shown.footage) == "11:20"
    assert "the first is at 0:02.0" in command("view", "videos/a.mp4", "--frames", "0:00-0:01")[2]
