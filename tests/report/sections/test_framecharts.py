"""Timeline charts: score curves, thresholds, events and per-person lanes."""

import re

import numpy as np
import pytest

from features.models.events import AnomalyEvent
from features.report.charts import ChartLine, LineStyle
from features.report.colours import HEAT_COLOURS, to_hex
from features.report.data import ReportVideo
from features.report.sections.framecharts import (
    FLOOR,
    MAX_LANE_SEGMENTS,
    plot_score_curves,
    plot_timelines,
    time_ticks,
)

LABELS = np.array([0] * 20 + [1] * 20, np.int8)


def chart(*lanes: list[int]) -> str:
    return plot_timelines(ReportVideo("v", len(lanes[0]), labels=LABELS), [*map(np.array, lanes)], "persons")


def test_each_step_of_the_scale_is_one_shape_in_its_colour():
    rendered = chart([0] * 10 + [-1] * 10 + [7] * 20, [-1] * 30 + [7] * 10)
    assert [rendered.count(f"fill: {to_hex(colour)}") for colour in HEAT_COLOURS] == [1, 0, 0, 0, 0, 0, 0, 1]


def test_ground_truth_is_shaded():
    assert 'class="shade" x="500" y="0" width="500"' in chart([0] * 40)


def test_unscored_frames_are_not_drawn():
    assert not any(to_hex(colour) in chart([-1] * 40) for colour in HEAT_COLOURS)


def test_equal_lanes_give_equal_charts():
    assert chart([3] * 40) == chart([3] * 40)


def test_single_high_frame_of_a_long_video_is_visible():
    steps = np.zeros(100 * MAX_LANE_SEGMENTS, np.int64)
    steps[4321] = 7
    rendered = plot_timelines(ReportVideo("v", len(steps)), [steps], "long")
    assert to_hex(HEAT_COLOURS[7]) in rendered and len(rendered) < 10_000


@pytest.mark.parametrize("level", [-5.0, 0.4, 99.0], ids=["below", "inside", "above"])
def test_threshold_is_a_horizontal_line_inside_the_chart(level):
    curve = ChartLine(np.arange(3), np.array([0.0, 0.5, 1.0]), LineStyle("blue"))
    bare = plot_score_curves(ReportVideo("v", 3), [curve], [], [], "scores")
    rendered = plot_score_curves(ReportVideo("v", 3), [curve], [], [(level, LineStyle("blue", width=0.8))], "scores")
    assert rendered.count("var(--blue)") == bare.count("var(--blue)") + 1
    assert 0 <= int(re.search(r"M0 (\d+)H1000", rendered)[1]) < FLOOR


def test_event_is_marked_at_its_time():
    video = ReportVideo("v", 4, seconds=10.0, times=np.array([0.0, 1.0, 2.0, 5.0]))
    rendered = plot_score_curves(
        video, [], [(AnomalyEvent(1, 2, 1, 0.9), True), (AnomalyEvent(3, 3, 3, 0.5), False)], [], "scores"
    )
    assert re.findall(r'class="(\w+)" x="(\d+)" y="94" width="(\d+)"', rendered) == [
        ("alarm", "100", "400"),
        ("moment", "500", "500"),
    ]


def test_a_curve_has_gaps_where_there_is_no_score():
    curve = ChartLine(np.arange(5), np.array([0.0, 1.0, np.nan, 0.5, 1.0]), LineStyle("blue"))
    (path,) = re.findall(r' d="([^"]+)"', plot_score_curves(ReportVideo("v", 5), [curve], [], [], "scores"))
    assert path.count("M") == 2


@pytest.mark.parametrize(
    ("video", "texts"),
    [
        (ReportVideo("v", 250, seconds=10.0), ["0:00", "0:02", "0:04", "0:06", "0:08"]),
        (ReportVideo("v", 9, seconds=7200.0), ["0:00", "30:00", "1:00:00", "1:30:00"]),
        (ReportVideo("v", 1200), ["frame 0", "500", "1,000"]),
        (ReportVideo("v", 1, seconds=0.04), ["0:00"]),
    ],
)
def test_axis_shows_time_or_frames_without_timestamps(video, texts):
    assert [text for _, text in time_ticks(video)] == texts
