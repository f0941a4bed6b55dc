"""Alarms are those of `AlarmDetector` over a whole timeline, however it is cut into files."""

import numpy as np
import pytest

from features.evaluate.events.alarms import AlarmDetector, find_alarms
from features.evaluate.events.ranking import file_events, top_events
from features.evaluate.events.timelines import ScoredFile, Timeline, group_timelines
from features.evaluate.scores import Outage
from features.models.events import median_smooth
from features.pipeline.commands import scored_videos
from features.store.manifest import new_manifest
from tests.support.stored_scores import FPS, THRESHOLD, curve, stored_scores


@pytest.mark.parametrize("seed", range(8))
def test_alarms_equal_the_detectors_for_any_cuts(seed: int) -> None:
    random = np.random.default_rng(seed)
    fps = [10, 12.5, 25, 2][seed % 4]
    scores = np.repeat(random.normal(size=300), random.integers(1, 14, 300))
    expected = [alarm for alarm, ended in AlarmDetector(0.5, fps).add(scores, last=True) if ended]
    assert len(expected) > 5 and find_alarms(median_smooth(scores, fps), fps, 0.5) == expected
    cuts = [0, *np.sort(random.choice(len(scores), 60, replace=False)).tolist()]
    files = dict(zip(map(str, range(61)), np.split(scores, cuts[1:]), strict=True))
    timeline = Timeline(files, fps, 0.5)
    alarms = [parts for video in files for part, parts in timeline.alarms_in(video) if part is parts[0]]
    outer = [(parts[0], parts[-1]) for parts in alarms]
    ends = [(cuts[int(a.video)] + a.moment.first, cuts[int(b.video)] + b.moment.last) for a, b in outer]
    assert ends == [(alarm.first, alarm.last) for alarm in expected]


def test_an_alarm_that_fills_its_file_is_one_event(tmp_path) -> None:
    ride = curve(90, (6, 90, 10.0), (20, 35, 40.0), (55, 75, 45.0))
    with stored_scores(tmp_path, {"ride": ride}) as scores:
        assert [(event.moment.first, event.moment.last) for event in top_events(scores, "ride", FPS)] == [(6, 89)]


def test_events_without_an_alarm_are_listed_unless_the_camera_is_covered(tmp_path) -> None:
    walk = curve(300, (20, 40, THRESHOLD + 1), (100, 110, 5.0), (250, 260, 6.0))
    with stored_scores(tmp_path, {"walk": walk}, outages={"walk": [[200, 299, "covered"]]}) as scores:
        file = ScoredFile("walk", "walk", FPS)
        events = file_events(scores, Timeline.read(scores, [file]), file, 3)
    assert [event.moment.score for event in events] == [THRESHOLD + 1, 5.0]


def test_timelines_take_videos_of_equal_content_in_order_and_end_at_a_missing_one(tmp_path) -> None:
    curves = dict.fromkeys("xyz", curve(10))
    with stored_scores(tmp_path, curves, timelines=[["x", "y", "x", "gone", "z"]]) as scores:
        sources = {"1": "x", "2": "y", "3": "x", "4": "z", "copy": "z", "normal": "unscored"}
        assert group_timelines(scores, sources) == [["1", "2", "3"], ["4"], ["copy"]]


def test_each_video_has_the_normal_footage_of_its_own_camera(tmp_path) -> None:
    notes = {"normal_seconds": {"hall": 3000.0, "door": 60.0}, "strangers": ["new"]}
    with stored_scores(tmp_path, dict.fromkeys(["hall", "door", "new"], curve(10)), **notes) as scores:
        assert [scores.normal_seconds(source) for source in scores.sources] == [3000.0, 60.0, 0.0]
        assert scores.threshold and "60 seconds of normal footage" in scores.threshold.rule
        assert (scores.outages("new"), scores.outages("hall")) == ([Outage(0, 9, "unknown")], [])


def test_an_alarm_to_mark_as_normal_includes_its_other_files(tmp_path) -> None:
    curves = {"x": curve(50, (30, 50, 9.0)), "y": curve(50, (0, 10, 9.0))}
    manifest = new_manifest(tmp_path, {"lobby": {"a": "x", "b": "y"}}, {}, {})
    with stored_scores(tmp_path, curves, timelines=[["x", "y"]]) as scores:
        (span,) = scored_videos._alarm_spans(scores, scored_videos.ScoredVideo("lobby", "lobby", "a", manifest), FPS)
    assert (span.first, span.last) == (30, 49)
    assert [(part.video, part.moment.first, part.moment.last) for part in span.elsewhere] == [("b", 0, 9)]
