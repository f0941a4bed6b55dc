"""How well `cells` judges clips that it has not seen, with and without the place of a cell.

    python -m bench.cells_clips

UCSD Ped2, test clips 1 to 8. Six clips teach and two are judged, or two teach and six are judged; each clip teaches as
often as any other. Normal training clips teach, too, unless the model is `by_place`. Needs the folder of the test data.
Writes bench/results/cells_clips.json.
"""

import argparse
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import numpy as np

from bench.machine import save, shared
from bench.unusual import run
from features.config.writer import write_config
from features.evaluate.metrics import LabelledFrames, auc, average_precision, pool_frames
from features.models.base import FrameTruth
from features.models.cell_regions import label_cells
from features.models.cells import TOP_K_CELLS, CellsModelRecipe, fit_trees, iter_chunks, predict_cells
from features.store.library import Library

FOLDS = 4
WIDTH = 360  # pixels of a mask
STRETCH = 20  # normal frames that a clip must have to be judged against all abnormal ones
RECIPES = {"by place": CellsModelRecipe(), "not by place": CellsModelRecipe(by_place=False)}


@dataclass(frozen=True)
class Clip:
    """The feature `cells` of a clip, which of its cells are abnormal, and which frames, int8."""

    cells: np.ndarray
    abnormal: np.ndarray
    labels: np.ndarray


def main() -> None:
    """Measure, print and save."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cores", type=int, default=2)
    parser.add_argument("--folder", type=Path, help="keep the features here")
    args = parser.parse_args()
    with ExitStack() as stack:
        folder = args.folder or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        clips = read(folder.absolute(), args.cores)
    tests = sorted(name for name in clips if name.startswith("Test"))
    parts = [tests[number::FOLDS] for number in range(FOLDS)]
    splits = {
        "six teach": [([name for name in tests if name not in part], part) for part in parts],
        "two teach": [(part, [name for name in tests if name not in part]) for part in parts],
    }
    rows = []
    for split, pairs in splits.items():
        for name, recipe in RECIPES.items():
            found = [figures(clips, teachers, judged, recipe) for teachers, judged in pairs]
            row = {key: round(float(np.mean([each[key] for each in found])), 1) for key in found[0]}
            row["lowest"] = round(min(each["lowest"] for each in found), 1)
            rows.append({"split": split, "model": name, **row})
            print(rows[-1], flush=True)
    save("cells_clips", {"rows": rows})


def read(folder: Path, cores: int) -> dict[str, Clip]:
    """The clips, after their features are computed."""
    root, config = shared("data", "ucsdped2"), folder / "cells" / "config.yaml"
    keys = {
        "dataset": {"name": "ucsd", "part": "ped2"},
        "root": str(root),
        "features": {"flow": "dis", "cells": "grid"},
    }
    write_config(config, {**keys, "store": str(folder / "store"), "work": str(config.parent)})
    run(config, cores, "cells")
    library = Library(folder / "store", project=config.parent)
    (dataset,) = library.datasets()
    found = {}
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
            found[name] = Clip(cells, abnormal, truth.labels)
    return found


def figures(
    clips: Mapping[str, Clip], teachers: Sequence[str], judged: Sequence[str], recipe: CellsModelRecipe
) -> dict[str, float]:
    """In per cent: AUC of frames, the lowest AUC if the normal frames are those of one clip, and AP of cells."""
    calm = [] if recipe.by_place else [name for name in clips if name.startswith("Train")]
    seen, known = [], []
    for clip in (clips[name] for name in (*teachers, *calm)):
        for start, there, rows in iter_chunks(clip.cells, recipe.by_place):
            seen.append(rows)
            known.append(clip.abnormal[start : start + len(there)][there])
    trees = fit_trees(np.concatenate(seen), np.concatenate(known), recipe)
    frames, cells = {}, {}
    for name in judged:
        scores = predict_cells(clips[name].cells, *trees, by_place=recipe.by_place)
        highest = np.sort(scores.reshape(len(scores), -1), axis=1)[:, -TOP_K_CELLS:].mean(axis=1)
        frames[name] = LabelledFrames(clips[name].labels, highest)
        cells[name] = LabelledFrames(clips[name].abnormal.ravel().astype(np.int8), scores.ravel())
    abnormal = pool_frames({name: only(each, 1) for name, each in frames.items()})
    alone = [normal for each in frames.values() if len((normal := only(each, 0)).labels) >= STRETCH]
    return {
        "auc": 100 * (auc(pool_frames(frames)).value or 0),
        "lowest": 100 * min(auc(pool_frames({"abnormal": abnormal, "normal": each})).value or 0 for each in alone),
        "cell_ap": 100 * (average_precision(pool_frames(cells)).value or 0),
    }


def only(frames: LabelledFrames, label: int) -> LabelledFrames:
    """The frames with this label."""
    return LabelledFrames(frames.labels[frames.labels == label], frames.scores[frames.labels == label])


if __name__ == "__main__":
    main()
