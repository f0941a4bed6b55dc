"""Memory stays bounded, however long a video is: its frames are decoded, stored, read and computed as they come."""

from pathlib import Path

import pytest

from tests.support.memory import MB, Peak, watched, write_long_video

RULES = ("index", "survey", "frames", "flow", "boxes")
# The jobs of one run up to boxes, in a process of their own. The block of frames that is stored at a time may be made
# smaller: until that, and the decoder's ring of two blocks, have filled once, memory grows with a video's length.
JOBS = """
import sys
from pathlib import Path
from features.extract.frames import recipe as frames
from tests.support.lab import Lab, do

frames.BLOCK_BYTES = int(sys.argv[2]) or frames.BLOCK_BYTES
plan = Lab(Path(sys.argv[1])).plan(features={"frames": "lossless", "flow": "dis", "boxes": "motion"}, models=[])
for rule in sys.argv[3:]:
    print(rule, do(plan, rule, plan.batches[rule][0].id).frames)
"""


def peak_memory(project: Path, folder: Path, frames: int, block_bytes: int = 0) -> Peak:
    """What the jobs of one video of this length hold at most."""
    write_long_video(folder / "videos" / "test" / "long.mp4", frames)
    peak, output = watched(project, JOBS, str(folder), str(block_bytes), *RULES)
    assert output.split() == [word for rule in RULES for word in (rule, str(frames))]
    return peak


@pytest.mark.slow
def test_a_video_three_times_as_long_takes_no_more_memory(project: Path, tmp_path: Path) -> None:
    """The decoder reads some seconds ahead, so its share is bounded, but not yet full after a few hundred frames."""
    short, long = (peak_memory(project, tmp_path / str(frames), frames, 4 * MB) for frames in (300, 900))
    print(f"peak memory: {short} for 300 frames, {long} for 900")
    assert long.total < 700 * MB
    assert long.own - short.own < 15 * MB


@pytest.mark.slow
@pytest.mark.timeout(7200)
def test_a_hundred_thousand_frames_stay_below_one_and_a_half_gigabytes(project: Path, tmp_path: Path) -> None:
    peak = peak_memory(project, tmp_path, 100_000)
    print(f"peak memory: {peak} for 100,000 frames")
    assert peak.total < 1500 * MB
