"""Charts over the time of a video: curves, thresholds as level lines, moments, and persons in lanes."""

import re

import numpy as np
import pytest

from features.models.events import Moment
from features.report.charts import Curve, Look
from features.report.colours import HEAT, as_hex
from features.report.data import Video
from features.report.framecharts import FLOOR, STEPS, score_curves, ticks, timelines

LABELS = np.array([0] * 20 + [1] * 20, np.int8)


def chart(*lanes: list[int]) -> str:
    return timelines(Video("v", len(lanes[0]), labels=LABELS), [*map(np.array, lanes)], "persons")


def test_each_step_of_the_scale_is_one_shape_in_its_colour():
    drawn = chart([0] * 10 + [-1] * 10 + [7] * 20, [-1] * 30 + [7] * 10)
    assert [drawn.count(f"fill: {as_hex(colour)}") for colour in HEAT] == [1, 0, 0, 0, 0, 0, 0, 1]


def test_ground_truth_is_shaded():
    assert 'class="shade" x="500" y="0" width="500"' in chart([0] * 40)


def test_where_nobody_was_scored_nothing_is_drawn():
    assert not any(as_hex(colour) in chart([-1] * 40) for colour in HEAT)


def test_equal_lanes_give_equal_charts():
    assert chart([3] * 40) == chart([3] * 40)


def test_one_hot_frame_of_a_long_video_is_seen():
    steps = np.zeros(100 * STEPS, np.int64)
    steps[4321] = 7
    drawn = timelines(Video("v", len(steps)), [steps], "long")
    assert as_hex(HEAT[7]) in drawn and len(drawn) < 10_000


@pytest.mark.parametrize("level", [-5.0, 0.4, 99.0], ids=["below", "inside", "above"])
def test_a_threshold_is_one_level_line_inside_the_chart(level):
    curve = Curve(np.arange(3), np.array([0.0, 0.5, 1.0]), Look("blue"))
    bare = score_curves(Video("v", 3), [curve], [], [], "scores")
    drawn = score_curves(Video("v", 3), [curve], [], [(level, Look("blue", width=0.8))], "scores")
    assert drawn.count("var(--blue)") == bare.count("var(--blue)") + 1
    assert 0 <= int(re.search(r"M0 (\d+)H1000", drawn)[1]) < FLOOR


def test_a_moment_is_marked_where_it_is():
    video = Video("v", 4, seconds=10.0, times=np.array([0.0, 1.0, 2.0, 5.0]))
    drawn = score_curves(video, [], [(Moment(1, 2, 1, 0.9), True), (Moment(3, 3, 3, 0.5), False)], [], "scores")
    assert re.findall(r'class="(\w+)" x="(\d+)" y="94" width="(\d+)"', drawn) == [
        ("alarm", "100", "400"),
        ("moment", "500", "500"),
    ]


def test_a_curve_has_gaps_where_there_is_no_score():
    curve = Curve(np.arange(5), np.array([0.0, 1.0, np.nan, 0.5, 1.0]), Look("blue"))
    (path,) = re.findall(r' d="([^"]+)"', score_curves(Video("v", 5), [curve], [], [], "scores"))
    assert path.count("M") == 2


@pytest.mark.parametrize(
    ("video", "texts"),
    [
        (Video("v", 250, seconds=10.0), ["0:00", "0:02", "0:04", "0:06", "0:08"]),
        (Video("v", 9, seconds=7200.0), ["0:00", "30:00", "1:00:00", "1:30:00"]),
        (Video("v", 1200), ["0", "500", "1,000"]),
        (Video("v", 1, seconds=0.04), ["0:00"]),
    ],
)
def test_the_axis_counts_time_or_frames_if_there_is_no_clock(video, texts):
    assert [text for _, text in ticks(video)] == texts
