"""LBR-SPR's full method on all of UCSD Ped2, and each of its two branches alone.

    python -m bench.lbrspr_branches /data/UCSDped2 --folder /tmp/kept   # resumes after the last finished epoch

Runs `config/ucsdped2-merge.yaml`, which takes hours. The root needs the image folders of all 28 clips. A branch alone
scores each cube by the error that the model stored for it after training, so it needs no training of its own.
Needs external data (docs/development/testing.md). Writes bench/results/lbrspr_branches.json.
"""

import argparse
import json
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import numpy as np
from sklearn.metrics import roc_auc_score

from bench.support.comparison import compare_with_window_speed, labels_under, micro_auc
from bench.support.machine import save, shared
from bench.support.published import DETECTOR
from bench.unusual import PROJECT, run
from features.config.files.writer import write_config
from features.config.schema import read_config_keys
from features.evaluate.evaluation import System, evaluate
from features.evaluate.protocols import find_protocols
from features.evaluate.scores import Scores
from features.models.lbrspr.model import ErrorStatistics, frame_scores
from features.models.lbrspr.recipe import LbrsprRecipe
from features.store.library import Library

CONFIG = PROJECT / "config" / "ucsdped2-merge.yaml"
MODEL = "lbrspr"
BOTH = "both"
# Branch -> its array in the model's artifact. The config has one block.
ERRORS = {"frame": "block_0_0.training_errors_raw", "flow": "block_0_0.training_errors_of"}

ScoresByVideo = dict[str, np.ndarray]


def main() -> None:
    """Run the config, then print and save its results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("root", type=Path, help="the folder of Ped2")
    parser.add_argument("--folder", type=Path, help="keep the store and the checkpoint in this folder")
    parser.add_argument("--precision", choices=("float32", "bfloat16"), default="float32")
    parser.add_argument("--cores", type=int, default=2)
    args = parser.parse_args()
    weights = shared("weights", needs=[DETECTOR])
    if not args.root.is_dir():
        raise SystemExit(f"missing benchmark data: {args.root}; pass the folder of Ped2, see bench/README.md")

    keys = read_config_keys(CONFIG)
    keys["models"][0]["precision"] = args.precision
    with ExitStack() as stack:
        folder = (args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))).absolute()
        work = folder / MODEL
        paths = {"root": args.root.absolute(), "store": folder / "store", "work": work}
        keys |= {name: str(path) for name, path in paths.items()}
        write_config(work / "config.yaml", {**keys, "weights": [str(weights)], "report": "table"})
        run(work / "config.yaml", args.cores)
        result = {"model": keys["models"][0], **measure(Library(folder / "store", project=work), keys["protocols"])}
    print(json.dumps(result, indent=1))
    save("lbrspr_branches", result)


def measure(library: Library, protocols: Sequence[str]) -> dict[str, Any]:
    """Evaluate the model and its branches under each protocol, and clip by clip under the first."""
    (dataset,) = library.datasets()
    with library.read_named(f"{dataset}/{MODEL}", "scores") as stored:
        sources = {video: library.source(dataset, video) for video in library.dataset(dataset)}
        scores = {BOTH: {video: Scores(stored).frames(source) for video, source in sources.items()}}
    with library.read_named(f"{dataset}/{MODEL}", "model") as model:
        cubes = model.meta["statistics"]["cubes"]
        errors = {branch: standardised(model[array][:]) for branch, array in ERRORS.items()}

    frames = cube_frames(library, dataset)
    scores |= {branch: highest_per_frame(values, frames, scores[BOTH]) for branch, values in errors.items()}
    require_model_scores(errors, frames, scores[BOTH])
    return {
        "cubes": cubes,
        "protocols": {protocol: protocol_results(library, protocol, scores) for protocol in protocols},
        "AUC of each clip's anomalous frames against all normal frames": clip_aucs(library, protocols[0], scores),
    }


def standardised(errors: np.ndarray) -> np.ndarray:
    """Return the z-scores of a branch's errors (cubes,), as the model computes them."""
    return ErrorStatistics.of(errors).standardised(errors)


def cube_frames(library: Library, dataset: str) -> dict[str, np.ndarray]:
    """Return video ID -> the frame of each of its cubes, in the order of the training: by the videos' digests."""
    frames = {}
    for video in sorted(library.dataset(dataset), key=lambda video: library.source(dataset, video)):
        with library.read(dataset, video, "cubes") as cubes:
            frames[video] = cubes.table("boxes").frame_numbers()
    return frames


def highest_per_frame(values: np.ndarray, frames: Mapping[str, np.ndarray], like: ScoresByVideo) -> ScoresByVideo:
    """Reduce one value per training cube to each video's frame scores, with the lengths of `like`."""
    ends = np.cumsum([len(each) for each in frames.values()])
    without_cubes = LbrsprRecipe.model_fields["big_number"].default
    return {
        video: frame_scores(len(like[video]), frames[video], part, without_cubes)
        for video, part in zip(frames, np.split(values, ends[:-1]), strict=True)
    }


def require_model_scores(errors: ScoresByVideo, frames: Mapping[str, np.ndarray], stored: ScoresByVideo) -> None:
    """Exit unless the weighted sum of the branches gives the model's scores, which proves the order of the cubes."""
    frame_weight, flow_weight = (LbrsprRecipe.model_fields[name].default for name in ("w_raw", "w_of"))
    combined = highest_per_frame(frame_weight * errors["frame"] + flow_weight * errors["flow"], frames, stored)
    for video, scores in stored.items():
        if not np.allclose(combined[video], scores, rtol=0.02, atol=0.02):  # bfloat16's last bits depend on the batch
            raise SystemExit(f"the stored errors do not give the model's scores of {video}")


def protocol_results(library: Library, protocol: str, scores: Mapping[str, ScoresByVideo]) -> dict[str, Any]:
    """Return the AUCs with their 95 % intervals, and the intervals of the model's leads, in percent."""
    systems = [System(name, "model", each) for name, each in scores.items()]
    evaluation = evaluate(systems, labels_under(library, protocol), find_protocols([protocol]))
    results: dict[str, Any] = {}
    for name in scores:
        row = evaluation.row(name, protocol)
        assert row.uncertainty is not None
        results[name] = {"auc": round(micro_auc(row), 1), "interval": in_percent(row.uncertainty.interval)}
        if name == BOTH:
            results[name]["lead over the frame branch"] = in_percent(row.uncertainty.leads.get("frame"))

    (compared,) = compare_with_window_speed(library, protocol)
    results[BOTH]["lead over the best baseline"] = in_percent(compared.lead)
    return {**results, "best baseline": {"name": compared.baseline, "auc": round(compared.baseline_auc, 1)}}


def clip_aucs(library: Library, protocol: str, scores: Mapping[str, ScoresByVideo]) -> dict[str, dict[str, float]]:
    """Return system -> clip -> AUC. Some clips have no normal frame, so each is compared with those of all clips."""
    labels = labels_under(library, protocol)
    (smoothing,) = find_protocols([protocol])
    results: dict[str, dict[str, float]] = {}
    for name, of_videos in scores.items():
        smoothed = smoothing.apply({video: of_videos[video] for video in labels})
        normal = np.concatenate([smoothed[video][labels[video] == 0] for video in labels])
        results[name] = {}
        for video in labels:
            values = np.concatenate([normal, smoothed[video][labels[video] == 1]])
            results[name][video] = round(100 * roc_auc_score(np.arange(len(values)) >= len(normal), values), 1)
    return results


def in_percent(bounds: Sequence[float] | None) -> list[float] | None:
    """Convert an interval of fractions to percent."""
    return None if bounds is None else [round(100 * bound, 1) for bound in bounds]


if __name__ == "__main__":
    main()
