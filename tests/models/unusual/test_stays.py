"""One stationary object, or any other plateau, is one event."""

import numpy as np
import pytest

from features.evaluate.events.ranking import file_events, top_events
from features.evaluate.events.timelines import ScoredFile, Timeline
from features.evaluate.scores import Scores
from features.models.scores import ScoresWriter
from features.models.unusual.cue import Detections
from features.models.unusual.recipe import UnusualRecipe
from features.models.unusual.stays import find_stays
from features.pipeline.steps.reporting.alarm_clips import plan_alarm_clips
from features.report.data import ReportVideo
from tests.models.training import score, train
from tests.models.unusual.test_timeline import FPS, recording, write_files

RECIPE = UnusualRecipe(use=("stationary",))
BAG, OTHER = (10, 10, 20, 20), (50, 10, 60, 20)


def test_detections_are_linked_by_location_and_time():
    rows = [(BAG, 0, 20), (OTHER, 10, 30), ((10, 10, 22, 26), 1, 40), (BAG, 60, 80), (BAG, 200, 220)]
    boxes, since, frames = map(np.array, zip(*rows, strict=True))
    stays = find_stays(Detections.of(frames, boxes, [1, 1, 3, 2, 1], since=since), FPS)
    assert stays.tolist() == [[0, 80, 40], [10, 30, 30], [0, 80, 40], [0, 80, 40], [200, 220, 220]]


def left_bag(store, cuts):
    """A bag is there from 18 to 68 seconds, and mostly hidden for two seconds in between."""
    motion, images = recording(1, 75, False)
    images[18 * FPS : 68 * FPS, 48:58, 20:30] = 5
    images[58 * FPS : 60 * FPS, 46:60, 18:32] = 250
    return list(write_files(store, motion, images, cuts, "test"))


@pytest.mark.integration
@pytest.mark.parametrize(("normal", "cuts"), [(False, []), (False, [200, 500]), (True, []), (True, [200, 500])])
def test_a_bag_is_one_event_from_its_arrival_to_its_departure(store, tmp_path, normal, cuts):
    videos = left_bag(store, cuts)
    footage = list(write_files(store, *recording(0, 125, False), [], "train")) if normal else videos
    scores = Scores(score(store, "b", train(store, "a", RECIPE, footage, tmp_path / "resume"), RECIPE, videos))
    files = [ScoredFile(str(row), video.source, FPS) for row, video in enumerate(videos)]
    found = [file_events(scores, Timeline.read(scores, files), file, 10) for file in files]
    (event,) = (event for events in found for event in events if not event.continued)
    parts = [part.moment for part in event.parts] or [event.moment]
    assert len(parts) == len(files)
    assert [parts[0].first, parts[-1].last + max(cuts, default=0)] == pytest.approx([18 * FPS, 68 * FPS], abs=15)
    assert event.amount in [f"stationary object: stays for {seconds} s" for seconds in (50, 51)]
    if normal:
        listed = [
            ReportVideo(file.video, video.frames, moments={"": events})
            for file, video, events in zip(files, videos, found, strict=True)
        ]
        (clip,) = plan_alarm_clips(listed, "", scores.threshold.value, lambda video: FPS)
        assert sum(len(part.frames) for part in clip) > 15 * FPS


@pytest.mark.parametrize("seconds", [200, 600])
def test_a_long_plateau_of_any_model_is_one_event(store, seconds):
    values = np.zeros(seconds * FPS, np.float32)
    values[100:1600] = 5 + 0.1 * np.sin(np.arange(1500) / 40)
    with store.create("scores", "a" * 64, recipe=RECIPE, inputs={}) as out:
        writer = ScoresWriter(out)
        writer.video("b" * 64, values)
        writer.close()
    (event,) = top_events(Scores(store.open("scores", "a" * 64)), "b" * 64, FPS)
    assert (event.moment.first, event.moment.last) == (100, 1599)
