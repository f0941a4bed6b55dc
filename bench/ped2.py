"""Time and peak memory of each rule on Ped2, starting from raw video, and the time of a cached second run.

    python -m bench.ped2 --cores 2

Computes the features, baselines and report of `config/ucsdped2-vec.yaml` (VEC's boxes) and `config/ucsdped2.yaml` (the
pipeline's boxes). Training, which takes an hour, is left out. Each config runs twice on a fresh store; the first run is
the baseline for the second. Needs external data (docs/development/testing.md).
"""

import argparse
import csv
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from bench.support.machine import ped2_folder, save, shared

PROJECT = Path(__file__).resolve().parent.parent
CONFIGS = ("ucsdped2-vec", "ucsdped2")
UP_TO_DATE = "Nothing to be done"


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cores", type=int, default=2)
    cores = parser.parse_args().cores
    rows = [measure_config(name, cores) for name in CONFIGS]
    for row in rows:
        print(f"{row['config']}: {row['first_s']} s on an empty store, {row['second_s']} s cached")
        for rule in row["rules"]:
            print(f"  {rule['rule']:10} {rule['longest_s']:8.1f} s {rule['peak_mb']:8.0f} MB")
    save("ped2", {"cores": cores, "rows": rows})


def measure_config(config: str, cores: int) -> dict[str, Any]:
    """Run a config on an empty store, then again. Exit if a run fails or the second one has work to do."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        first, _ = run(config, cores, folder)
        rules = list(rule_statistics(folder / "work"))
        second, output = run(config, cores, folder)
    if UP_TO_DATE not in output:
        raise SystemExit(f"{config}: the second run was not fully cached:\n{output[-2000:]}")
    return {"config": config, "first_s": round(first, 1), "second_s": round(second, 1), "rules": rules}


def run(config: str, cores: int, folder: Path) -> tuple[float, str]:
    """Run Snakemake once. Return the wall-clock seconds and its output."""
    ped2 = ped2_folder("vec_boxes_train.npz", "vec_boxes_test.npz")
    weights = shared("weights", needs=["onnx/yolox_nano.onnx"])
    command = [sys.executable, "-m", "snakemake", "--cores", str(cores), "--snakefile", str(PROJECT / "Snakefile")]
    files = ["--configfile", str(PROJECT / "config" / f"{config}.yaml"), "--directory", str(folder)]
    overrides = [f"root={ped2}", f"weights=[{weights},{ped2}]", f"store={folder / 'store'}", f"work={folder / 'work'}"]
    start = time.perf_counter()
    process = subprocess.run([*command, *files, "--config", *overrides, "models=[]"], capture_output=True, text=True)
    seconds = time.perf_counter() - start
    if process.returncode:
        raise SystemExit(process.stderr[-2000:])
    return seconds, process.stdout + process.stderr


def rule_statistics(work: Path) -> Iterator[dict[str, Any]]:
    """Yield each rule's job count, longest job time and peak memory, including child processes.

    Snakemake samples memory every few tenths of a second, so it may miss the peak of a shorter job.
    """
    for folder in sorted(path for path in work.glob("plans/*/benchmarks/*") if path.is_dir()):
        jobs = [row for file in folder.glob("*.tsv") for row in csv.DictReader(file.open(), delimiter="\t")]
        yield {
            "rule": folder.name,
            "jobs": len(jobs),
            "longest_s": max(float(job["s"]) for job in jobs),
            "peak_mb": max(float(job["max_rss"]) for job in jobs),
        }


if __name__ == "__main__":
    main()
