"""The CPU time of a first run on one short clip, and of scoring another, against importing the libraries.

    python -m bench.short_runs [--rounds 5]

Each round times the imports, and both commands in an empty folder: as users get them, and under Snakemake. The commands
get one core, the libraries one thread, and child processes are counted. Each ratio is the median over the rounds, after
a round that fills Python's bytecode cache. Needs external data (docs/development/testing.md). Writes
bench/results/short_runs.json, and exits with status 1 if a command exceeds its limit.
"""

import argparse
import shutil
import tempfile
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Any

from bench.commands import COMMAND, PROJECT, UNDER_SNAKEMAKE, encoded, python_cpu_seconds
from bench.support.machine import save, shared
from bench.support.scale_runs import LIBRARIES
from features.utils.process.system import THREAD_VARIABLES

LIMIT = 6.0  # times the imports, without Snakemake
FRAMES, WIDTH, HEIGHT = 48, 428, 240
CLIPS = {"lobby/clip.mp4": "01_0014.mp4", "new.mp4": "01_0015.mp4"}
COMMANDS = {"first run": ("run", "lobby"), "score": ("score", "new.mp4", "--model", "lobby")}
SCHEDULERS = {"direct": {"SNAKEMAKE_PROFILE": ""}, "snakemake": UNDER_SNAKEMAKE}
# Idle threads would add to the time of the imports, by the number of cores.
ONE_THREAD = dict.fromkeys(THREAD_VARIABLES, "1")

Seconds = dict[str, float]


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        clips = write_clips(Path(folder))
        _, *rounds = (time_round(clips) for _ in range(1 + args.rounds))

    cases = {name: summarise(rounds, name) for name in rounds[0]}
    for name, case in cases.items():
        print(f"{name}: {case['seconds']} CPU seconds, {case['ratio']} times the imports")
    save("short_runs", {"rounds": args.rounds, "imports": LIBRARIES, "limit": LIMIT, "cases": cases})
    if slow := [name for name in COMMANDS if cases[f"{name}, direct"]["ratio"] > LIMIT]:
        raise SystemExit(f"more than {LIMIT:g} times the imports: {', '.join(slow)}")


def write_clips(folder: Path) -> Path:
    """Cut the short clips from street videos."""
    (folder / "lobby").mkdir()
    for name, source in CLIPS.items():
        encoded(folder / name, shared("data", "shanghaitech_clip", source), FRAMES, WIDTH, HEIGHT)
    return folder


def time_round(clips: Path) -> Seconds:
    """Time the imports, and each command with each scheduler."""
    seconds = {"imports": python_cpu_seconds(clips, None, "-c", LIBRARIES, **ONE_THREAD)}
    for scheduler in SCHEDULERS:
        with tempfile.TemporaryDirectory() as folder:
            shutil.copytree(clips, folder, dirs_exist_ok=True)
            seconds |= time_commands(Path(folder), scheduler)
    return seconds


def time_commands(project: Path, scheduler: str) -> Seconds:
    """Time the commands in a new project. Exits if they used another scheduler."""
    variables = ONE_THREAD | SCHEDULERS[scheduler]
    seconds = {
        f"{name}, {scheduler}": python_cpu_seconds(project, PROJECT, "-c", COMMAND, *words, "--cores", "1", **variables)
        for name, words in COMMANDS.items()
    }
    used = "snakemake" if (project / ".snakemake" / "log").exists() else "direct"
    if used != scheduler:
        raise SystemExit(f"expected the scheduler {scheduler}, but a command used {used}")
    return seconds


def summarise(rounds: Sequence[Seconds], name: str) -> dict[str, Any]:
    """Return the medians of a case, and its ratio in each round."""
    ratios = [round(each[name] / each["imports"], 2) for each in rounds]
    seconds = median(each[name] for each in rounds)
    return {"seconds": round(seconds, 2), "ratio": round(median(ratios), 2), "ratios": ratios}


if __name__ == "__main__":
    main()
