"""The example `examples/frame_prediction` on all of UCSD Ped2: three seeds, their baselines and the training time.

    python -m bench.frame_prediction --folder /tmp/kept   # resumes if it is interrupted

Runs on one core. Needs external data (docs/development/testing.md). Writes bench/results/frame_prediction.json.
"""

import argparse
import csv
import tempfile
from pathlib import Path
from typing import Any

from bench.support.comparison import compare_with_window_speed, micro_auc, read_evaluation
from bench.support.lbrspr import write_dataset
from bench.support.machine import save
from bench.unusual import PROJECT, run
from features.config.files.writer import write_config
from features.config.schema import read_config_keys
from features.store.library import Library


def main() -> None:
    """Measure the example, then print and save the result."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--folder", type=Path, help="keep the store in this folder")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as temporary:
        result = measure((args.folder or Path(temporary)).absolute())
    print(save("frame_prediction", result).read_text(encoding="utf-8"))


def measure(folder: Path) -> dict[str, Any]:
    """Run the example's config, and return the micro AUC of every scorer in percent."""
    keys = read_config_keys(PROJECT / "examples/frame_prediction/ucsdped2.yaml")
    work = folder / "work"
    paths = {"root": str(write_dataset(folder / "ucsdped2")), "store": str(folder / "store"), "work": str(work)}
    write_config(work / "config.yaml", {**keys, **paths, "report": "table"})
    run(work / "config.yaml", cores=1)
    library = Library(folder / "store", project=work)
    (comparison,) = compare_with_window_speed(library, "raw")
    aucs = {row.system: round(micro_auc(row), 1) for row in read_evaluation(library).rows}
    return {**comparison.cells(), "micro_auc": aucs, "training_cpu_seconds": training_seconds(work)}


def training_seconds(work: Path) -> list[int] | None:
    """Return the CPU seconds of each training job; None if several runs trained, since a killed job records none."""
    if len(list(work.glob("plans/*/logs/train"))) != 1:
        return None
    tables = (file.read_text().splitlines() for file in sorted(work.glob("plans/*/benchmarks/train/*.tsv")))
    return [round(float(row["cpu_time"])) for lines in tables for row in csv.DictReader(lines, delimiter="\t")]


if __name__ == "__main__":
    main()
