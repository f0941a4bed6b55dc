"""LBR-SPR on all 12 test clips of UCSD Ped2, from raw video, with `config/ucsdped2.yaml`. Part of `bench.summary`."""

import argparse
from pathlib import Path

from bench.machine import shared
from bench.unusual import PROJECT, run
from bench.unusual_videos import ped2_clips, ped2_intervals
from features.config.schema import read_config_keys
from features.config.writer import write_config
from features.evaluate.evaluation import Evaluation
from features.store.library import Library

EPOCHS, WARMUP = 30, 5  # the published schedule. An epoch takes about a quarter of an hour on one CPU core


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options of the training schedule."""
    parser.add_argument("--epochs", type=int, default=EPOCHS, help="epochs of LBR-SPR")
    parser.add_argument("--warmup", type=int, default=WARMUP, help="of these, epochs without self-paced weighting")
    parser.add_argument("--precision", choices=("float32", "bfloat16"), default="float32", help="of LBR-SPR")
    parser.add_argument("--cores", type=int, default=2)


def evaluate(folder: Path, schedule: dict[str, int | str], cores: int) -> Evaluation:
    """Compute the features, train and evaluate. An interrupted training resumes after its last epoch."""
    root, work = write_dataset(folder / "ucsdped2"), folder / "work" / "ucsdped2"
    weights = [str(shared("weights", needs=["onnx/yolox_nano.onnx"]))]
    paths = {"root": str(root), "weights": weights, "store": str(folder / "store"), "work": str(work)}
    models = [{"name": "lbrspr", "mode": "test", **schedule}]
    write_config(
        work / "config.yaml", {**read_config_keys(PROJECT / "config/ucsdped2.yaml"), **paths, "models": models}
    )
    run(work / "config.yaml", cores)
    with Library(folder / "store", project=work).read_named("ucsdped2", "evaluation") as stored:
        return Evaluation.from_json(stored.meta["statistics"]["result"])


def write_dataset(root: Path) -> Path:
    """Link all clips into one folder, with the labels of all test clips."""
    clips = [*ped2_clips("Train"), *ped2_clips("Test")]
    (root / "clips").mkdir(parents=True, exist_ok=True)
    for clip in (clip for clip in clips if not (root / "clips" / clip.name).exists()):
        (root / "clips" / clip.name).symlink_to(clip)
    lines = (f"TestVideoFile{{end+1}}.gt_frame = [{first}:{last}];" for ((first, last),) in ped2_intervals())
    (root / "UCSDped2.m").write_text("\n".join(["TestVideoFile = {};", *lines, ""]))
    return root
