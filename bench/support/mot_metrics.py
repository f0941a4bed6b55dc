"""TrackEval's metrics under MOTChallenge's rules, for `bench.mot17` and `bench.tracked_people`."""

import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

QUIET = {"PRINT_CONFIG": False}
Metrics = dict[str, Any]  # by TrackEval's names, such as `HOTA` and `CLR_Re`


class Truth(NamedTuple):
    """A sequence's length, and the annotations of its evaluated frames in the format of MOT16 and MOT17."""

    frames: int
    rows: np.ndarray


def evaluate_tracks(tracks: Path, truths: Mapping[str, Truth]) -> tuple[Metrics, dict[str, Metrics]]:
    """Evaluate a folder of `<sequence>.txt`. Return the pooled metrics, and those of each sequence."""
    from trackeval.metrics import CLEAR, HOTA, Identity

    sequences = read_sequences(tracks, truths)
    pooled: Metrics = {}
    by_sequence: dict[str, Metrics] = {name: {} for name in sequences}
    for metric in (HOTA(), CLEAR(dict(QUIET)), Identity(dict(QUIET))):
        results = {name: metric.eval_sequence(data) for name, data in sequences.items()}
        pooled |= metric.combine_sequences(results)
        for name, result in results.items():
            by_sequence[name] |= result
    return pooled, by_sequence


def read_sequences(tracks: Path, truths: Mapping[str, Truth]) -> dict[str, dict[str, Any]]:
    """Return each sequence's pedestrians and tracked boxes, without the boxes that match a distractor."""
    from trackeval.datasets import MotChallenge2DBox

    with tempfile.TemporaryDirectory() as folder:
        for name, truth in truths.items():
            np.savetxt(Path(folder, f"{name}.txt"), truth.rows, "%g", ",")
        layout = {
            "GT_FOLDER": folder,
            "GT_LOC_FORMAT": "{gt_folder}/{seq}.txt",
            "TRACKERS_FOLDER": str(tracks.parent),
            "TRACKERS_TO_EVAL": [tracks.name],
            "TRACKER_SUB_FOLDER": "",
            "SKIP_SPLIT_FOL": True,
            "SEQ_INFO": {name: truth.frames for name, truth in truths.items()},
        }
        dataset = MotChallenge2DBox(layout | QUIET)
        raw = {name: dataset.get_raw_seq_data(tracks.name, name) for name in truths}
    return {name: dataset.get_preprocessed_seq_data(data, "pedestrian") for name, data in raw.items()}


def percent(fraction: float | np.ndarray) -> float:
    """Convert a metric to a rounded percentage. HOTA has one value per IoU threshold, and is their mean."""
    return round(100 * float(np.mean(fraction)), 1)
