"""Leave-one-clip-out accuracy of the `cells` model on precomputed block features of UCSD Ped1.

    python -m bench.ped1_cells

The features come from sudhir5595/Anomaly_Detection: the 10 x 10 pixel foreground blocks of 10 test clips. The baseline
is that repository's model, a decision tree of depth 5 that sees one block at a time. Both get the same metrics, with
thresholds chosen in the same way; `f1` is that of the tree's own decisions, as the repository reports it. Needs
external data (docs/development/testing.md). Writes bench/results/ped1_cells.json.
"""

from collections.abc import Mapping

import numpy as np
from sklearn.tree import DecisionTreeClassifier

from bench.support.machine import save, shared
from features.evaluate.metrics.frame_level import (
    LabelledFrames,
    auc,
    average_precision,
    best_f1,
    cross_validated_f1,
    pool_frames,
)
from features.models.cells import CellsModelRecipe, cell_features, fit_trees, predict_cells

PIXELS, SIDE = 100, 10
GRID = 16, 24


def load_clips() -> dict[str, tuple[np.ndarray, tuple[np.ndarray, ...], np.ndarray]]:
    """Return, per clip, its `cells` array, the (frame, row, column) indices of its blocks, and their labels."""
    loaded = {}
    with np.load(shared("data", "ped1_gt", "block_features_10clips.npz")) as file:
        for clip in sorted({name.partition("_")[0] for name in file.files}):
            values, speed, labels = (file[f"{clip}_{part}"] for part in ("int", "magnitude", "label"))
            rows, columns = values[:, 11] // SIDE, values[:, 13] // SIDE
            # The file has no frame numbers, but each frame lists its blocks in row-major order.
            frames = np.append(0, np.cumsum(np.diff(rows.astype(int) * GRID[1] + columns) <= 0))
            cells = np.zeros((frames[-1] + 1, *GRID, 11), np.float32)
            cells[frames, rows, columns] = np.column_stack([values[:, :9] / PIXELS, values[:, 10] / PIXELS, speed])
            loaded[clip] = cells, (frames, rows, columns), labels.astype(bool)
    return loaded


def compute_metrics(scored: Mapping[str, LabelledFrames]) -> dict[str, float | None]:
    """Compute the metrics over all blocks."""
    pooled = pool_frames(scored)
    metrics = {
        "f1_elsewhere": cross_validated_f1(scored),
        "f1_best": best_f1(pooled),
        "ap": average_precision(pooled),
        "auc": auc(pooled),
    }
    return {name: metric.value for name, metric in metrics.items()}


def boosted_trees() -> dict[str, float | None]:
    """Evaluate the `cells` model with its default options."""
    data, recipe = load_clips(), CellsModelRecipe()
    inputs = {clip: cell_features(cells)[indices] for clip, (cells, indices, _) in data.items()}
    scored = {}
    for clip, (cells, indices, labels) in data.items():
        others = [other for other in data if other != clip]
        trees = fit_trees(
            np.concatenate([inputs[other] for other in others]),
            np.concatenate([data[other][2] for other in others]),
            recipe,
        )
        scored[clip] = LabelledFrames(labels.astype(np.int8), predict_cells(cells, *trees)[indices])
    return compute_metrics(scored)


def reference_tree() -> dict[str, float | None]:
    """Evaluate the reference decision tree."""
    data = load_clips()
    inputs = {clip: np.column_stack([cells[indices], *indices[1:]]) for clip, (cells, indices, _) in data.items()}
    hits = alarms = truth = 0
    scored = {}
    for clip, (_, _, labels) in data.items():
        others = [other for other in data if other != clip]
        tree = DecisionTreeClassifier(max_depth=5, random_state=0)
        tree.fit(
            np.concatenate([inputs[other] for other in others]), np.concatenate([data[other][2] for other in others])
        )
        scored[clip] = LabelledFrames(labels.astype(np.int8), tree.predict_proba(inputs[clip])[:, 1])
        predicted = tree.predict(inputs[clip])
        hits, alarms, truth = (
            hits + int((predicted & labels).sum()),
            alarms + int(predicted.sum()),
            truth + int(labels.sum()),
        )
    return {"f1": 2 * hits / (alarms + truth), **compute_metrics(scored)}


def main() -> None:
    """Run the benchmark, then print and save the results."""
    results = {"decision tree of depth 5": reference_tree(), "cells": boosted_trees()}
    for name, figures in results.items():
        print(name, ", ".join(f"{figure} {value:.3f}" for figure, value in figures.items() if value is not None))
    save("ped1_cells", results)


if __name__ == "__main__":
    main()
