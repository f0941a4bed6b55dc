"""A baseline's scores do not depend on how much of a feature it reads at a time."""

import numpy as np
import pytest

from features.evaluate.baselines.by_location import fit_usual_speeds
from features.evaluate.baselines.catalogue import BASELINES
from features.models.unusual.measurements.speeds import SpeedHistograms, usual_speeds, window_speeds
from features.store.store import Store
from tests.support.parts import assert_same_in_parts
from tests.support.stored_poses import CROWD_FRAMES, crowd, stored_crowd

SIZES = {
    "extract.poses.reader.BATCH_ROWS": 7,
    "evaluate.baselines.flow._BAND_PIXELS": 7 * 24,
    "evaluate.baselines.by_location.MOTION_CHUNK_FRAMES": 7,
}
READ_AT_ONCE = {"boxes", "pixels"}
IN_PARTS = [name for name, baseline in BASELINES.items() if baseline.reads and READ_AT_ONCE.isdisjoint(baseline.reads)]


@pytest.fixture(scope="module")
def artifacts(tmp_path_factory):
    motion = np.zeros((CROWD_FRAMES, 2, 16, 24), np.float32)
    motion[:, :, 6:10, 8:12] = np.random.default_rng(0).exponential(size=(CROWD_FRAMES, 2, 1, 1))
    flow = motion[:-1].copy()
    flow[14] = np.nan

    video = stored_crowd(Store(tmp_path_factory.mktemp("store"), create=True), crowd())
    with video.open("poses") as poses, video.open("tracks") as tracks:
        yield {"poses": poses, "tracks": tracks, "flow": {"flow": flow}, "motion": {"motion": motion}}


@pytest.mark.parametrize("name", IN_PARTS)
def test_scores(artifacts, name):
    scores = assert_same_in_parts(lambda: BASELINES[name].compute(artifacts, CROWD_FRAMES), SIZES, tolerance=1e-6)
    assert len(scores) == CROWD_FRAMES


@pytest.mark.parametrize("fps", [0.5, 2.5, 3, 15, 29.97])
def test_usual_speeds_count_each_second_once(artifacts, fps):
    motion = artifacts["motion"]["motion"]
    usual = assert_same_in_parts(lambda: fit_usual_speeds([motion], fps), SIZES)

    speeds, _ = next(window_speeds([motion]))
    np.testing.assert_array_equal(usual, usual_speeds(SpeedHistograms.of(speeds, fps)))
