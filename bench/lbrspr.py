"""LBR-SPR on all 12 test clips of UCSD Ped2, from raw video, with `config/ucsdped2.yaml`.

    python -m bench.lbrspr --folder /tmp/kept                        # the published schedule; resumes by epoch
    python -m bench.lbrspr --folder /tmp/kept --epochs 2 --warmup 1  # a shortened one

An epoch takes about a quarter of an hour on one CPU core. Needs external data (docs/development/testing.md). Writes
bench/results/lbrspr.json.
"""

import argparse
import tempfile
from contextlib import ExitStack
from pathlib import Path

from bench.machine import ped2_folder, save, shared
from bench.unusual import PROJECT, percent, run
from bench.unusual_videos import PED2_LAST_LABELS, ped2_clips
from features.config.schema import read_config_keys
from features.config.writer import write_config
from features.evaluate.evaluation import Evaluation
from features.store.library import Library


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--epochs", type=int, default=30)
    parser.add_argument("--warmup", type=int, default=5, help="epochs before self-paced weighting begins")
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--folder", type=Path, help="keep the store and the checkpoints in this folder")
    args = parser.parse_args()
    schedule = {"epochs": args.epochs, "warmup": args.warmup}
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        evaluation = evaluate(folder, schedule, args.cores)
    table: dict[str, dict[str, float | None]] = {}
    for row in (row for row in evaluation.rows if row.role != "oracle"):
        table.setdefault(row.system, {})[row.protocol] = percent(row, "micro_auc")
    for system, aucs in table.items():
        print(f"{system}:", ", ".join(f"{protocol} {auc}" for protocol, auc in aucs.items()))
    save("lbrspr", {**schedule, "micro_auc": table})


def evaluate(folder: Path, schedule: dict[str, int], cores: int) -> Evaluation:
    """Compute the features, train and evaluate."""
    root, work = write_dataset(folder / "ucsdped2"), folder / "work" / "ucsdped2"
    weights = [str(shared("weights", needs=["onnx/yolox_nano.onnx"]))]
    paths = {"root": str(root), "weights": weights, "store": str(folder / "store"), "work": str(work)}
    models = [{"name": "lbrspr", "mode": "test", **schedule}]
    write_config(work / "config.yaml", {**read_config_keys(PROJECT / "config/ucsdped2.yaml"), **paths, "models": models})
    run(work / "config.yaml", cores, target="evaluate")
    with Library(folder / "store", project=work).read_named("ucsdped2", "evaluation") as stored:
        return Evaluation.from_json(stored.meta["statistics"]["result"])


def write_dataset(root: Path) -> Path:
    """Link all clips into one folder, with the labels of all test clips."""
    clips, labels = [*ped2_clips("Train"), *ped2_clips("Test")], (ped2_folder("UCSDped2.m") / "UCSDped2.m").read_text()
    (root / "clips").mkdir(parents=True, exist_ok=True)
    for clip in (clip for clip in clips if not (root / "clips" / clip.name).exists()):
        (root / "clips" / clip.name).symlink_to(clip)
    more = (f"TestVideoFile{{end+1}}.gt_frame = [{first}:{last}];" for ((first, last),) in PED2_LAST_LABELS)
    (root / "UCSDped2.m").write_text("\n".join([*labels.splitlines()[:9], *more, ""]))
    return root


if __name__ == "__main__":
    main()
