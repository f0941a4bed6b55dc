"""What the shipped configs print on all of UCSD Ped2: `unusual`, `cells`, and CNN + GRU with both backbones.

    python -m bench.ped2_complete /data/UCSDped2 --folder /tmp/kept   # resumes if it is interrupted
    python -m bench.ped2_complete /data/UCSDped2 unusual              # measure only this again

The root needs the image folders of all 28 clips, and the masks of the 12 test clips. The backbones are timm's copies of
torchvision's weights, from the Hugging Face Hub. Updates bench/results/ped2_complete.json.
"""

import argparse
import json
import shutil
import tempfile
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from huggingface_hub import hf_hub_download

from bench.support.machine import RESULTS, save
from bench.unusual import PROJECT, run
from features.config.defaults import DEFAULT_MOTION
from features.config.files.writer import write_config
from features.config.schema import read_config_keys
from features.report.results.rows import entry_rows, with_joined_caveats
from features.report.runs.rows import list_runs, run_entries
from features.store.library import Library

COLUMNS = (
    *("model", "role", "caveat", "micro_auc", "micro_auc_low", "micro_auc_high"),
    *("best_baseline", "lead_low", "lead_high", "f1", "f1_elsewhere", "rbdc", "tbdc", "pixel_auc", "cell_ap"),
)


@dataclass(frozen=True)
class Experiment:
    """One model of a shipped config, and the features that it takes from there. `motion` gives the best baselines."""

    config: str
    model: str | Mapping[str, Any]
    features: tuple[str, ...]
    backbone: str = ""
    training_clips: bool = True


GRU = {"name": "gru", "folds": 4}
EXPERIMENTS = {
    "unusual": Experiment("unusual", "unusual", ("frames", "motion")),
    "cells": Experiment("ucsdped2-places", {"name": "cells", "folds": 4}, ("flow", "cells")),
    "resnet18": Experiment("cnn-gru", GRU, ("motion",), "resnet18.tv_in1k"),
    "vgg16": Experiment("cnn-gru", GRU, ("motion",), "vgg16.tv_in1k"),
    # Without the normal training clips, which have no masks, and take half of the time.
    "resnet18-test-clips": Experiment("cnn-gru", GRU, ("motion",), "resnet18.tv_in1k", training_clips=False),
    "vgg16-test-clips": Experiment("cnn-gru", GRU, ("motion",), "vgg16.tv_in1k", training_clips=False),
}


def main() -> None:
    """Measure the chosen parts, and print and save their rows."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("root", type=Path, help="the folder of Ped2")
    parser.add_argument("parts", nargs="*", metavar="NAME", help=f"default: {' '.join(EXPERIMENTS)}")
    parser.add_argument("--folder", type=Path, help="keep the store in this folder")
    parser.add_argument("--cores", type=int, default=1)
    args = parser.parse_args()
    if unknown := set(args.parts) - set(EXPERIMENTS):
        parser.error(f"unknown part {min(unknown)!r}; choose from {' '.join(EXPERIMENTS)}")
    if not args.root.is_dir():
        raise SystemExit(f"missing benchmark data: {args.root}; pass the folder of Ped2, see bench/README.md")
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        for part in args.parts or EXPERIMENTS:
            rows = measure(part, args.root.absolute(), folder, args.cores)
            print(part, *rows, sep="\n  ", flush=True)
            saved = RESULTS / "ped2_complete.json"
            earlier = json.loads(saved.read_text())["parts"] if saved.exists() else {}
            save("ped2_complete", {"parts": earlier | {part: rows}})


def measure(part: str, root: Path, folder: Path, cores: int) -> list[dict[str, Any]]:
    """Run an experiment, and return the rows of its model and its baselines, with metrics in percent."""
    experiment, work = EXPERIMENTS[part], folder / part
    if not experiment.training_clips:
        training = shutil.ignore_patterns("Train", "training")
        root = shutil.copytree(root, folder / "test-clips", ignore=training, dirs_exist_ok=True)
    keys = read_config_keys(PROJECT / "config" / f"{experiment.config}.yaml")
    features = {"motion": DEFAULT_MOTION} | {name: keys["features"][name] for name in experiment.features}
    if experiment.backbone:
        for file in ("config.json", "model.safetensors"):
            hf_hub_download(f"timm/{experiment.backbone}", file)
        features["maps"] = {"backend": "timm", "model": experiment.backbone}
    paths = {"root": str(root), "store": str(folder / "store"), "work": str(work)}
    changes = {"features": features, "models": [experiment.model], "report": "table"}
    write_config(work / "config.yaml", {**keys, **paths, **changes})
    run(work / "config.yaml", cores)
    library = Library(folder / "store", project=work)
    rows = map(with_joined_caveats, entry_rows(run_entries(list_runs(library)), library.store))
    return [{column: in_percent(row[column]) for column in COLUMNS if row.get(column) is not None} for row in rows]


def in_percent(value: Any) -> Any:
    """Convert a metric to percent, and keep text."""
    return round(100 * value, 1) if isinstance(value, float) else value


if __name__ == "__main__":
    main()
