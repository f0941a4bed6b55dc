"""The model `cells` on UCSD Ped1's published blocks, one clip left out at a time.

    python -m bench.ped1_cells

The blocks are those of sudhir5595/Anomaly_Detection: 10 x 10 pixels with foreground, of 10 test clips. Its own model, a
decision tree of depth 5 that sees a block alone, is measured in the same run. Writes bench/results/ped1_cells.json.
Needs the test data folder (`FEATURES_SHARED`).
"""

from collections.abc import Mapping

import numpy as np
from sklearn.tree import DecisionTreeClassifier

from bench.machine import save, shared
from features.evaluate.metrics import LabelledFrames, auc, average_precision, best_f1, cross_validated_f1, pool_frames
from features.models.cells import CellsModelRecipe, cell_features, fit_trees, predict_cells

PIXELS, SIDE = 100, 10
GRID = 16, 24


def clips() -> dict[str, tuple[np.ndarray, tuple[np.ndarray, ...], np.ndarray]]:
    """Clip -> its array of the feature `cells`, the places (frame, row, column) of its blocks, and their labels."""
    found = {}
    with np.load(shared() / "data" / "ped1_gt" / "block_features_10clips.npz") as file:
        for clip in sorted({name.partition("_")[0] for name in file.files}):
            numbers, speed, labels = (file[f"{clip}_{part}"] for part in ("int", "magnitude", "label"))
            rows, columns = numbers[:, 11] // SIDE, numbers[:, 13] // SIDE
            # The file does not say which frame a block is of, but each frame lists its blocks from the top left.
            frames = np.append(0, np.cumsum(np.diff(rows.astype(int) * GRID[1] + columns) <= 0))
            cells = np.zeros((frames[-1] + 1, *GRID, 11), np.float32)
            cells[frames, rows, columns] = np.column_stack([numbers[:, :9] / PIXELS, numbers[:, 10] / PIXELS, speed])
            found[clip] = cells, (frames, rows, columns), labels.astype(bool)
    return found


def measured(scored: Mapping[str, LabelledFrames]) -> dict[str, float | None]:
    """The figures of all blocks together."""
    whole = pool_frames(scored)
    figures = {
        "f1_elsewhere": cross_validated_f1(scored),
        "f1_best": best_f1(whole),
        "ap": average_precision(whole),
        "auc": auc(whole),
    }
    return {name: figure.value for name, figure in figures.items()}


def boosted_trees() -> dict[str, float | None]:
    """The model as it is by default."""
    known, recipe = clips(), CellsModelRecipe()
    seen = {clip: cell_features(cells)[places] for clip, (cells, places, _) in known.items()}
    scored = {}
    for clip, (cells, places, labels) in known.items():
        others = [other for other in known if other != clip]
        trees = fit_trees(
            np.concatenate([seen[other] for other in others]),
            np.concatenate([known[other][2] for other in others]),
            recipe,
        )
        scored[clip] = LabelledFrames(labels.astype(np.int8), predict_cells(cells, *trees)[places])
    return measured(scored)


def published_tree() -> dict[str, float]:
    """F1 of the published model: a block is abnormal if the tree says so."""
    known = clips()
    seen = {clip: np.column_stack([cells[places], *places[1:]]) for clip, (cells, places, _) in known.items()}
    hits = alarms = truth = 0
    for clip, (_, _, labels) in known.items():
        others = [other for other in known if other != clip]
        tree = DecisionTreeClassifier(max_depth=5, random_state=0)
        tree.fit(
            np.concatenate([seen[other] for other in others]), np.concatenate([known[other][2] for other in others])
        )
        said = tree.predict(seen[clip])
        hits, alarms, truth = hits + int((said & labels).sum()), alarms + int(said.sum()), truth + int(labels.sum())
    return {"f1": 2 * hits / (alarms + truth)}


def main() -> None:
    """Measure, print and save."""
    results = {"decision tree of depth 5": published_tree(), "cells": boosted_trees()}
    for name, figures in results.items():
        print(name, ", ".join(f"{figure} {value:.3f}" for figure, value in figures.items() if value is not None))
    save("ped1_cells", results)


if __name__ == "__main__":
    main()
