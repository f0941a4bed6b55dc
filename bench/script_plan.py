"""What the seeds of a `script` add to a plan, if its code has many files.

    python -m bench.script_plan

Times `features plan` as a process, for one seed and for thirty in turn, with the working copy and with `commit`. The
videos are synthetic. Exits with status 1 if thirty seeds take over 1.2 times the CPU time of one. Writes
results/script_plan.json.
"""

import json
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

from bench.layout_exports import write_labels, write_video
from bench.support.machine import save

MAX_RATIO = 1.2
REPEATS = 5
FILES = 3000
FILES_PER_FOLDER = 40
SEEDS = (1, 30)
VERSIONS = {"working copy": {}, "commit": {"commit": "HEAD"}}


def write_project(project: Path) -> None:
    """Write two videos, and a repository whose script imports a module from each of its folders."""
    for video in ("train/a", "test/b"):
        write_video(project / f"videos/{video}.mp4", 110, (64, 48))
    write_labels(project / "videos", "test/b")

    code = project / "code"
    for number in range(FILES - 1):
        path = code / f"part{number // FILES_PER_FOLDER}/module{number % FILES_PER_FOLDER}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"# {number:078}\n" * 50)
    (code / "train.py").write_text("".join(f"import {part.name}.module0\n" for part in code.iterdir()))
    git = ["git", "-c", "user.name=bench", "-c", "user.email=bench@example.org"]
    for words in (["init", "--quiet"], ["add", "."], ["commit", "--quiet", "--message", "start"]):
        subprocess.run([*git, *words], cwd=code, check=True)


def plan_seconds(project: Path, seeds: int, version: dict[str, str]) -> float:
    """Return the CPU seconds of one plan, including those of Git."""
    entry = {"name": "script", "code": "code", "command": "python train.py {data} {out} {seed}", "inputs": ["motion"]}
    config = {"root": "videos", "features": {"motion": "dis"}, "models": [entry | version | {"seeds": [*range(seeds)]}]}
    (project / "config.yaml").write_text(json.dumps(config))

    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(
        [Path(sys.executable).with_name("features"), "plan"], cwd=project, check=True, stdout=subprocess.DEVNULL
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> int:
    """Print and save the lowest times and their ratios."""
    rows = []
    with tempfile.TemporaryDirectory() as folder:
        write_project(Path(folder))
        for name, version in VERSIONS.items():
            rounds = [[plan_seconds(Path(folder), seeds, version) for seeds in SEEDS] for _ in range(REPEATS)]
            one, many = map(min, zip(*rounds, strict=True))
            rows.append({"code": name, "one": round(one, 2), "many": round(many, 2), "ratio": round(many / one, 2)})
            print(f"{name}: {one:.2f} s for one seed, {many:.2f} s for {SEEDS[1]}, ratio {many / one:.2f}", flush=True)
    save("script_plan", {"files": FILES, "seeds": SEEDS, "rows": rows})
    return int(any(row["ratio"] > MAX_RATIO for row in rows))


if __name__ == "__main__":
    sys.exit(main())
