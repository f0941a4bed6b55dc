"""Trackers against the plaza's truth: everybody of three test clips, by boxes as a detector might give them.

The bound of MOTA under the camera at rest was set before any figure was seen; the others are rounded from what was
measured, which docs/features/tracks.md lists.
"""

from functools import cache
from pathlib import Path

import numpy as np
import pytest

from features.evaluate.tracking import TrackingCounts, Trajectories, count_tracking_errors
from features.extract.boxes.backend import blocks_with_neighbours
from features.extract.boxes.onnx import OnnxDetectorRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.plaza import Plaza
from features.recipe import Context
from tests.extract.tracks.scenes import (
    BACKENDS,
    FAIR,
    LIBRARY,
    Noise,
    Pictured,
    detected,
    filmed,
    ids_of,
    table,
    tracker,
)

CLIPS = (1, 2, 3)
EAGER = {"track_activation_threshold": 0.5, "high_conf_det_threshold": 0.4}
FLOWN = {"backend": "botsort", "camera": "flow"}


@cache
def clip(camera: str, number: int) -> tuple[Trajectories, Pictured]:
    """A test clip: who is where, and its frames."""
    return filmed(Plaza(None, Path("nowhere"), camera=camera).truth(f"test/{number}"))


@cache
def counted(name: str, camera: str, noise: Noise) -> TrackingCounts:
    """Three test clips of a plaza through a tracker."""
    backend = tracker(FLOWN if name == "flown" else BACKENDS[name])
    total = TrackingCounts()
    for number in CLIPS:
        people, video = clip(camera, number)
        rows = detected(people, video.frames, noise, number)
        total += count_tracking_errors(people, Trajectories(rows.frames, ids_of(backend, video, rows), rows.boxes))
    return total


@pytest.mark.parametrize("name", LIBRARY)
def test_true_boxes_are_followed_almost_without_error(name):
    """Nothing false can be found among true boxes; one in a hundred may be missed or change hands."""
    found = counted(name, "still", Noise())
    assert found.false == 0
    assert found.mota.value > 0.99


@pytest.mark.parametrize("name", LIBRARY)
def test_what_a_fair_detector_misses_is_what_its_tracks_miss(name):
    """A tenth is not detected: 0.9 is the best MOTA to expect; a twentieth is left for all errors of the tracker."""
    found = counted(name, "still", FAIR)
    assert 0.85 < found.mota.value < 0.92


@pytest.mark.parametrize("name", LIBRARY)
def test_identity_survives_a_fair_detector(name):
    found = counted(name, "still", FAIR)
    assert found.idf1.value > 0.8
    assert found.switches < found.truth / 80


@pytest.mark.parametrize(
    "noise", [pytest.param(Noise(), marks=pytest.mark.slow), FAIR], ids=["true boxes", "fair detector"]
)
@pytest.mark.slow
def test_under_a_drone_compensation_of_its_motion_saves_most_identities(noise):
    """Less than half of the switches are left (measured: a fourth); IDF1 is nearly that of the camera at rest."""
    still, flown = counted("botsort", "drone", noise), counted("flown", "drone", noise)
    assert flown.switches < still.switches / 2
    assert flown.idf1.value > 0.8 > still.idf1.value
    assert flown.mota.value > still.mota.value


@pytest.mark.shared
def test_boxes_of_a_small_network_are_followed_as_far_as_they_go(shared: Path):
    """No tracker finds more than its detector, and this one gives away less than a tenth of the true boxes."""
    context = Context("plaza", (shared / "weights/onnx",), {"frames": FramesRecipe()})
    network = OnnxDetectorRecipe.configured({"weights": "yolox_nano.onnx"}, context).load(Machine(batch=4))
    people, video = clip("still", 1)
    blocks = blocks_with_neighbours(video, 16)
    found = [boxes for block in blocks for boxes in network.boxes(block, [np.empty((0, 7))] * len(block.numbers))]
    rows = table([boxes[(boxes[:, 5] == 0) & (boxes[:, 4] > 0.2), :5].tolist() for boxes in found])
    detector = count_tracking_errors(people, Trajectories(rows.frames, np.arange(len(rows.boxes)), rows.boxes))
    ids = ids_of(tracker({**BACKENDS["bytetrack"], **EAGER}), video, rows)
    tracked = count_tracking_errors(people, Trajectories(rows.frames, ids, rows.boxes))
    assert detector.missed <= tracked.missed < detector.missed + detector.truth / 10


def test_where_the_camera_rests_compensation_changes_next_to_nothing():
    still, flown = counted("botsort", "still", FAIR), counted("flown", "still", FAIR)
    assert abs(flown.switches - still.switches) <= 1
    assert flown.idf1.value == pytest.approx(still.idf1.value, abs=0.01)
