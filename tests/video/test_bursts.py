"""The rule for timestamps in bursts, and the frames that a stream keeps of them."""

import numpy as np
import pytest

from features.extract.motion.bursts import has_bursts
from features.video.bursts import BurstDetector
from features.video.live.bursts import skip_late_frames


def arrivals(*parts):
    """Return the times at which frames of 25 fps arrive, given (frames, frames per burst) for each part."""
    sizes = [size for frames, size in parts for _ in range(frames // size)]
    ends = np.cumsum(sizes) * 0.04
    times = np.concatenate([end + np.arange(size) / 10_000 for end, size in zip(ends, sizes, strict=True)])
    return times - times[0]


@pytest.mark.parametrize(
    ("times", "expected"),
    [
        pytest.param(arrivals((500, 1)), False, id="even"),
        pytest.param(np.arange(5000) / 500, False, id="500 fps"),
        pytest.param(np.r_[np.arange(500), 50_000 + np.arange(500)] / 500, False, id="500 fps with a gap"),
        pytest.param(arrivals((30, 5)), True, id="short"),
        pytest.param(arrivals((500, 50)), True, id="every two seconds"),
        pytest.param(arrivals((500, 1), (125, 5), (500, 1)), True, id="five seconds of many"),
        pytest.param(arrivals((500, 1), (200, 200), (500, 1)), False, id="one long hiccup"),
        pytest.param(arrivals(*[(100, 1), (25, 25)] * 5), False, id="a hiccup every five seconds"),
    ],
)
def test_only_lasting_bursts_count(times, expected):
    assert has_bursts(times) == expected


@pytest.mark.parametrize(
    ("times", "stated", "kept"),
    [
        pytest.param(arrivals((50, 1)), 25, range(50), id="even"),
        pytest.param(np.arange(1000) / 500, 500, range(1000), id="500 fps"),
        pytest.param(arrivals((50, 1), (25, 25), (5, 1)), 25, [*range(50), *range(74, 80)], id="a hiccup"),
        pytest.param(arrivals((50, 50), (5, 1)), 25, range(49, 55), id="a backlog at the start"),
    ],
)
def test_a_stream_keeps_the_last_frame_of_a_burst(times, stated, kept):
    frames = zip(times.tolist(), range(len(times)), strict=True)
    assert [number for _, number in skip_late_frames(frames, BurstDetector(), stated)] == list(kept)
