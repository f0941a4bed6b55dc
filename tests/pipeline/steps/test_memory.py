"""Memory is bounded for any video length, because frames are streamed through every step."""

from pathlib import Path

import pytest

from features.extract.runtime.gpus import torch_has_cuda
from tests.support.memory import MB, Peak, watched, write_long_video

RULES = ("survey", "frames", "flow", "boxes")
# Runs the jobs up to boxes in a separate process. The block of frames stored at a time can be reduced, because memory
# grows with video length until that block and the decoder's two-block ring buffer have filled once.
JOBS = """
import os
import sys
from pathlib import Path
from features.extract.frames import recipe as frames
from tests.support.lab import Lab
from tests.support.memory import run_rules

frames.BLOCK_BYTES = int(sys.argv[2]) or frames.BLOCK_BYTES
plan = Lab(Path(sys.argv[1])).plan(features={"frames": "lossless", "flow": "dis", "boxes": "motion"}, models=[])
run_rules(plan, sys.argv[3:])
sys.stdout.flush()
os._exit(0)  # a normal exit pages in 75 MB of torch's libraries, so briefly that a sample may miss it
"""


def peak_memory(project: Path, folder: Path, frames: int, block_bytes: int = 0) -> Peak:
    """Return the peak memory of the jobs for one video of this length."""
    write_long_video(folder / "videos" / "test" / "long.mp4", frames)
    peak, output = watched(project, JOBS, str(folder), str(block_bytes), *RULES)
    assert output.split() == [word for rule in RULES for word in (rule, str(frames))]
    return peak


@pytest.mark.slow
def test_a_video_three_times_as_long_takes_no_more_memory(project: Path, tmp_path: Path) -> None:
    """The decoder's read-ahead buffer is bounded, but is not yet full after a few hundred frames."""
    short, long = (peak_memory(project, tmp_path / str(frames), frames, 4 * MB) for frames in (300, 900))
    print(f"peak memory: {short} for 300 frames, {long} for 900")
    assert long.total < (1050 if torch_has_cuda() else 700) * MB  # importing a CUDA build takes 335 MB more
    assert long.own - short.own < 15 * MB


@pytest.mark.slow
@pytest.mark.timeout(7200)
def test_a_hundred_thousand_frames_stay_below_one_and_a_half_gigabytes(project: Path, tmp_path: Path) -> None:
    peak = peak_memory(project, tmp_path, 100_000)
    print(f"peak memory: {peak} for 100,000 frames")
    assert peak.total < 1500 * MB
