"""Time small reads of stored arrays, and poses on mostly empty footage, against an earlier commit.

    python -m bench.sparse_reads [COMMIT]

Both versions run `_support/sparse_cases.py` in turn, in this environment. Times are CPU seconds, including the decoder
process. It fails unless both return the same values, and store poses with the same keys and content digests.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from itertools import cycle, islice
from pathlib import Path
from typing import Any

import av

from bench._support.machine import save, shared
from bench._support.releases import BASELINE, PROJECT, clone
from bench._support.sparse_cases import VIDEO_FRAMES


def write_footage(clip: Path, path: Path) -> None:
    """Repeat a clip's first four seconds as a camera would store them: H.264 at 1 Mbit/s, a keyframe every 2 s."""
    with av.open(str(clip)) as source:
        frames = list(islice(source.decode(video=0), 100))
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", 25, {"preset": "superfast", "b": "1M", "bf": "0", "g": "50"})
        stream.width, stream.height = frames[0].width, frames[0].height
        for frame in islice(cycle(frames), VIDEO_FRAMES):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame.to_ndarray(format="yuv420p"), "yuv420p")))
        container.mux(stream.encode())


def measure(project: Path, video: Path, weights: Path) -> Any:
    """Run all cases with a checkout's package. Return case -> (seconds, digest of the result)."""
    command = [sys.executable, "-P", str(PROJECT / "bench/_support/sparse_cases.py"), str(video), str(weights)]
    with tempfile.TemporaryDirectory() as folder:
        return json.loads(subprocess.check_output(command, cwd=folder, env={**os.environ, "PYTHONPATH": str(project)}))


def main() -> None:
    """Measure both versions, and save the ratios."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?", default=BASELINE, help="the commit to compare with")
    commit = parser.parse_args().commit
    clip = shared("data", "shanghaitech_clip", "01_0014.mp4")
    weights = shared("weights", "onnx", "ultralight_simplepose_256x192.onnx")
    with tempfile.TemporaryDirectory() as folder:
        video = Path(folder, "camera.mp4")
        write_footage(clip, video)
        commit = clone(commit, Path(folder, "before"))
        before = measure(Path(folder, "before"), video, weights)
        after = measure(PROJECT, video, weights)
    if different := [case for case in after if after[case][1] != before[case][1]]:
        raise SystemExit(f"the results differ: {', '.join(different)}")
    cases = {
        case: {"before": before[case][0], "after": seconds, "speedup": round(before[case][0] / seconds, 1)}
        for case, (seconds, _) in after.items()
    }
    ratios = {name: round(after[f"{name} step"][0] / after[f"{name} list"][0], 2) for name in ("zarr", "hdf5")}
    print(save("sparse_reads", {"commit": commit, "cases": cases, "step_against_list": ratios}).read_text())


if __name__ == "__main__":
    main()
