"""The CPU time and the peak memory of a paper's table with `--lead`, by the number of systems.

    python -m bench.leads

The systems have random scores on the labels of UCF-Crime's 290 test videos: one per clip, as on that benchmark, or one
per frame, which is the slowest case. Each figure is the median of three whole commands, from the start of Python.
Needs external data (docs/development/testing.md).
"""

import json
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np

from bench.intervals import clip_scores, ucf_crime
from bench.support.machine import save
from features.evaluate.curves import write_curves
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.evaluate.recipe import EvaluationRecipe
from features.store.digest import digest
from features.store.manifest import Manifest
from features.store.store import Store

DATASET, COUNTS, ROUNDS = "ucf_crime", (10, 30), 3
SCORES = {"per clip": clip_scores, "per frame": lambda rng, labels: rng.normal(labels)}
# A child's `ru_maxrss` starts from that of its parent, so the command reports its own peak.
COMMAND = """
import re, sys, time
from features.cli import main
assert main(sys.argv[1:]) == 0
print(time.process_time(), re.search(r"VmHWM:\\s*(\\d+)", open("/proc/self/status").read())[1])
"""


def main() -> None:
    """Run the benchmark, then print and save the results."""
    labels, _ = ucf_crime()
    rng = np.random.default_rng(0)
    result = {}
    for kind, draw in SCORES.items():
        systems = [
            System(f"m{number}", "model", {video: draw(rng, row).astype(np.float32) for video, row in labels.items()})
            for number in range(max(COUNTS))
        ]
        with tempfile.TemporaryDirectory() as scratch:
            for count in COUNTS:
                folder = Path(scratch, str(count))
                store_evaluation(folder / "store", systems[:count], labels, Path(scratch, "cache"))
                result[f"{count} systems, scores {kind}"] = measure(folder, count)
    print(json.dumps(result, indent=1))
    save("leads", result)


def store_evaluation(path: Path, systems: Sequence[System], labels: Mapping[str, np.ndarray], cache: Path) -> None:
    """Write a store with one config, which has evaluated these systems."""
    store = Store(path, create=True)
    result = evaluate(systems, labels, find_protocols(["raw"]), cache=cache)
    names = [system.name for system in systems]
    key = digest("evaluation", names)
    recipe = EvaluationRecipe(protocols={"raw": 1}, baselines={}, oracles={})
    with store.create("evaluation", key, recipe=recipe, inputs={"results": []}, names=[*labels]) as out:
        write_curves(out, systems, labels, {video: len(row) for video, row in labels.items()})
        out.note(result=result.to_json(), systems=names, dataset_caveats=[])

    scores = {f"{DATASET}/{name}": digest("scores", name) for name in names}
    named = {"evaluation": {DATASET: key}, "scores": scores}
    manifest = Manifest("bench", "user", str(path.parent), 0, {DATASET: {}}, {}, named, "config.yaml")
    store.write_manifest(manifest.name, manifest)


def measure(folder: Path, count: int) -> dict[str, float]:
    """Time the table in a folder with a store, and check that every rival has an interval."""
    command = [sys.executable, "-c", COMMAND, "runs", "--latex", "--wide", "--lead", "m0"]
    rounds = []
    for _ in range(ROUNDS):
        output = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=True).stdout
        assert output.count("$[") == count - 1, output
        rounds.append([*map(float, output.split()[-2:])])
    seconds, kibibytes = np.median(rounds, axis=0)
    return {"cpu_seconds": round(seconds, 2), "peak_mb": round(kibibytes * 1024 / 1e6)}


if __name__ == "__main__":
    main()
