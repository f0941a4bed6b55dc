"""Accuracy of `cells` on held-out clips, with and without the cell's location as an input.

    python -m bench.cells_clips

Cross-validation on UCSD Ped2 test clips 1 to 8: train on six and evaluate on two, or the reverse. Every clip is used
for training equally often. Without `by_place`, the normal training clips are added. Needs external data
(docs/development/testing.md). Writes bench/results/cells_clips.json.
"""

import argparse
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np

from bench.support.machine import ped2_folder, save
from bench.unusual import run
from features.config.files.writer import write_config
from features.evaluate.metrics.frame_level import LabelledFrames, auc, average_precision, pool_frames
from features.models.base import FrameTruth
from features.models.cell_regions import label_cells
from features.models.cells import TOP_K_CELLS, CellsModelRecipe, fit_trees, iter_chunks, predict_cells
from features.store.library import Library

FOLDS = 4
WIDTH = 360  # mask width in pixels
MIN_NORMAL_FRAMES = 20  # normal frames that a clip needs to count toward the worst-case AUC
RECIPES = {"by place": CellsModelRecipe(), "not by place": CellsModelRecipe(by_place=False)}


@dataclass(frozen=True)
class Clip:
    """A clip's `cells` feature, its cell labels and its int8 frame labels."""

    cells: np.ndarray
    abnormal: np.ndarray
    labels: np.ndarray


def main() -> None:
    """Run the benchmark, then print and save the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--folder", type=Path, help="keep the computed features in this folder")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        clips = load_clips(folder.absolute(), args.cores)
    tests = sorted(name for name in clips if name.startswith("Test"))
    fold_clips = [tests[number::FOLDS] for number in range(FOLDS)]
    splits = {
        "six teach": [([name for name in tests if name not in part], part) for part in fold_clips],
        "two teach": [(part, [name for name in tests if name not in part]) for part in fold_clips],
    }
    rows = []
    for split, pairs in splits.items():
        for name, recipe in RECIPES.items():
            folds = [evaluate_fold(clips, train_clips, test_clips, recipe) for train_clips, test_clips in pairs]
            row = {key: round(float(np.mean([each[key] for each in folds])), 1) for key in folds[0]}
            row["lowest"] = round(min(each["lowest"] for each in folds), 1)
            rows.append({"split": split, "model": name, **row})
            print(rows[-1], flush=True)
    save("cells_clips", {"rows": rows})


def load_clips(folder: Path, cores: int) -> dict[str, Clip]:
    """Compute the features and load all clips."""
    root, config = ped2_folder(), folder / "cells" / "config.yaml"
    keys = {
        "dataset": {"name": "ucsd", "part": "ped2"},
        "root": str(root),
        "features": {"flow": "dis", "cells": "grid"},
    }
    write_config(config, {**keys, "store": str(folder / "store"), "work": str(config.parent)})
    run(config, cores, "cells")
    library = Library(folder / "store", project=config.parent)
    (dataset,) = library.datasets()
    clips = {}
    with np.load(root / "masks_test_01_08.npz") as packed:
        for video in library.videos(dataset):
            name = video.rpartition("/")[2]
            with library.read(dataset, video, "cells") as stored:
                cells = np.asarray(stored["cells"][:])
            masks = (
                np.unpackbits(packed[name], axis=-1, count=WIDTH) if name in packed else np.zeros((len(cells), 1, 1))
            )
            truth = FrameTruth(masks.any(axis=(1, 2)).astype(np.int8), partial(iter, masks.astype(bool)))
            abnormal = label_cells(truth, (cells.shape[1], cells.shape[2]), CellsModelRecipe().share)
            clips[name] = Clip(cells, abnormal, truth.labels)
    return clips


def evaluate_fold(
    clips: Mapping[str, Clip], train_clips: Sequence[str], test_clips: Sequence[str], recipe: CellsModelRecipe
) -> dict[str, float]:
    """Return frame AUC, worst-case AUC (one clip's normal frames against all anomalous ones) and cell AP, in %."""
    normal_clips = [] if recipe.by_place else [name for name in clips if name.startswith("Train")]
    inputs, targets = [], []
    for clip in (clips[name] for name in (*train_clips, *normal_clips)):
        for start, active, rows in iter_chunks(clip.cells, recipe.by_place):
            inputs.append(rows)
            targets.append(clip.abnormal[start : start + len(active)][active])
    trees = fit_trees(np.concatenate(inputs), np.concatenate(targets), recipe)
    frames, cells = {}, {}
    for name in test_clips:
        scores = predict_cells(clips[name].cells, *trees, by_place=recipe.by_place)
        top_k_mean = np.sort(scores.reshape(len(scores), -1), axis=1)[:, -TOP_K_CELLS:].mean(axis=1)
        frames[name] = LabelledFrames(clips[name].labels, top_k_mean)
        cells[name] = LabelledFrames(clips[name].abnormal.ravel().astype(np.int8), scores.ravel())
    abnormal = pool_frames({name: with_label(each, 1) for name, each in frames.items()})
    normal_by_clip = [
        normal for each in frames.values() if len((normal := with_label(each, 0)).labels) >= MIN_NORMAL_FRAMES
    ]
    return {
        "auc": 100 * (auc(pool_frames(frames)).value or 0),
        "lowest": 100
        * min(auc(pool_frames({"abnormal": abnormal, "normal": each})).value or 0 for each in normal_by_clip),
        "cell_ap": 100 * (average_precision(pool_frames(cells)).value or 0),
    }


def with_label(frames: LabelledFrames, label: int) -> LabelledFrames:
    """Select the frames with this label."""
    return LabelledFrames(frames.labels[frames.labels == label], frames.scores[frames.labels == label])


if __name__ == "__main__":
    main()
