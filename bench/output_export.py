"""`features export outputs` against unpacking the same files with `tarfile` and zstd.

    python -m bench.output_export [--files N]

A script leaves many small files of random sizes, half text and half floats, and one checkpoint. Both sides run as a
command, so their times include Python's start. Exits with status 1 if the export takes over twice the CPU time.
Writes results/output_export.json.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from contextlib import chdir
from pathlib import Path

import features
from bench.support.machine import save
from bench.trainer_jobs import write_dataset

MAX_RATIO = 2
REPEATS = 3
VIDEOS, CHANNELS = 8, 4
SCRIPT = """
import csv, pathlib, sys
import numpy as np
data, out = map(pathlib.Path, sys.argv[1:3])
random = np.random.default_rng(0)
for number in range(int(sys.argv[3])):
    (folder := out / f"epoch{number // 100}").mkdir(exist_ok=True)
    values = random.random(random.integers(10, 2000), np.float32)
    (folder / str(number)).write_bytes(values.tobytes() if number % 2 else str(values.tolist()).encode())
random.random(5_000_000, np.float32).tofile(out / "network.pt")
rows = csv.DictReader(open(data / "test.csv"))
np.savez(out / "scores.npz", **{row["video"]: random.random(int(row["frames"])) for row in rows})
"""
EXPORT = "from features.cli import main; raise SystemExit(main(['export', 'outputs', '--out', 'out']))"
UNPACK = "import tarfile; tarfile.open('outputs.tar.zst').extractall('out')"


def train(files: int) -> None:
    write_dataset(Path("clips"), VIDEOS, CHANNELS)
    subprocess.run(["git", "init", "--quiet", "code"], check=True)
    Path("code/train.py").write_text(SCRIPT)
    entry = {"name": "script", "code": "code", "command": f"python train.py {{data}} {{out}} {files}"}
    config = {"dataset": "ucf_crime", "root": "clips", "features": {"clips": "import"}, "report": "table"}
    Path("config.yaml").write_text(json.dumps(config | {"models": [entry]}))
    assert not features.run("config.yaml", cores=1).failed


def cpu_seconds(code: str) -> float:
    """Time a Python program that writes the folder `out`. The user's and the system's time both count."""
    shutil.rmtree("out", ignore_errors=True)
    start = sum(os.times()[2:4])
    subprocess.run([sys.executable, "-c", code], check=True, stdout=subprocess.DEVNULL)
    return sum(os.times()[2:4]) - start


def measure(files: int) -> dict[str, float]:
    """Return the lowest CPU seconds of both commands, which run in turn."""
    train(files)
    cpu_seconds(EXPORT)
    with tarfile.open("outputs.tar.zst", "w:zst") as archive:
        archive.add("out", ".")
    times = [(cpu_seconds(EXPORT), cpu_seconds(UNPACK)) for _ in range(REPEATS)]
    seconds, plain_seconds = (round(min(each), 2) for each in zip(*times, strict=True))
    ratio = round(seconds / plain_seconds, 2)
    return {"files": files, "seconds": seconds, "plain_seconds": plain_seconds, "ratio": ratio}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--files", type=int, default=7000, help="the number of small files")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as work, chdir(work):
        result = measure(args.files)
    save("output_export", result)
    print(result)
    if result["ratio"] > MAX_RATIO:
        raise SystemExit(f"the export takes over {MAX_RATIO} times as long as tarfile")


if __name__ == "__main__":
    main()
