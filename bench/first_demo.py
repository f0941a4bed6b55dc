"""Time `make demo` from nothing, for an earlier commit and then for HEAD, and compare their results.

    python -m bench.first_demo [COMMIT]

Each gets a fresh clone, without a virtual environment and with an empty pip cache. The times are wall-clock seconds,
since both cores count, so the machine must be idle. It fails unless the tables and all content digests are equal.
"""

import argparse
import csv
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from typing import Any

from bench._support.machine import save
from bench._support.releases import BASELINE, clone
from features.store.artifact import read_artifact


def timed_make(target: str, project: Path) -> tuple[float, str]:
    """Run `make TARGET`, and return its seconds and its standard output."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("FEATURES_", "PYTHONPATH"))}
    environment = inherited | {"PIP_CACHE_DIR": str(project.with_name("pip-cache"))}
    command = ["make", target, f"PYTHON={Path(sys.executable).resolve()}"]
    started = time.perf_counter()
    done = subprocess.run(command, cwd=project, env=environment, stdout=subprocess.PIPE, text=True, check=True)
    print(done.stdout, flush=True)
    return round(time.perf_counter() - started, 1), done.stdout


def job_seconds(project: Path) -> dict[str, float]:
    """Sum the seconds of each rule's jobs. Jobs of features overlap."""
    seconds: dict[str, float] = defaultdict(float)
    for file in sorted(project.glob("work/plans/*/benchmarks/*/*.tsv")):
        rows = csv.DictReader(file.read_text(encoding="utf-8").splitlines(), delimiter="\t")
        seconds[file.parent.name] += sum(float(row["s"]) for row in rows)
    return {rule: round(total, 1) for rule, total in seconds.items()}


def results(project: Path, output: str) -> set[str]:
    """Return the lines of the printed table, and each artifact's file name with its content digest."""
    table = next(paragraph for paragraph in output.split("\n\n") if "AUC" in paragraph)
    lines = set(table.splitlines())
    for file in project.glob("store/objects/*/[!.]*"):
        with read_artifact(file) as artifact:
            lines.add(f"{file.name} {artifact.meta['digest']}")
    return lines


def measure(commit: str) -> tuple[dict[str, Any], set[str]]:
    """Install a commit and run its demo. Return the times and the results."""
    with tempfile.TemporaryDirectory() as folder:
        project = Path(folder, "project")
        name = clone(commit, project)
        setup, _ = timed_make("setup", project)
        run, output = timed_make("demo", project)
        times = {"commit": name, "total": round(setup + run, 1), "setup": setup, "run": run}
        return times | {"jobs": job_seconds(project)}, results(project, output)


def main() -> None:
    """Measure both commits in turn, and save the ratio."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit", nargs="?", default=BASELINE, help="the commit to compare with")
    before, expected = measure(parser.parse_args().commit)
    after, actual = measure("HEAD")
    ratio = round(after["total"] / before["total"], 3)
    different = sorted(expected ^ actual)
    print(save("first_demo", {"before": before, "after": after, "ratio": ratio, "different": different}).read_text())
    if different:
        raise SystemExit("the two demos have different results")


if __name__ == "__main__":
    main()
