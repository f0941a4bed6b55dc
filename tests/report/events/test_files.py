"""Alarms and outages as users get them: in the summary, on the page, and in the event files."""

import csv
import json
import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import av
import numpy as np
import pytest

from features.evaluate.events.ranking import DescribedEvent
from features.exchange.view.videos import read_predictions
from features.models.events import AnomalyEvent
from features.pipeline.steps.reporting import alarm_clips
from features.pipeline.steps.reporting.scored_events import ModelScores, with_events
from features.report import summary
from features.report.data import CameraDay, ModelInfo, OffHoursActivity, Preview, ReportData, ReportVideo, VideoFailure
from features.report.events.files import event_document, write_event_files
from features.report.events.table import build_event_table
from features.report.media import previews
from features.report.page import render_page
from features.report.sections.camera_timeline import camera_timelines
from features.report.view import write_clip
from tests.support.stored_scores import FPS, THRESHOLD, curve, stored_scores

CROSSING = {"a": curve(100, (70, 100, 20.0)), "b": curve(100, (0, 30, 20.0), (10, 20, 30.0), (60, 70, 5.0))}
BEGAN = {"a": "2026-12-24T08:53:00", "b": "2026-12-24T08:53:10", "c": "2026-12-24T11:00:00"}


class Videos(list):
    """The videos of a run, whose sources equal their IDs."""

    @property
    def digests(self) -> list[str]:
        return [video.id for video in self]


def report(folder: Path, curves: dict[str, np.ndarray], **statistics: Any) -> ReportData:
    """Build a report's data from stored scores, as the report step does."""
    videos = Videos(
        ReportVideo(name, len(scores), "test", len(scores) / FPS, np.arange(len(scores)) / FPS, scale=2.0)
        for name, scores in curves.items()
    )
    videos[:] = [replace(video, file=f"{video.id}.mp4", began=BEGAN.get(video.id, "")) for video in videos]
    run = SimpleNamespace(videos=videos, fps=lambda _: FPS)
    with stored_scores(folder, curves, **statistics) as scores:
        scorer = ModelScores(SimpleNamespace(label="net"), "key", frozenset(curves), scores, None)
        return ReportData(
            "lobby",
            "config",
            "now",
            videos=with_events(run, videos, [scorer]),
            models=[ModelInfo("net")],
            scorers=["net"],
            thresholds={"net": scores.threshold} if scores.threshold else {},
            sensitivity=scores.sensitivity,
        )


def document(data: ReportData) -> dict[str, Any]:
    return event_document(data, build_event_table(data))


def test_an_alarm_across_two_files_is_one_alarm_everywhere(tmp_path):
    data = report(tmp_path, CROSSING, timelines=[["a", "b"]], cameras={"a": 0, "b": 0})
    (alarm,) = document(data)["events"]
    assert alarm | {"description": ""} == {
        **{"file": "a.mp4", "video": "a", "last_file": "b.mp4", "start": 7.0, "end": 12.9, "peak": 11.0},
        **{"start_time": "2026-12-24T08:53:07.000", "end_time": "2026-12-24T08:53:12.900"},
        **{"peak_time": "2026-12-24T08:53:11.000", "camera": "camera 1", "alarm": True, "score": 30.0},
        **{"reason": "too fast", "description": "", "object": None, "box": [20.0, 40.0, 60.0, 80.0], "clip": None},
        **{"start_frame": 70, "end_frame": 29, "box_file": "b.mp4", "box_frame": 10},
    }
    assert summary.describe_status(data, build_event_table(data))[0] == "1 alarm in 2 of 2 videos."
    (line,) = summary.describe_top_events(data)
    assert line.startswith("a  0:07.0 to 0:12.9  alarm") and line.endswith("(24 Dec 08:53:07, continues into b)")
    assert render_page(data).count("part of one alarm across 2 files") == 2


def test_every_alarm_is_listed(tmp_path):
    many = curve(6000, *((start, start + 10, 9.0 + start) for start in range(0, 6000, 40)))
    result = document(report(tmp_path, {"a": many}))
    assert result["alarms"] == len(result["events"]) == 150
    assert result["notes"][0].startswith("no clip for 150 of 150 alarms")


@pytest.mark.parametrize(
    ("statistics", "status", "headline"),
    [
        ({}, "clear", "No alarms in 2 videos."),
        ({"threshold": None}, "off", "Alarms are OFF (no normal footage to set an alarm threshold)."),
        ({"strangers": ["a", "b"]}, "off", "Alarms are OFF (camera not recognised)."),
        ({"strangers": ["a"]}, "incomplete", "Alarms were OFF for all or part of 1 of 2 videos (camera not"),
        ({"outages": {"b": [[5, 9, "frozen"]]}}, "incomplete", "Alarms were OFF for all or part of 1 of 2 videos (ima"),
    ],
)
def test_unchecked_footage_is_never_an_all_clear(tmp_path, statistics, status, headline):
    data = report(tmp_path, {"a": curve(50, (10, 20, 4.0)), "b": curve(50)}, **statistics)
    result, page = document(data), render_page(data)
    assert (result["status"], result["complete"]) == (status, status == "clear")
    assert result["alarms"] == (None if status == "off" else 0) and result["headline"].startswith(headline)
    assert summary.describe_status(data, build_event_table(data))[0].startswith(headline) and headline in page
    assert ("No alarms" in page) == (status == "clear")


@pytest.mark.parametrize("defect", ["", "cut off"])
def test_every_output_has_the_visits_and_no_all_clear(tmp_path, defect):
    data = report(tmp_path, {"a": curve(50), "c": curve(50)})
    harmless = {data.scorers[0]: [DescribedEvent(AnomalyEvent(10, 20, 15, 0.1))]}
    data = replace(data, videos=[replace(video, moments=harmless) for video in data.videos])
    visits = [OffHoursActivity(video, BEGAN[video], 2.0, 1.5) for video in "ac"]
    day = CameraDay("a", [0.5] * 24, {"2026-12-24": [0.1] * 24}, visits, [9, 11])
    data = replace(data, days=[day], videos=[data.videos[0], replace(data.videos[1], defect=defect)])

    result = document(data)
    assert (result["status"], result["complete"], result["alarms"]) == ("visit", not defect, 0)
    assert [(each["file"], each["peak_time"]) for each in result["visits"]] == [
        ("a.mp4", "2026-12-24T08:53:02.000"),
        ("c.mp4", "2026-12-24T11:00:02.000"),
    ]
    lines = [*summary.describe_status(data, build_event_table(data)), *summary.describe_top_events(data)]
    for text in (result["headline"], " ".join(lines), render_page(data)):
        assert "2 visits at an hour that is usually quiet." in text
        assert not re.search("No alarms|[Nn]othing (was found|stands out)", text)


def test_every_output_says_that_hours_were_not_checked(tmp_path):
    data = report(tmp_path, {"a": curve(50)}, sensitivity=["alarms begin"])
    lines = summary.describe_status(data, build_event_table(data))
    for text in (document(data)["headline"], " ".join(lines), render_page(data)):
        assert "Unusual hours were not checked." in text


def test_failed_and_damaged_videos_are_told_apart(tmp_path):
    data = report(tmp_path, {"a": curve(50)}, threshold=None)
    videos = [replace(data.videos[0], defect="cut off")]
    page = render_page(replace(data, videos=videos, failures=[VideoFailure("junk", "index", "not a video")]))
    assert "1 video could not be fully processed</a>: <bdi>junk</bdi>" in page
    assert "Damaged: cut off" in page[page.index('<figure class="card"') :]


def test_unreadable_and_damaged_videos_are_outages(tmp_path):
    data = report(tmp_path, {"a": curve(50)})
    videos = [replace(data.videos[0], defect="cut off")]
    result = document(replace(data, videos=videos, unreadable=[ReportVideo("junk", 0, trouble="not a video")]))
    assert result["status"] == "incomplete"
    assert [(each["video"], each["state"], each["start"]) for each in result["outages"]] == [
        ("a", "damaged", None),
        ("junk", "failed", None),
    ]


def test_a_failed_model_is_not_blamed_on_the_footage():
    data = ReportData("d", "c", "w", videos=[ReportVideo("a", 9)], scorers=["a baseline"], failed_models={"net": "bug"})
    result = document(data)
    assert (result["status"], result["model"], result["outages"][0]["state"]) == ("off", None, "no_model")
    assert "Alarms are OFF (no model scored the videos)" in render_page(data)


def test_an_outage_continues_only_into_the_next_file(tmp_path):
    outages = {"a": [[40, 99, "covered"]], "b": [[0, 99, "covered"]], "c": [[0, 9, "covered"]]}
    data = report(tmp_path, dict.fromkeys("abc", curve(100)), timelines=[["a", "b"]], outages=outages)
    listed = [(each["file"], each["start"], each["end"]) for each in document(data)["outages"]]
    assert listed == [("a.mp4", 4.0, 19.9), ("c.mp4", 0.0, 0.9)]
    assert "Nothing stands out" not in render_page(data)


def test_an_annotated_clip_says_when_alarms_are_off(tmp_path):
    with stored_scores(tmp_path, {"a": curve(50)}, outages={"a": [[20, 49, "covered"]]}) as scores:
        predictions = read_predictions(scores, "a", "net", FPS)
    assert (predictions.reason(19), predictions.reason(20)) == ("", "alarms off: camera covered")


def test_sensitivity_is_shown(tmp_path):
    data = report(tmp_path, {"a": curve(50)}, sensitivity=["alarms begin at 2.1 times the usual speed"])
    assert "Alarms begin at 2.1 times the usual speed." in summary.describe_status(data, build_event_table(data))
    assert "alarms begin at 2.1 times" in render_page(data)


def test_one_timeline_per_camera_with_a_gap_between_recordings(tmp_path):
    curves = {"c": curve(200), "door": curve(50), **CROSSING}
    data = report(tmp_path, curves, timelines=[["a", "b"]], cameras={"a": 0, "b": 0, "c": 0, "door": 1})
    first, second = camera_timelines(build_event_table(data), (0.0, 30.0))
    assert (first.title, second.title, second.entries) == ("camera 1", "camera 2", [])
    assert first.recordings == [(0.0, 49.0), (51.0, 49.0)]
    assert (first.ticks[0], first.ticks[-1]) == ("24 Dec 08:53:00", "24 Dec 11:00:19")
    (alarm,) = first.entries
    assert (alarm.left, alarm.width) == pytest.approx((0.35 * 49, 0.3 * 49))


def test_untrusted_names_give_safe_cells_and_distinct_clips(tmp_path):
    names = ["=cmd()/../x", "=CMD(), x\n"]
    data = report(tmp_path, dict.fromkeys(names, curve(50, (10, 20, 9.0))))
    (tmp_path / "alarm-clips").mkdir()
    for file in ("cached.mp4", "alarm-clips/gone_0m05s.mp4", "alarm-clips/mine.mp4"):
        (tmp_path / file).write_bytes(b"clip")
    clips = {("net", 10): Preview("cached.mp4", "cached.jpg", 9, 9)}
    data = replace(data, videos=[replace(video, clips=clips) for video in data.videos])
    write_event_files(tmp_path, data, build_event_table(data))
    rows = list(csv.DictReader((tmp_path / "events.csv").read_text(encoding="utf-8").splitlines()))
    assert [row["video"] for row in rows] == ["'=cmd()/../x", "'=CMD(), x\\n"]
    assert [row["clip"] for row in rows] == ["alarm-clips/cmd_x_0m01s.mp4", "alarm-clips/CMD_x_0m01s-2.mp4"]
    assert {file.name for file in (tmp_path / "alarm-clips").iterdir()} == {
        *(Path(row["clip"]).name for row in rows),
        "mine.mp4",
    }
    assert [each["video"] for each in json.loads((tmp_path / "events.json").read_bytes())["events"]] == names


def test_clips_cross_files_and_the_highest_alarms_get_the_budget(tmp_path, monkeypatch):
    data = report(tmp_path, {**CROSSING, "c": curve(900, (100, 800, 9.0), (400, 410, 10.0))}, timelines=[["a", "b"]])

    def planned() -> list[list[tuple[str, range]]]:
        clips = alarm_clips.plan_alarm_clips(data.videos, "net", THRESHOLD, lambda _: FPS)
        return [[(part.video, part.frames) for part in parts] for parts in clips]

    crossing = [("a", range(60, 100)), ("b", range(40))]
    assert planned() == [crossing, [("c", range(250, 551))]]
    monkeypatch.setattr(alarm_clips, "MAX_CLIP_SECONDS", 5)
    assert planned() == [crossing]


def test_joined_clip_has_the_frames_of_both_files(tmp_path):
    for name, grey in (("a", 40), ("b", 200)):
        write_clip(tmp_path / f"{name}.mp4", iter(np.full((5, 32, 48, 3), grey, np.uint8)), FPS)
    parts = [Preview(f"films/{name}.mp4", f"films/{name}.jpg", 32, 48, 0.5, 0.2) for name in "ab"]
    joined = previews.join_previews(parts, parts[1], tmp_path)
    with av.open(str(tmp_path / Path(joined.mp4).name)) as file:
        greys = [frame.to_ndarray(format="rgb24").mean() for frame in file.decode(video=0)]
    assert greys == pytest.approx([40] * 5 + [200] * 5, abs=6)
    assert (joined.jpeg, joined.seconds, joined.start) == ("films/b.jpg", 1.0, 0.7)


def test_an_alarm_in_a_frozen_image_is_explained(tmp_path):
    data = report(tmp_path, {"a": curve(50, (10, 20, 20.0))}, outages={"a": [[5, 29, "frozen"]]})
    assert "A frozen image is still scored" in document(data)["headline"]
