"""The plain-text summary and number formatting."""

import doctest
from dataclasses import replace

import numpy as np
import pytest

from features.evaluate.events.ranking import DescribedEvent
from features.evaluate.scores import AlarmThreshold
from features.models.events import AnomalyEvent
from features.report import summary
from features.report.data import ReportData, ReportVideo, VideoFailure, WorkStats
from features.report.results.failures import failure_lines
from features.utils.text import formatting
from tests.report.sample import WORK

EXPECTED = """\
plaza: 6 videos

1 failure (set retry=failed to retry unreadable or invalid videos):
  frames  Test/a\\n.mp4: no frame could be decoded
Test/c is not judged

feature  videos  computed  reused  failed         time     bytes
frames   6 of 7         4       2       1       12.4 s   48.3 MB
flow                    4       2       0   1 min 35 s   61.2 MB
total                   8       4       1   1 min 48 s  109.5 MB
"""


def test_summary():
    failures = [VideoFailure("Test/a\n.mp4", "frames", "no frame could be decoded")]
    work = [replace(WORK[0], used=6, total=7), WORK[1]]
    lines = summary.format_summary("plaza: 6 videos", work, failures, ["Test/c is not judged"])
    assert [line.split() for line in lines.splitlines()] == [line.split() for line in EXPECTED.splitlines()]


def test_columns_line_up():
    table = summary.format_summary("t", WORK, []).split("\n\n")[-1].splitlines()
    assert len({len(line) for line in table}) == 1


def test_nothing_failed():
    assert "\nNothing failed.\n" in summary.format_summary("t", [], [])


def test_one_feature_needs_no_total():
    assert "total" not in summary.format_summary("t", WORK[:1], [])


def test_control_characters_in_names_are_escaped():
    text = summary.format_summary(
        "\x1b[2J", [WorkStats("f\x07", 1, 0, 0, 1.0, 1)], [VideoFailure("\x1b]0;x", "f", "\r\n")]
    )
    assert not set(text) & {"\x1b", "\x07", "\r"}


def test_undecodable_names_are_escaped():
    assert "caf\\udce9" in summary.format_summary("caf\udce9", WORK, [])


def test_summary_starts_with_the_top_events():
    event = DescribedEvent(AnomalyEvent(73, 85, 75, 2.9), "too fast", (0, 0, 9, 9), 75)
    video = ReportVideo("new", 100, times=np.arange(100) / 10, moments={"attributes": [event]})
    threshold = AlarmThreshold(0.99, 1.8, 1.0, 2.0)
    data = ReportData("lobby", "c", "now", videos=[video], scorers=["attributes"], thresholds={"attributes": threshold})
    (line,) = summary.describe_top_events(data)
    assert line == "new  0:07.3 to 0:08.5  too fast  (attributes 2.9, alarm: above the threshold of 1.8)"
    assert summary.format_summary("t", WORK, [], moments=[line]).startswith(f"t\n\nMost unusual events:\n  {line}\n\n")


def test_verbal_description_replaces_the_score():
    event = DescribedEvent(
        AnomalyEvent(73, 85, 75, 35.1), "too fast", amount="too fast: 3.1 times", rarity="none has as much"
    )
    video = ReportVideo("new", 100, times=np.arange(100) / 10, moments={"unusual": [event]})
    threshold = AlarmThreshold(0.99, 8.19, 1.0, 0.1, estimated=True)
    data = ReportData("lobby", "c", "now", videos=[video], scorers=["unusual"], thresholds={"unusual": threshold})
    line = "new  0:07.3 to 0:08.5  alarm  too fast: 3.1 times; none has as much"
    assert summary.describe_top_events(data) == [line]
    assert summary.describe_top_events(replace(data, thresholds={})) == [line.replace("  alarm", "")]


def test_a_remark_on_many_videos_is_one_line():
    videos = [ReportVideo(str(row), 9, remarks=["the camera moves"] if row else ["nothing moved"]) for row in range(9)]
    data = ReportData("d", "c", "w", videos=videos, scorers=["net"], remarks={"net": ["no normal videos"]})
    expected = ["no normal videos", "0: nothing moved", "8 videos: the camera moves"]
    assert summary.describe_remarks(data) == expected


def test_one_event_is_listed_per_video():
    def video(name, *scores):
        events = [
            DescribedEvent(AnomalyEvent(5 * row, 5 * row + 4, 5 * row, score), "") for row, score in enumerate(scores)
        ]
        return ReportVideo(name, 100, moments={"net": events})

    data = ReportData("d", "c", "w", videos=[video("a", 9.0, 8.0), video("b", 7.0, 6.0)], scorers=["net"])
    assert [line.split("  ")[0] for line in summary.describe_top_events(data)] == ["a", "b"]


def test_the_metric_follows_the_events():
    text = summary.format_summary("t", WORK, [], moments=["a"], figure="net has an AUC of 96.6 %")
    assert text.startswith("t\n\nMost unusual events:\n  a\n\nnet has an AUC of 96.6 %\n\n")


def test_caveats_follow_the_metric_and_the_next_step_comes_last():
    text = summary.format_summary("t", WORK, [], figure="AUC", closing=["a caveat", "", "try this"])
    assert text.startswith("t\n\nAUC\na caveat\n\n") and text.endswith("\n\ntry this\n")


@pytest.mark.parametrize(
    "seconds, said",
    [
        (0, "0 s"),
        (0.123, "0.12 s"),
        (59.94, "59.9 s"),
        (59.97, "1 min 00 s"),
        (3599.6, "1 h 00 min"),
        (90_000, "25 h 00 min"),
    ],
)
def test_duration(seconds, said):
    assert formatting.format_duration(seconds) == said


@pytest.mark.parametrize(
    "number, said",
    [(0, "0 B"), (999, "999 B"), (1000, "1.0 kB"), (999_960, "1.0 MB"), (2.5e9, "2.5 GB"), (3e12, "3.0 TB")],
)
def test_size(number, said):
    assert formatting.format_size(number) == said


def test_examples_in_docstrings():
    assert doctest.testmod(formatting).failed == 0


def test_one_error_in_own_code_is_listed_once():
    error = "ZeroDivisionError: division by zero (idea.py, line 3)"
    failures = [VideoFailure(feature="clips", video=f"v{number}", reason=error) for number in range(40)]
    head, line = failure_lines(failures)
    assert head.startswith("40 failures") and line.startswith("  clips  v0, v1") and line.endswith(f" more: {error}")
