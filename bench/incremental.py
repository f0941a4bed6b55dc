"""The cost of adding one recorder file to an archive, compared with scoring the whole archive again.

    python -m bench.incremental                  # 300 files of 10 s
    python -m bench.incremental --files 60 --folder /tmp/kept

Times `features run`, start-up included, in CPU seconds of all its processes. Both timed runs find the features of the
old files and the model in the store. Needs no data. Writes bench/results/incremental.json.
"""

import argparse
import resource
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from datetime import datetime, timedelta
from pathlib import Path

import av
import numpy as np

from bench.support.machine import save

WIDTH, HEIGHT, FPS, SECONDS = 96, 64, 10, 10
NORMAL_FILES = 6
START = datetime(2026, 3, 2, 9)
FEATURES = "features={frames: {fps: 10}, motion: {backend: dis, size: 64}}"


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--files", type=int, default=300, help="number of files in the archive")
    parser.add_argument("--folder", type=Path, help="keep the videos and the store in this empty folder")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        result = measure(folder.absolute(), args.files)
    print(
        f"one file added to {args.files}: {result['added_s']} CPU s; all scored: {result['all_s']} CPU s; "
        f"ratio {result['ratio']}"
    )
    save("incremental", result)


def measure(folder: Path, files: int) -> dict[str, float]:
    """Time the first scoring of an archive whose features and model are stored, then a run with one more file."""
    for number in range(-NORMAL_FILES, files):
        write_recording(folder / ("normal" if number < 0 else "videos"), number)
    # Without a model, a run computes only the features. A run on one video then trains the model.
    cpu_seconds(folder, "videos", "models=[]")
    write_recording(folder / "first", -2 * NORMAL_FILES)
    cpu_seconds(folder, "first")
    everything = cpu_seconds(folder, "videos", "models=[unusual]")
    write_recording(folder / "videos", files)
    added = cpu_seconds(folder, "videos", "models=[unusual]")
    return {"files": files, "all_s": everything, "added_s": added, "ratio": round(added / everything, 3)}


def write_recording(folder: Path, number: int) -> None:
    """Write file `number` of a recorder. Two squares cross a fixed scene; in every 25th file, one of them is fast."""
    folder.mkdir(parents=True, exist_ok=True)
    scene = np.random.default_rng(0).integers(60, 160, (HEIGHT // 4, WIDTH // 4), np.uint8).repeat(4, 0).repeat(4, 1)
    rng = np.random.default_rng([1, number + 2 * NORMAL_FILES])
    tops, starts, speeds = rng.integers(4, HEIGHT - 16, 2), rng.uniform(0, WIDTH, 2), rng.uniform(0.8, 1.2, 2)
    speeds[0] *= 4 if number > 0 and number % 25 == 0 else 1
    with av.open(str(folder / f"{START + timedelta(seconds=SECONDS * number):%Y%m%d_%H%M%S}.mp4"), "w") as container:
        stream = container.add_stream("libx264", rate=FPS, options={"preset": "ultrafast", "threads": "1"})
        stream.width, stream.height, stream.pix_fmt = WIDTH, HEIGHT, "yuv420p"
        for frame in range(FPS * SECONDS):
            planes = np.concatenate([scene, np.full((HEIGHT // 2, WIDTH), 128, np.uint8)])
            for top, left in zip(tops, (starts + speeds * frame).astype(int) % WIDTH, strict=True):
                planes[top : top + 12, left : left + 8] = 230
            container.mux(stream.encode(av.VideoFrame.from_ndarray(planes, format="yuv420p")))
        container.mux(stream.encode())


def cpu_seconds(folder: Path, videos: str, *config: str) -> float:
    """Run `features run` on a subfolder, and return the CPU seconds of all its processes. Exits if it fails."""
    program = [sys.executable, "-c", "import sys; from features.cli import main; sys.exit(main())"]
    command = [*program, "run", videos, "--normal", "normal", "--cores", "1", "--config", FEATURES, *config]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    process = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    if process.returncode:
        raise SystemExit(process.stderr[-3000:])
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return round(after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, 1)


if __name__ == "__main__":
    main()
