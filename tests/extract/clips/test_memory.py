"""Memory is bounded for any video length, because clips are embedded as frames are decoded."""

import json
from pathlib import Path
from typing import Any

import pytest

from tests.extract.clips.tiny import VIEW
from tests.support.memory import MB, Peak, watched, write_long_video

SHORTER = {"rule": "shorter", "size": 256, "filter": "pil-bilinear"}
SMALL = {"backend": "tiny", "weights": "random", **VIEW, "length": 16, "stride": 16, "resize": SHORTER, "side": 224}
I3D = {
    "preset": "urdmu",
    "weights": "random",
    "pooling": "mean",
    "crops": "centre",
    "side": 112,
    "resize": {**SHORTER, "size": 128},
}
# Runs the jobs up to `clips` in a subprocess.
JOBS = """
import json
import sys
from pathlib import Path
from features import registry
from tests.support.lab import Lab
from tests.support.memory import run_rules

registry.BUILTIN["clips"]["tiny"] = "tests.extract.clips.tiny:TinyRecipe"
plan = Lab(Path(sys.argv[1])).plan(features={"clips": json.loads(sys.argv[2])}, models=[])
run_rules(plan, ("survey", "clips"))
"""


def peak_memory(project: Path, folder: Path, frames: int, clips: dict[str, Any]) -> Peak:
    """Return the peak memory of the jobs for one video of this length."""
    write_long_video(folder / "videos" / "test" / "long.mp4", frames)
    peak, output = watched(project, JOBS, str(folder), json.dumps(clips))
    assert output.split() == ["survey", str(frames), "clips", str(frames)]
    return peak


@pytest.mark.slow
def test_a_video_six_times_as_long_takes_no_more_memory(project: Path, tmp_path: Path) -> None:
    ten = {**SMALL, "crops": "torchvision"}
    short, long = (peak_memory(project, tmp_path / str(frames), frames, ten) for frames in (80, 480))
    print(f"peak memory: {short} for 80 frames, {long} for 480")
    assert long.total < 900 * MB
    # Keeping the resized frames would add 105 MB; allocator noise is about 30 MB.
    assert long.own - short.own < 60 * MB


@pytest.mark.slow
@pytest.mark.timeout(7200)
@pytest.mark.parametrize("clips", [{**SMALL, "crops": "centre"}, I3D], ids=["small", "i3d"])
def test_a_hundred_thousand_frames_stay_below_one_and_a_half_gigabytes(
    clips: dict[str, Any], project: Path, tmp_path: Path
) -> None:
    peak = peak_memory(project, tmp_path, 100_000, clips)
    print(f"peak memory: {peak} for 100,000 frames")
    assert peak.total < 1500 * MB
