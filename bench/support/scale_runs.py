"""Whole runs for `bench.scale`: imports at the size of UCF-Crime, and a run with nothing to do."""

import json
import os
import re
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from statistics import median

import numpy as np

from bench.commands import COMMAND, CPU_LOG, PROJECT, UNDER_SNAKEMAKE, encoded, python_cpu_seconds
from bench.support.machine import shared

# Only the test videos' lengths are in the shared data. Training videos get the same ones, stretched to the dataset's
# 128 hours at 30 fps (Sultani et al., 2018).
UCF_FRAMES = 128 * 3600 * 30
SHORTENING, CLIP_FRAMES, CHANNELS = 100, 16, 8
UCF_CONFIG = """
dataset: ucf_crime
root: data
features: {clips: import}
models: [{name: arnet, epochs: 1, sample_size: 2, max_seqlen: 8}]
"""
# What the command and Snakemake import before any job runs.
LIBRARIES = "import numpy, numcodecs, pydantic, yaml, av, cv2, scipy.ndimage, snakemake.api"

Results = dict[str, float]


@dataclass(frozen=True)
class Usage:
    """The CPU seconds of a command and of each of its processes, and the peak memory of the largest, in MB."""

    seconds: float
    processes: dict[str, float]
    megabytes: float
    output: str


def run_command(folder: Path, *arguments: str, **more_variables: str) -> Usage:
    """Run `features` in a folder, with further environment variables. Exits if it fails."""
    (folder / "site").mkdir(exist_ok=True)
    (folder / "site" / "sitecustomize.py").write_text(CPU_LOG)
    log, output = folder / "cpu.log", folder / "output.log"
    log.write_text("")
    variables = {**os.environ, "PYTHONPATH": f"{PROJECT}:{folder / 'site'}", "CPU_LOG": str(log), **more_variables}
    variables.pop("PYTHONDONTWRITEBYTECODE", None)
    with output.open("wb") as file:
        command = [sys.executable, "-c", COMMAND, *arguments]
        process = subprocess.Popen(command, cwd=folder, env=variables, stdout=file, stderr=file)
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        raise SystemExit(f"features {' '.join(arguments)} failed:\n{output.read_text()[-2000:]}")
    processes: dict[str, float] = {}
    for name, own, _ in (line.rsplit(" ", 2) for line in log.read_text().splitlines()):
        job = Path(name).name.split(".")  # `tmpa1b2c3.index.py`
        part = job[1] if len(job) == 3 else "snakemake" if "snakemake" in name else "features"
        processes[part] = round(processes.get(part, 0.0) + float(own), 2)
    kilobytes = usage.ru_maxrss / 1024 if sys.platform == "darwin" else usage.ru_maxrss
    return Usage(usage.ru_utime + usage.ru_stime, processes, kilobytes / 1024, output.read_text())


def write_ucf_crime(folder: Path, copies: int = 1, shortening: int = 1) -> int:
    """Write a project with UCF-Crime's names, lengths and labels, and tiny random features. Return its frames."""
    lists = shared("data", "ucf_crime", needs=["Anomaly_Train.txt", "test_annotation.json"])
    names = [Path(line).stem for line in (lists / "Anomaly_Train.txt").read_text().split()]
    test = json.loads((lists / "test_annotation.json").read_text())
    lengths = np.resize([video["frames"] for video in test], len(names))
    lengths = lengths * (UCF_FRAMES - sum(video["frames"] for video in test)) // lengths.sum()
    training = {_renumber(name, copy): n for copy in range(copies) for name, n in zip(names, lengths, strict=True)}
    annotated = [
        {
            "name": _renumber(video["name"], copy),
            "intervals": [[1 + (end - 1) // shortening for end in interval] for interval in video["intervals"]],
            "frames": max(CLIP_FRAMES, video["frames"] // shortening),
        }
        for copy in range(copies)
        for video in test
    ]
    clips = {name: max(1, frames // shortening // CLIP_FRAMES) for name, frames in training.items()}
    clips |= {video["name"]: video["frames"] // CLIP_FRAMES for video in annotated}
    (folder / "data" / "clips").mkdir(parents=True)
    (folder / "data" / "Anomaly_Train.txt").write_text("".join(f"{name}.mp4\n" for name in training))
    (folder / "data" / "test_annotation.json").write_text(json.dumps(annotated))
    (folder / "config.yaml").write_text(UCF_CONFIG)
    random = np.random.default_rng(0)
    for name, rows in clips.items():
        np.save(folder / "data" / "clips" / f"{name}.npy", random.random((rows, CHANNELS), np.float32))
    return int(CLIP_FRAMES * sum(clips.values()))


def _renumber(name: str, copy: int) -> str:
    return re.sub(r"(\d+)_x264", lambda match: f"{int(match[1]) + 1000 * copy:03}_x264", name)


@cache
def run_ucf_crime(copies: int, shortening: int) -> Results:
    """Run such a project under Snakemake from the import to the report, and then again with nothing to do."""
    with tempfile.TemporaryDirectory() as folder:
        return _run_ucf_crime(Path(folder), copies, shortening)


def _run_ucf_crime(folder: Path, copies: int, shortening: int) -> Results:
    frames = write_ucf_crime(folder, copies, shortening)
    plan = json.loads(run_command(folder, "plan", "--json").output)
    first, again = (run_command(folder, "run", "--cores", "1", **UNDER_SNAKEMAKE) for _ in range(2))
    return {
        "videos": plan["features"][0]["videos"],
        "frames": frames,
        "CPU seconds": first.seconds,
        **{f"CPU seconds of {part}": seconds for part, seconds in first.processes.items()},
        "peak MB": first.megabytes,
        "manifest MB": sum(path.stat().st_size for path in (folder / "store" / "roots").glob("*.json")) / 1e6,
        "forecast seconds of the import": plan["features"][0]["seconds"],
        "forecast seconds of the rest": plan["other_seconds"],
        "idle CPU seconds": again.seconds,
    }


def measure_lengths(folder: Path) -> dict[str, Results]:
    """Compare UCF-Crime with the same videos at a hundredth of their lengths."""
    python_cpu_seconds(folder, PROJECT, "-m", "compileall", "-q", str(PROJECT / "features"))
    short, long = run_ucf_crime(1, SHORTENING), run_ucf_crime(1, 1)
    ratios = {
        "run, long / short videos": long["CPU seconds"] / short["CPU seconds"],
        "manifest, long / short videos": long["manifest MB"] / short["manifest MB"],
        "forecast / actual time of the import": long["forecast seconds of the import"] / long["CPU seconds of extract"],
    }
    return {"short videos": short, "UCF-Crime": long, "ratios": ratios}


def measure_growth(folder: Path) -> dict[str, Results]:
    """Compare ten copies of UCF-Crime with one."""
    small, large = run_ucf_crime(1, 1), run_ucf_crime(10, 1)
    compared = ("CPU seconds", "peak MB", "manifest MB")
    ratios = {f"{name}, 19,000 / 1,900 videos": large[name] / small[name] for name in compared}
    return {"1,900 videos": small, "19,000 videos": large, "ratios": ratios}


def measure_idle(folder: Path, rounds: int = 5) -> dict[str, Results]:
    """Compare `features run` on one clip, when the store has everything, with importing the libraries."""
    (folder / "videos").mkdir()
    encoded(folder / "videos" / "clip.mp4", shared("data", "shanghaitech_clip", "01_0014.mp4"), 48, 428, 240)
    command = ("run", "videos", "--cores", "1")
    first = run_command(folder, *command)
    python_cpu_seconds(folder, None, "-c", LIBRARIES)  # compiles the bytecode
    times = [
        (run_command(folder, *command).seconds, python_cpu_seconds(folder, None, "-c", LIBRARIES))
        for _ in range(rounds)
    ]
    idle, imports = map(median, zip(*times, strict=True))
    seconds = {"first run": first.seconds, "idle run": idle, "imports": imports}
    return {"one clip, CPU seconds": seconds, "ratios": {"idle run / imports": idle / imports}}
