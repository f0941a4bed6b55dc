"""Per-frame predictions and annotations of a video."""

import numpy as np
import pytest

from features.datasets.people import make_people
from features.evaluate.scores import SpeedMeasures
from features.report.frame_info import FrameDetection
from features.report.media.predictions import VideoInfo, VideoPredictions, merge_detections
from features.store.arrays.table import Table

FRAMES = 100
BOX, OTHER = (10.0, 20.0, 30.0, 60.0), (50.0, 20.0, 70.0, 60.0)
HIGH = range(40, 60)
SCORES = np.where(np.isin(np.arange(FRAMES), HIGH), 3.0, 0.5)
OBJECTS = np.array(
    [[frame, *box, score] for frame in range(FRAMES) for box, score in ((BOX, SCORES[frame]), (OTHER, 0.2))]
)
REASONS = np.stack([OBJECTS[:, 5] < 1, OBJECTS[:, 5] > 1], axis=1) * OBJECTS[:, 5:]


def make_predictions(threshold=1.0, **changes):
    return VideoPredictions(
        "model", 10, SCORES, threshold, OBJECTS, reasons=REASONS, words=("dull", "too fast"), **changes
    )


def video_info(**known):
    return VideoInfo(np.arange(FRAMES) / 10, **known)


def test_a_preview_rounds_times_like_the_event_table():
    info = VideoInfo(np.array([14.24, 14.26, 59.96]))
    assert [info.at(frame).clock for frame in range(3)] == ["0:14.2", "0:14.3", "1:00.0"]


def test_alarm_highlights_the_highest_scoring_object():
    known = video_info(verdict=make_predictions()).at(50)
    assert known.alarm and (known.clock, known.reason, known.model) == ("0:05.0", "too fast", "model")
    assert [(detection.unusual, detection.reason) for detection in known.things] == [
        (True, "too fast"),
        (False, "dull"),
    ]


def test_outside_of_alarms_nothing_is_unusual():
    known = video_info(verdict=make_predictions()).at(20)
    assert not known.alarm and known.reason == "" and not any(detection.unusual for detection in known.things)


@pytest.mark.parametrize("threshold", [None, 9.0])
def test_without_alarms_the_top_event_is_highlighted(threshold):
    info = video_info(verdict=make_predictions(threshold))
    assert [info.at(frame).reason for frame in (20, 50)] == ["", "highest score: too fast"]
    assert not info.at(50).alarm and info.at(50).things[0].unusual
    assert video_info(verdict=VideoPredictions("model", 10, SCORES)).at(50).reason == "highest score"


def test_verbal_description_replaces_the_score():
    known = video_info(verdict=make_predictions(measures=SpeedMeasures(np.full(len(OBJECTS), 3.0)))).at(50)
    assert known.told and known.reason == "3.0 times the usual speed here"
    assert known.things[0].reason == "too fast" and np.isnan(known.things[0].score)


def test_a_score_that_is_always_high_is_one_alarm():
    predictions = VideoPredictions("model", 10, np.full(FRAMES, 3.0), 1.0, OBJECTS)
    known = video_info(verdict=predictions).at(50)
    assert known.alarm and known.things[0].unusual and known.reason == ""


def test_frame_level_models_have_a_curve_and_no_detections():
    known = video_info(verdict=VideoPredictions("model", 10, SCORES, 1.0)).at(50)
    assert known.alarm and known.reason == "" and known.things == []


def test_boxes_poses_and_scores_of_a_person_are_merged():
    row = [*BOX, 0.9, 0, 0]
    boxes = Table(np.tile(np.float32(row), (FRAMES, 1)), (), np.arange(FRAMES + 1))
    people = make_people(np.array([50]), np.array([7]), np.ones((1, 17, 3)), boxes=np.array([[*BOX, 0.9]]))
    first, second = video_info(boxes=boxes, people=people, verdict=make_predictions()).at(50).things
    assert (first.name, first.track, first.score, first.unusual) == ("person", 7, 3.0, True)
    assert first.joints is not None and (second.name, second.joints) == ("", None)


def test_persons_are_matched_by_track_if_their_boxes_differ():
    people = make_people(np.array([50]), np.array([7]), np.ones((1, 17, 3)))
    objects = np.array([[50, *OTHER, 2.0]])
    predictions = VideoPredictions("model", 10, SCORES, 1.0, objects, tracks=np.array([7]))
    (detection,) = video_info(people=people, verdict=predictions).at(50).things
    assert (detection.box, detection.track, detection.score) == (list(OTHER), 7, 2.0)


def test_boxes_carry_their_track_ids():
    boxes = Table(np.float32([[*BOX, 0.9, 2, 0], [*OTHER, 0.9, -1, 0]]), (), np.array([0, 2]))
    detections = VideoInfo(np.zeros(1), boxes, np.array([4, -1])).at(0).things
    assert [(detection.name, detection.track) for detection in detections] == [("car", 4), ("", -1)]


def test_first_detection_takes_precedence_when_merging():
    one, other = FrameDetection(name="car", score=1.0), FrameDetection(BOX, name="bus", score=2.0, reason="too fast")
    assert merge_detections(one, other) == FrameDetection(BOX, name="car", score=1.0, reason="too fast")


@pytest.mark.parametrize("frame", [0, FRAMES - 1])
def test_video_without_features_has_a_timestamp(frame):
    known = video_info().at(frame)
    assert (known.clock, known.things, known.curve) == (f"0:0{frame / 10}", [], None)
