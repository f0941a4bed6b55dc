"""CPU time and memory for long videos: whole runs, seeking, random windows, reading RGB frames and segments.

    python -m bench.long_video [ROW ...] [--footage DIR] [--recipes equal default new]
                               [--seconds-1080p 3600] [--seconds-4k 1200] [--seconds-segments 3600]

Every figure is a ratio of CPU times, child processes included, from one run of this script on one core. "Plain" is PyAV
decoding every frame without converting it. It is measured on a part of the footage, which repeats every 20 seconds,
and scaled. Rows other than `runs` exclude start-up on both sides. A row's `floor` is the same ratio for only the
library calls that its result needs. Needs the external test data and 4.5 GB of disk space; `runs` takes about two
hours. Updates bench/results/long_video.json.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from importlib.util import find_spec
from itertools import islice
from pathlib import Path
from statistics import median
from time import process_time, thread_time
from typing import Any

import av
import numpy as np
import psutil
from av.video.reformatter import VideoReformatter

from bench.commands import UNDER_SNAKEMAKE
from bench.support.long_floor import decoded, floor_parts
from bench.support.long_footage import BUSY_EVERY, FPS, PIECE_FRAMES, long_video
from bench.support.long_segments import measure_segments
from bench.support.machine import RESULTS, restart_with_huge_pages, save, shared
from features.config.defaults import default_features
from features.config.schema import read_config_keys
from features.installation import find_config_file
from features.video.confirmation import make_provisional_index
from features.video.decoder import stop_idle_decoders
from features.video.reading import make_index, read_blocks, read_window
from features.video.sampling import Sampling

PROJECT = Path(__file__).resolve().parent.parent
COMMAND = "import sys; sys.argv[0] = 'features'; from features.cli import main; sys.exit(main())"
# A process inherits the peak memory of the one that starts it, so a small launcher measures the command.
PEAK_LAUNCHER = (
    "import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True, stdout=sys.stderr); "
    "print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)"
)
DEFAULTS = default_features([])
# `equal` has `motion` with the options of `dis` alone, and `new` is the shipped config for long videos.
RECIPES: dict[str, dict[str, Any]] = {
    "equal": DEFAULTS | {"motion": "dis"},
    "default": DEFAULTS,
    "new": read_config_keys(find_config_file("long-videos"))["features"],
}
# For `memory`. The stored grid, which grows with the video, is as large as by default, but flow costs far less.
SMALL_FLOW = DEFAULTS | {"motion": DEFAULTS["motion"] | {"size": 48}}
PERIOD_SECONDS = BUSY_EVERY * PIECE_FRAMES // FPS
BLOCK_FRAMES = 16
WINDOWS, WINDOW_FRAMES, ROUNDS = 30, 16, 7
RGB_SECONDS = 60
PLAIN_SHARE = 0.1  # of the time during a run, for plain decoding
HOUR = 3600

Row = dict[str, Any]
Footage = Callable[[str, int], Path]


def main() -> None:
    """Measure, print and save."""
    names = ["runs", "seeking", "windows", "rgb", "memory", "segments"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help=f"any of {', '.join(names)} (default: all)")
    parser.add_argument("--footage", type=Path, help="folder in which to keep the generated videos for later runs")
    parser.add_argument("--seconds-1080p", type=int, default=HOUR, help="length of the 1080p run; 0 skips it")
    parser.add_argument("--seconds-4k", type=int, default=1200, help="length of the 4K run; 0 skips it")
    parser.add_argument("--seconds-segments", type=int, default=HOUR, help="length for `segments`, at least 600")
    parser.add_argument("--recipes", nargs="+", choices=RECIPES, default=list(RECIPES), help="recipes of `runs`")
    args = parser.parse_args()
    if unknown := set(args.rows) - set(names):
        parser.error(f"unknown row {min(unknown)!r}")
    clip = shared("data", "shanghaitech_clip", "01_0014.mp4")
    restart_with_huge_pages()
    lengths = {"1080p": args.seconds_1080p, "4K": args.seconds_4k}
    rows = (
        partial(runs, lengths, args.recipes),
        seeking,
        windows,
        rgb,
        memory,
        partial(segments, args.seconds_segments),
    )
    measures = dict(zip(names, rows, strict=True))
    with tempfile.TemporaryDirectory() as folder:
        for name in args.rows or names:
            for title, row in measures[name](partial(long_video, (args.footage or Path(folder)).absolute(), clip)):
                record(title, {key: float(f"{value:.4g}") for key, value in row.items()})


def record(title: str, row: Row) -> None:
    """Print a row, and replace it in the results file."""
    print(title, row, flush=True)
    file = RESULTS / "long_video.json"
    save("long_video", {"rows": (json.loads(file.read_text())["rows"] if file.exists() else {}) | {title: row}})


def runs(lengths: dict[str, int], recipes: list[str], footage: Footage) -> Iterator[tuple[str, Row]]:
    """Compare `features run` on one video, from an empty store to the report, with plain decoding.

    Start-up is the time of the same command for six seconds of tiny frames. The floor adds its parts to plain.
    """
    for camera, seconds in ((camera, seconds) for camera, seconds in lengths.items() if seconds):
        video = footage(camera, seconds)
        for name in recipes:
            options = "--config", f"features={json.dumps(RECIPES[name])}"
            parts = floor_parts(footage(camera, PERIOD_SECONDS), RECIPES[name])
            start_up = run_command(footage("180p", 6), *options)
            spent, per_frame = run_beside_plain(video, footage(camera, PERIOD_SECONDS), *options)
            plain = per_frame * seconds * FPS
            row = {"video_seconds": seconds, "run": spent, "start_up": start_up, "plain": plain}
            ratios = {"ratio": spent / plain, "ratio_without_start_up": (spent - start_up) / plain}
            yield (
                f"features run, {camera}, {seconds} s, {name}",
                row | ratios | parts | {"floor": 1 + sum(parts.values())},
            )


def seeking(footage: Footage) -> Iterator[tuple[str, Row]]:
    """Compare reading the last frame of an hour, in a new decoder process, with plain decoding.

    The index comes from packets. Reading through it does the same work as through a confirmed one.
    """
    video = footage("1080p", HOUR)
    plain = plain_seconds(video, HOUR)
    with tempfile.TemporaryDirectory() as folder:
        start = cpu_seconds()
        index = make_provisional_index(video, Path(folder))
        indexing = cpu_seconds() - start
        assert index
        stop_idle_decoders()
        spent = timed(lambda: read_window(video, index, np.array([index.frames - 1]), (index.height, index.width)))
    yield "index of an hour from packets, 1080p", {"index": indexing, "plain": plain, "ratio": indexing / plain}
    yield "last frame of an hour, 1080p", {"read": spent, "plain": plain, "ratio": spent / plain}


def windows(footage: Footage) -> Iterator[tuple[str, Row]]:
    """Compare reading random windows with decord, which either opens the file for each window or keeps it open."""
    if not find_spec("decord"):
        raise SystemExit("the row `windows` needs decord; pip install decord")
    for camera, seconds in (("180p", 360), ("480p", 60)):
        yield f"window of {WINDOW_FRAMES} frames, {camera}, {seconds} s", _windows_of(footage(camera, seconds))


def _windows_of(video: Path) -> Row:
    import decord

    index = make_index(video)
    starts = np.random.default_rng(0).integers(index.frames - WINDOW_FRAMES, size=WINDOWS)
    chosen = [np.arange(start, start + WINDOW_FRAMES) for start in starts]

    def ours() -> None:
        for numbers in chosen:
            read_window(video, index, numbers, (index.height, index.width))

    def by_decord(keep_open: bool) -> None:
        # An open reader has a thread that polls, so none may outlive its turn: it would be charged to the others.
        kept = decord.VideoReader(str(video), num_threads=1) if keep_open else None
        for numbers in chosen:
            (kept or decord.VideoReader(str(video), num_threads=1)).get_batch(numbers).asnumpy()

    def pyav() -> None:
        converter = VideoReformatter()
        with av.open(str(video)) as container:
            stream = container.streams.video[0]
            stream.thread_count = 1
            for numbers in chosen:
                assert index.seek
                point = index.seek.point_before(numbers[0])
                container.seek(point.stamp, stream=stream)
                frames = islice(container.decode(stream), numbers[0] - point.frame, numbers[-1] + 1 - point.frame)
                np.stack([to_rgb(frame, converter) for frame in frames])

    ways = {"decord": partial(by_decord, False), "decord_kept_open": partial(by_decord, True)}
    spent = in_turns({"ours": ours, **ways, "pyav": pyav})
    ratios = {"ratio": spent["ours"] / spent["decord"], "ratio_kept_open": spent["ours"] / spent["decord_kept_open"]}
    ratios["floor"] = spent["pyav"] / spent["decord"]
    return {name: seconds / WINDOWS for name, seconds in spent.items()} | ratios


def rgb(footage: Footage) -> Iterator[tuple[str, Row]]:
    """Compare reading all frames as RGB with PyAV, which discards each frame.

    PyAV cannot convert into a given buffer, so returning blocks takes one copy of each frame: that is the floor.
    """
    video = footage("720p", RGB_SECONDS)
    index = make_index(video)
    blocks = np.ones((2 * BLOCK_FRAMES, index.height, index.width, 3), np.uint8)

    def ours() -> Iterator[object]:
        yield from read_blocks(video, index, Sampling(), BLOCK_FRAMES)

    def pyav(copy: bool) -> Iterator[object]:
        converter = VideoReformatter()
        for number, frame in enumerate(decoded(video)):
            pixels = to_rgb(frame, converter)
            if copy:
                blocks[number % len(blocks)] = pixels
            if (number + 1) % BLOCK_FRAMES == 0:
                yield None

    ways = {"ours": ours, "pyav": partial(pyav, False), "pyav_one_copy": partial(pyav, True)}
    rounds = [in_lockstep(ways) for _ in range(ROUNDS)]
    ratios = {"ratio": "ours", "floor": "pyav_one_copy"}
    medians = {name: median(spent[way] / spent["pyav"] for spent in rounds) for name, way in ratios.items()}
    yield "reading RGB, 720p", {name: median(spent[name] for spent in rounds) for name in ways} | medians


def in_lockstep(ways: dict[str, Callable[[], Iterator[object]]]) -> dict[str, float]:
    """Return the CPU time of each reader, which take turns block by block. Child processes count for the first."""
    readers, spent = {name: way() for name, way in ways.items()}, dict.fromkeys(ways, 0.0)
    held, total = dict[str, object](), cpu_seconds()
    while readers:
        for name, reader in list(readers.items()):
            start = thread_time()
            try:
                held[name] = next(reader)  # like a caller's loop variable
            except StopIteration:
                del readers[name]
            spent[name] += thread_time() - start
    first = next(iter(ways))
    return spent | {first: cpu_seconds() - total - sum(spent.values()) + spent[first]}


def to_rgb(frame: av.VideoFrame, converter: VideoReformatter) -> np.ndarray:
    """Convert a frame with PyAV on one thread."""
    return converter.reformat(frame, format="rgb24", threads=1).to_ndarray()


def segments(seconds: int, footage: Footage) -> Iterator[tuple[str, Row]]:
    """Share a video between jobs and kill one. The frames are tiny, since only `overhead` depends on their size."""
    yield f"segments, 90p, {seconds} s", measure_segments(footage("90p", seconds), seconds * FPS)


def memory(footage: Footage) -> Iterator[tuple[str, Row]]:
    """Compare the largest process of `features run` for an hour and for six minutes of video."""
    hour, short = (peak_megabytes(footage("180p", seconds)) for seconds in (HOUR, HOUR // 10))
    yield "peak memory, 180p", {"hour_mb": hour, "six_minutes_mb": short, "ratio": hour / short}


def peak_megabytes(video: Path) -> float:
    """Return the peak memory of the largest process of `features run` on a video."""
    command = [sys.executable, "-c", PEAK_LAUNCHER, sys.executable, "-c", COMMAND, "run", str(video), "--cores", "1"]
    command += ["--config", f"features={json.dumps(SMALL_FLOW)}"]
    with tempfile.TemporaryDirectory() as folder:
        environment = {**os.environ, "PYTHONPATH": str(PROJECT)}
        result = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if result.returncode:
        raise SystemExit(f"features run failed:\n{result.stderr[-2000:]}")
    return int(result.stdout) * (1 if sys.platform == "darwin" else 1024) / 1e6


def plain_seconds(video: Path, seconds: int) -> float:
    """Return the CPU time of plain decoding, scaled from one period of the footage."""
    frames = min(BUSY_EVERY * PIECE_FRAMES, seconds * FPS)
    return timed(lambda: sum(1 for _ in islice(decoded(video), frames))) * seconds * FPS / frames


def in_turns(ways: dict[str, Callable[[], object]]) -> dict[str, float]:
    """Return the median CPU time of each function. They take turns, so that a busy machine slows all alike."""
    rounds = [{name: timed(way) for name, way in ways.items()} for _ in range(ROUNDS)]
    return {name: median(spent[name] for spent in rounds) for name in ways}


def timed(work: Callable[[], object]) -> float:
    """Return the CPU time of a call."""
    start = cpu_seconds()
    work()
    return cpu_seconds() - start


def cpu_seconds() -> float:
    """Return the CPU time of this process and its children, whether they are running or have ended."""
    ended = os.times()
    running = sum(sum(child.cpu_times()[:2]) for child in psutil.Process().children())
    return process_time() + ended.children_user + ended.children_system + running


def run_beside_plain(video: Path, period: Path, *options: str) -> tuple[float, float]:
    """Return the CPU time of `run_command`, and that of plain decoding per frame.

    The speed of a shared machine drifts by tens of percent, so plain decoding is sampled throughout the run.
    """
    frames, spent = 0, 0.0
    with ThreadPoolExecutor(1) as pool:
        run = pool.submit(run_command, video, *options)
        while not (run.done() and frames):
            source = decoded(period)
            for _ in range(BUSY_EVERY):
                start = thread_time()
                frames += sum(1 for _ in islice(source, PIECE_FRAMES))
                spent += (piece := thread_time() - start)
                wait([run], piece / PLAIN_SHARE - piece)
        return run.result(), spent / frames


def run_command(video: Path, *options: str) -> float:
    """Run `features run` under Snakemake on a video in an empty folder. Return its CPU time. Exits if it fails."""
    environment = {**os.environ, "PYTHONPATH": str(PROJECT), **UNDER_SNAKEMAKE}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile() as log:
        command = [sys.executable, "-c", COMMAND, "run", str(video), "--cores", "1", *options]
        process = subprocess.Popen(command, cwd=folder, env=environment, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
        if status:
            log.seek(0)
            raise SystemExit(f"features run failed:\n{log.read().decode()[-2000:]}")
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main()
