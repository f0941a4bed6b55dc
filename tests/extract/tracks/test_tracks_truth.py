"""Trackers evaluated on three plaza test clips, with simulated detections of the ground-truth boxes.

The MOTA bound for the static camera was set before any result was seen. The others are rounded from the measurements in
docs/benchmarks/features.md.
"""

from functools import cache
from pathlib import Path

import numpy as np
import pytest

from bench.support.tracking_metrics import TrackingCounts, Trajectories, count_tracking_errors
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

pytestmark = pytest.mark.integration

CLIPS = (1, 2, 3)
EAGER = {"track_activation_threshold": 0.5, "high_conf_det_threshold": 0.4}
COMPENSATED = {"backend": "botsort", "camera": "flow"}


@cache
def clip(camera: str, number: int) -> tuple[Trajectories, Pictured]:
    """Return a test clip's ground-truth trajectories and video."""
    return filmed(Plaza(None, Path("nowhere"), camera=camera).truth(f"test/{number}"))


@cache
def tracking_counts(name: str, camera: str, noise: Noise) -> TrackingCounts:
    """Track three plaza test clips and return the summed error counts."""
    backend = tracker(COMPENSATED if name == "flown" else BACKENDS[name])
    total = TrackingCounts()
    for number in CLIPS:
        people, video = clip(camera, number)
        rows = detected(people, video.frames, noise, number)
        total += count_tracking_errors(people, Trajectories(rows.frames, ids_of(backend, video, rows), rows.boxes))
    return total


@pytest.mark.slow
@pytest.mark.parametrize("name", LIBRARY)
def test_ground_truth_boxes_are_tracked_almost_perfectly(name):
    """Ground-truth boxes give no false positives; 1 % may be missed or switch identity."""
    counts = tracking_counts(name, "still", Noise())
    assert counts.false == 0
    assert counts.mota.value > 0.99


@pytest.mark.parametrize("name", LIBRARY)
@pytest.mark.slow
def test_mota_is_limited_by_the_detector(name):
    """With 10 % of boxes missed, the expected MOTA is at most 0.9; 0.05 is allowed for tracker errors."""
    counts = tracking_counts(name, "still", FAIR)
    assert 0.85 < counts.mota.value < 0.92


@pytest.mark.parametrize("name", LIBRARY)
def test_identities_survive_detector_noise(name):
    counts = tracking_counts(name, "still", FAIR)
    assert counts.idf1.value > 0.8
    assert counts.switches < counts.truth / 80


@pytest.mark.parametrize(
    "noise", [pytest.param(Noise(), marks=pytest.mark.slow), FAIR], ids=["true boxes", "fair detector"]
)
@pytest.mark.slow
def test_motion_compensation_preserves_most_identities_in_drone_video(noise):
    """Fewer than half of the ID switches remain (measured: a quarter), and IDF1 nears that of a static camera."""
    still, compensated = tracking_counts("botsort", "drone", noise), tracking_counts("flown", "drone", noise)
    assert compensated.switches < still.switches / 2
    assert compensated.idf1.value > 0.8 > still.idf1.value
    assert compensated.mota.value > still.mota.value


@pytest.mark.shared
@pytest.mark.slow
def test_tracking_keeps_most_detections_of_a_small_detector(shared: Path):
    """A tracker cannot find more than its detector; this one loses under 10 % of the ground-truth boxes."""
    context = Context("plaza", (shared / "weights/onnx",), {"frames": FramesRecipe()})
    network = OnnxDetectorRecipe.configured({"weights": "yolox_nano.onnx"}, context).load(Machine(batch=4))
    people, video = clip("still", 1)
    blocks = blocks_with_neighbours(video, 16)
    detections = [boxes for block in blocks for boxes in network.boxes(block, [np.empty((0, 7))] * len(block.numbers))]
    rows = table([boxes[(boxes[:, 5] == 0) & (boxes[:, 4] > 0.2), :5].tolist() for boxes in detections])
    detector = count_tracking_errors(people, Trajectories(rows.frames, np.arange(len(rows.boxes)), rows.boxes))
    ids = ids_of(tracker({**BACKENDS["bytetrack"], **EAGER}), video, rows)
    tracked = count_tracking_errors(people, Trajectories(rows.frames, ids, rows.boxes))
    assert detector.missed <= tracked.missed < detector.missed + detector.truth / 10


@pytest.mark.slow
def test_compensation_has_little_effect_on_a_static_camera():
    still, compensated = tracking_counts("botsort", "still", FAIR), tracking_counts("flown", "still", FAIR)
    assert abs(compensated.switches - still.switches) <= 1
    assert compensated.idf1.value == pytest.approx(still.idf1.value, abs=0.01)
