"""What the files for a user's own rules add to a dry run.

    python -m bench.own_rules

Times `snakemake -n` as a process, on synthetic videos whose flow is stored:

    before    the last commit without these files
    without   this checkout, with no rule of the user's
    with      this checkout, with one finished job per video
    plain     Snakemake alone, with as many finished jobs

Exits with status 1 if `without` takes over 1.05 times the CPU time of `before`, or `with` over 1.3 times that of
`plain` and `before` together. Needs the Git history. Writes results/own_rules.json.
"""

import compileall
import os
import resource
import shutil
import subprocess
import sys
import tarfile
import tempfile
from io import BytesIO
from pathlib import Path

import cv2
import numpy as np

from bench.support.machine import save

CHECKOUT = Path(__file__).parents[1]
BEFORE = "32f7c9ac"
VIDEOS = 2000
REPEATS = 7
TARGETS = {"without / before": 1.05, "with / (plain + before)": 1.3}

WORKFLOW = ("Snakefile", "rules", "scripts", "profiles", "envs")
CONFIG = "root: videos\nreport: table\nfeatures: {flow: {backend: dis, quality: ultrafast}}\n"
RULES = """
rule own:
    input: expand("{folder}/{{video}}.txt", video={videos})

rule speed:
    input: {input}
    output: touch("{folder}/{{video}}.txt")
"""
OWN_RULES = RULES.format(folder="speed", videos="PIPELINE.videos", input="rules.flow.input")
PLAIN_RULES = RULES.format(folder="plain", videos=f"range({VIDEOS})", input='"videos/{video}.avi"')


def write_videos(folder: Path) -> None:
    """Write videos of two frames each. A dry run never opens them."""
    folder.mkdir()
    generator = np.random.default_rng(0)
    for number in range(VIDEOS):
        writer = cv2.VideoWriter(str(folder / f"{number}.avi"), cv2.VideoWriter.fourcc(*"MJPG"), 25, (64, 48))
        for frame in generator.integers(0, 256, (2, 48, 64, 3), np.uint8):
            writer.write(frame)
        writer.release()


def write_workflows(folder: Path) -> dict[str, tuple[Path, list[str]]]:
    """Write each case's workflow. Return case -> the folder of its package, and Snakemake's arguments."""
    archive = subprocess.check_output(["git", "archive", BEFORE, "features", *WORKFLOW], cwd=CHECKOUT)
    with tarfile.open(fileobj=BytesIO(archive)) as files:
        files.extractall(folder / "before")
    for package in (folder / "before", CHECKOUT):  # as after an installation, whatever the environment says
        compileall.compile_dir(package / "features", quiet=1)

    for name in WORKFLOW[1:]:
        shutil.copytree(CHECKOUT / name, folder / "with" / name)
    (folder / "with/Snakefile").write_text((CHECKOUT / "Snakefile").read_text() + OWN_RULES)
    (folder / "plain.smk").write_text(PLAIN_RULES)
    return {
        "before": (folder / "before", ["--snakefile", str(folder / "before/Snakefile")]),
        "without": (CHECKOUT, ["--snakefile", str(CHECKOUT / "Snakefile")]),
        "with": (CHECKOUT, ["own", "--snakefile", str(folder / "with/Snakefile")]),
        "plain": (CHECKOUT, ["own", "--snakefile", str(folder / "plain.smk")]),
    }


def run_snakemake(project: Path, package: Path, arguments: list[str]) -> tuple[float, str]:
    """Return the CPU seconds of one call, and its output."""
    command = [sys.executable, "-m", "snakemake", *arguments, "--cores", "1", "--scheduler", "greedy"]
    environment = os.environ | {"PYTHONPATH": str(package)}
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    output = subprocess.check_output(command, cwd=project, env=environment, stderr=subprocess.STDOUT, text=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime, output


def dry_run_seconds(project: Path, package: Path, arguments: list[str]) -> float:
    """Return the CPU seconds of a dry run, which must find nothing to do."""
    seconds, output = run_snakemake(project, package, [*arguments, "-n"])
    if "Nothing to be done" not in output:
        sys.exit(f"the dry run has jobs:\n{output[-2000:]}")
    return seconds


def main() -> int:
    """Print and save the lowest times and their ratios."""
    with tempfile.TemporaryDirectory() as temporary:
        cases = write_workflows(Path(temporary))
        project = Path(temporary, "project")
        project.mkdir()
        (project / "config.yaml").write_text(CONFIG)
        write_videos(project / "videos")
        for name in ("without", "with", "plain"):
            print(f"finishing the jobs of {name}: {run_snakemake(project, *cases[name])[0]:.0f} s", flush=True)
        rounds = [{name: dry_run_seconds(project, *case) for name, case in cases.items()} for _ in range(REPEATS)]

    seconds = {name: round(min(each[name] for each in rounds), 3) for name in cases}
    values = (seconds["without"] / seconds["before"], seconds["with"] / (seconds["plain"] + seconds["before"]))
    ratios = {measure: round(value, 3) for measure, value in zip(TARGETS, values, strict=True)}
    print(seconds, ratios, sep="\n")
    save(
        "own_rules", {"videos": VIDEOS, "before": BEFORE, "cpu_seconds": seconds, "ratios": ratios, "targets": TARGETS}
    )
    return int(any(ratios[measure] > target for measure, target in TARGETS.items()))


if __name__ == "__main__":
    sys.exit(main())
