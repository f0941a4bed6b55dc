"""The CPU time, file calls and memory of daily commands, on a store after 100, 600 and 3,000 runs.

    python -m bench.aged_store
    python -m bench.aged_store --rounds 1 --folder /tmp/kept

Five projects share the store, and commands run in the one with 40 % of the runs. Each run has three models on 200
synthetic videos. The last case has a store of its own, in which one config has run on a new folder each time.
A round measures the sizes in turn, and each ratio is the median over the rounds. It needs Linux, and no external data.
Writes bench/results/aged_store.json.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from statistics import median
from typing import Any, NamedTuple

from bench.commands import PROJECT
from bench.edit_loop import IDEA
from bench.support.aged_lab import write_daily_folders, write_first_run, write_usual_lab
from bench.support.machine import save

RUNS = (100, 600, 3000)
LABS = {"usual": write_usual_lab, "folders": write_daily_folders}
READ = (
    "import features; features.open('../store', config='idea.yaml').read('cams', 'test/v0000', 'motion')['motion'][:]"
)
# `ru_maxrss` would include the memory of the parent process.
PROBE = """
import json, re, sys, time
from pathlib import Path
from bench.support.file_calls import count_file_calls

with count_file_calls(Path.cwd().parents[1]) as calls:
    exec(sys.argv[1])
kilobytes = int(re.search(r"VmHWM:\\s*(\\d+)", Path("/proc/self/status").read_text())[1])
print(json.dumps({"seconds": time.process_time(), "file_calls": calls.total(), "megabytes": kilobytes // 1024}))
"""


class Case(NamedTuple):
    """The Python code to measure, the highest ratio that it should have, its lab, and the content of `idea.py`."""

    code: str
    goal: float | None = None
    lab: str = "usual"
    idea: str = IDEA


def command(words: str) -> str:
    """Return the code that runs a command of `features`."""
    return f"from features.cli import main; assert main({words.split()}) == 0"


CASES = {
    "plan after an edit of score": Case(
        command("plan --config-file idea.yaml"), 1.5, idea=IDEA.replace("return 1.0 *", "return 2.0 *")
    ),
    "read one array": Case(READ, 2),
    "read one array, without a config": Case(READ.replace(", config='idea.yaml'", "")),
    "ls": Case(command("ls --store ../store"), 3),
    "plan of a new config": Case(command("plan --config-file new.yaml"), 3),
    "read one array, a folder per run": Case(READ, RUNS[-1] / RUNS[0], lab="folders"),
}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=3, help="number of times that each case is measured")
    parser.add_argument("--folder", type=Path, help="keep the stores in this folder, or reuse those that it has")
    args = parser.parse_args()
    os.environ["OMP_NUM_THREADS"] = "1"  # idle threads of BLAS count as CPU time
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # compiling the package in every process would flatter the ratios

    results = {}
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).resolve()
        write_labs(folder)
        for name, case in CASES.items():
            results[name] = measure_case(folder, case, args.rounds)
            print(f"{name}: {results[name]}", flush=True)
    save("aged_store", {"rounds": args.rounds, "runs": RUNS, "cases": results})


def write_labs(folder: Path) -> None:
    """Write the labs that a folder lacks."""
    if not (folder / "first").exists():
        write_first_run(folder / "first")
    for lab, write in LABS.items():
        for runs in RUNS:
            if not (folder / f"{lab}-{runs}").exists():
                write(folder / "first", folder / f"{lab}-{runs}", runs)


def measure_case(folder: Path, case: Case, rounds: int) -> dict[str, Any]:
    """Return the medians for each size, and the ratio of the CPU times of the largest and the smallest."""
    measured = [{runs: measure(folder / f"{case.lab}-{runs}" / "main", case) for runs in RUNS} for _ in range(rounds)]
    medians = {
        name: [round(median(each[runs][name] for each in measured), 2) for runs in RUNS]
        for name in ("seconds", "file_calls", "megabytes")
    }
    ratio = median(each[RUNS[-1]]["seconds"] / each[RUNS[0]]["seconds"] for each in measured)
    return {**medians, "ratio": round(ratio, 2), "goal": case.goal}


def measure(project: Path, case: Case) -> Any:
    """Run a case in a new process, and return what `PROBE` prints."""
    (project / "idea.py").write_text(case.idea)
    (project / "new.yaml").write_text((project / "idea.yaml").read_text().replace("length: 4", "length: 2"))

    variables = {**os.environ, "PYTHONPATH": str(PROJECT)}
    probe = [sys.executable, "-P", "-c", PROBE, case.code]
    return json.loads(subprocess.check_output(probe, cwd=project, env=variables).splitlines()[-1])


if __name__ == "__main__":
    main()
