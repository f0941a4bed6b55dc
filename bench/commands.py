"""CPU time of whole commands, against the shortest code for the same result and against another version.

    python -m bench.commands [--former CHECKOUT] [--rounds 3]

The variants are interleaved, each in its own process on one core, and their child processes are counted. Python caches
bytecode, as it does for users. The time of `features run` under Snakemake is also broken down by process, next to the
time of decoding the videos once. Needs external data (docs/development/testing.md). Writes bench/results/commands.json.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from fractions import Fraction
from itertools import islice
from pathlib import Path
from statistics import median
from typing import Any

import av

from bench.support.machine import save, shared

PROJECT = Path(__file__).resolve().parent.parent
COMMAND = "import sys; sys.argv[0] = 'features'; from features.cli import main; sys.exit(main())"
# Even a short run then has a process for each job, as a long one does.
UNDER_SNAKEMAKE = {"SNAKEMAKE_PROFILE": "none"}
TRIVIAL = "rule all:\n    output: touch('done')\n"

CONFIG = "dataset: folder\nroot: videos\nfeatures: {flow: dis}\nmodels: []\n"
SIMPLE_FLOW = """
import sys
import cv2
import numpy as np
cv2.setNumThreads(1)
video, last, found = cv2.VideoCapture(sys.argv[1]), None, []
matcher = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_MEDIUM)
while True:
    success, frame = video.read()
    if not success:
        break
    grey = cv2.cvtColor(frame, cv2.COLOR_BGR2GRAY)
    if last is not None:
        found.append(matcher.calc(last, grey, None).astype(np.float16))
    last = grey
np.save("flow.npy", np.stack(found))
"""

# As `sitecustomize`, this makes each Python process of a command log its CPU time.
CPU_LOG = """
import atexit, os, sys
def log_cpu_time():
    spent = os.times()
    with open(os.environ["CPU_LOG"], "a") as log:
        print(sys.argv[0], spent.user + spent.system, spent.children_user + spent.children_system, file=log)
atexit.register(log_cpu_time)
"""
DECODED = """
import sys
import av
for path in sys.argv[1:]:
    with av.open(path) as video:
        video.streams.video[0].thread_count = 1
        for frame in video.decode(video=0):
            pass
"""


# The frame count, width and height of two samples from the street clips.
SAMPLES = {"short.mp4": (48, 856, 480), "small.mp4": (180, 360, 240)}

Variant = Callable[[Path], float]


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--former", type=Path, help="a checkout of another version")
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    versions = {"today": PROJECT} | ({"former": args.former.resolve()} if args.former else {})
    clips = sorted(shared("data", "shanghaitech_clip").glob("*.mp4"))
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        base = Path(folder)
        short, small = (encoded(base / name, clips[0], *shape) for name, shape in SAMPLES.items())

        def each(variant: Callable[..., Variant], *given: Any) -> dict[str, Variant]:
            return {name: variant(code, *given) for name, code in versions.items()}

        cases = {
            "features run, three street clips": each(run_of, clips),
            "flow of 48 frames, 856x480": {**each(flow_of, short), "simple": python(None, SIMPLE_FLOW, short)},
            "flow of 180 frames, 360x240": {**each(flow_of, small), "simple": python(None, SIMPLE_FLOW, small)},
            "snakemake with nothing to do": {**each(idle, small), "simple": trivial},
        }
        for title, variants in cases.items():
            spent: dict[str, list[float]] = {name: [] for name in variants}
            for _ in range(args.rounds):
                for name, variant in variants.items():
                    with tempfile.TemporaryDirectory(dir=base) as directory:
                        spent[name].append(variant(Path(directory)))
            rows.append({"what": title, **{name: round(median(found), 2) for name, found in spent.items()}})
            print(rows[-1], flush=True)
        parts = profile(base, clips, args.rounds)
    save("commands", {"rounds": args.rounds, "rows": rows, "parts": parts})


def encoded(path: Path, source: Path, frames: int, width: int, height: int, first: int = 0) -> Path:
    """Transcode `frames` frames of a video, from `first` on, to H.264 of this size at 25 fps."""
    with av.open(str(path), "w") as out:
        stream = out.add_stream("libx264", rate=25, options={"crf": "23"})
        stream.width, stream.height, stream.pix_fmt = width, height, "yuv420p"
        with av.open(str(source)) as video:
            for number, frame in enumerate(islice(video.decode(video=0), first, first + frames)):
                resized = frame.reformat(width, height, "yuv420p")
                resized.pts, resized.time_base = number, Fraction(1, 25)
                out.mux(stream.encode(resized))
        out.mux(stream.encode())
    return path


def run_of(code: Path, clips: Sequence[Path]) -> Variant:
    """`features run` on a folder of these videos, from an empty store to the report."""

    def variant(directory: Path) -> float:
        videos_in(directory, *clips)
        return python_cpu_seconds(directory, code, "-c", COMMAND, "run", "videos", "--cores", "1")

    return variant


def profile(base: Path, clips: Sequence[Path], rounds: int) -> list[dict[str, Any]]:
    """Median seconds of each process of `features run` under Snakemake, and of decoding the videos once."""
    spent: dict[str, list[tuple[float, float]]] = {}
    (base / "site").mkdir()
    (base / "site" / "sitecustomize.py").write_text(CPU_LOG)
    for number in range(rounds):
        directory = base / f"profile {number}"
        videos_in(directory, *clips)
        file = directory / "spent"
        command = (directory, PROJECT, "-c", COMMAND, "run", "videos", "--cores", "1")
        python_cpu_seconds(*command, PYTHONPATH=f"{PROJECT}:{base / 'site'}", CPU_LOG=str(file), **UNDER_SNAKEMAKE)
        for line in file.read_text().splitlines():
            name, own, children = line.rsplit(" ", 2)
            job = Path(name).name.split(".")  # `tmpa1b2c3.index.py`
            part = job[1] if len(job) == 3 else "snakemake" if "snakemake" in name else "features"
            spent.setdefault(part, []).append((float(own), 0.0 if len(job) < 3 else float(children)))
        alone = python_cpu_seconds(directory, None, "-c", DECODED, *map(str, clips))
        spent.setdefault("H.264 alone", []).append((alone, 0.0))
    rows = [
        {"part": part, "own": round(median(own), 2), "decoding": round(median(children), 2)}
        for part, (own, children) in ((part, zip(*found, strict=True)) for part, found in spent.items())
    ]
    print(*rows, sep="\n")
    return rows


def flow_of(code: Path, video: Path) -> Variant:
    """`snakemake flow` of a video that was never read."""

    def variant(directory: Path) -> float:
        videos_in(directory, video)
        return snakemake(directory, code, "flow")

    return variant


def python(code: Path | None, program: str, video: Path) -> Variant:
    """A program that gets the path of a video."""
    return lambda directory: python_cpu_seconds(directory, code, "-c", program, str(video))


def idle(code: Path, video: Path) -> Variant:
    """`snakemake` when the store has everything."""

    def variant(directory: Path) -> float:
        videos_in(directory, video)
        snakemake(directory, code, "all")
        return snakemake(directory, code, "all")

    return variant


def snakemake(directory: Path, code: Path, target: str, config: str = CONFIG) -> float:
    """Return the CPU time of a checkout's workflow."""
    (directory / "config.yaml").write_text(config)
    arguments = (
        "-q",
        "all",
        "--cores",
        "1",
        "-s",
        str(code / "Snakefile"),
        "--configfile",
        "config.yaml",
        "--",
        target,
    )
    return python_cpu_seconds(directory, code, "-m", "snakemake", *arguments)


def trivial(directory: Path) -> float:
    """`snakemake` with one rule that is done."""
    (directory / "Snakefile").write_text(TRIVIAL)
    python_cpu_seconds(directory, None, "-m", "snakemake", "-q", "all", "--cores", "1")
    return python_cpu_seconds(directory, None, "-m", "snakemake", "-q", "all", "--cores", "1")


def videos_in(directory: Path, *videos: Path) -> None:
    """Link videos into a folder as its test videos."""
    (directory / "videos" / "test").mkdir(parents=True)
    for video in videos:
        (directory / "videos" / "test" / video.name).symlink_to(video)


def python_cpu_seconds(directory: Path, code: Path | None, *arguments: str, **variables: str) -> float:
    """Run Python with a checkout's package, and return its CPU time. Exits if it fails."""
    environment = {**os.environ, "PYTHONPATH": str(code or ""), **variables}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    with (directory / "output.log").open("wb") as log:
        process = subprocess.Popen([sys.executable, *arguments], cwd=directory, env=environment, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"{' '.join(arguments)[:200]} failed:\n{(directory / 'output.log').read_text()[-2000:]}")
    return usage.ru_utime + usage.ru_stime


if __name__ == "__main__":
    main()
