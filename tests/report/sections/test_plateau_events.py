"""An anomaly that fills most of its video is an event, although it is that video's median."""

import numpy as np
import pytest

from features.evaluate.events.ranking import top_events
from features.exchange.view.videos import read_predictions
from features.report.data import ReportVideo
from features.report.sections.cards import videos_with_cards
from tests.support.stored_scores import FPS, curve, stored_scores

WHOLE, MOST, FLAT, FLICKER = curve(100, (0, 100, 7)), curve(100, (30, 100, 7)), curve(100), curve(100, (40, 50, 2))


@pytest.mark.parametrize(
    "videos",
    [
        pytest.param([(WHOLE, [(0, 99)]), (MOST, [(30, 99)]), (FLICKER, [(40, 49)]), (FLAT, [])], id="mixed"),
        pytest.param([*[(WHOLE, [(0, 99)])] * 9, (FLAT, [])], id="mostly anomalous"),
        pytest.param([(MOST, [(30, 99)])], id="alone"),
        pytest.param([(curve(100, (0, 40, 7), (60, 100, 7)), [(0, 39), (60, 99)]), (FLAT * np.nan, [])], id="twice"),
        pytest.param([(FLAT * 0.74, [(0, 99)]), (FLAT * 0.36, []), (FLAT * 0.06, [])], id="video-level"),
        pytest.param([(MOST - 9, [(30, 99)]), (FLAT - 8.9, []), (FLAT - 9, [])], id="negative"),
        pytest.param([(curve(100, (5, 6, 999)), []), (WHOLE, [(0, 99)])], id="beside a spike"),
    ],
)
def test_high_plateaus_are_events_and_low_ones_are_not(tmp_path, videos):
    with stored_scores(tmp_path, {str(number): scores for number, (scores, _) in enumerate(videos)}) as stored:
        for source, (_, expected) in zip(stored.sources, videos, strict=True):
            for events in (top_events(stored, source, FPS), read_predictions(stored, source, "model", FPS).moments):
                assert [(event.moment.first, event.moment.last) for event in events] == expected


def test_equal_constant_videos_have_no_event(tmp_path):
    with stored_scores(tmp_path, dict.fromkeys("abcdefg", FLAT * 0.1)) as stored:
        assert top_events(stored, "a", FPS) == []


def test_cards_without_events_are_sorted_by_score():
    levels = {"unscored": np.nan, "low": 0.06, "higher": 0.36}
    videos = [ReportVideo(name, 100, "test", curves={"model": FLAT * level}) for name, level in levels.items()]
    assert [video.id for video in videos_with_cards(videos, "model")] == ["higher", "low", "unscored"]
