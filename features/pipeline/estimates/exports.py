"""The time of the exports that other programs train on."""

from collections import defaultdict
from typing import NamedTuple

import numpy as np

from features.pipeline.estimates.forecast import Forecast
from features.pipeline.state.run_model import missing_exports

# Decompressing and writing, and flushing each video's files. Rounded from `bench.trainer_jobs`.
_SECONDS_PER_BYTE = 6e-9
_SECONDS_PER_VIDEO = 0.005


class ExportCost(NamedTuple):
    """What the missing exports of one feature need.

    seconds    float64 (videos,), on one core
    megabytes  int64 (videos,) of memory: a file that mixes all videos may be assembled whole
    """

    seconds: np.ndarray
    megabytes: np.ndarray


def export_costs(forecast: Forecast) -> dict[str, ExportCost]:
    """Return feature -> the cost of the exports that the run's untrained models lack."""
    count = len(forecast.run.videos)
    costs: dict[str, ExportCost] = defaultdict(lambda: ExportCost(np.zeros(count), np.zeros(count, np.int64)))
    for export, rows in missing_exports(forecast.run).items():
        size = export.missing_bytes(forecast.footage.videos, rows)
        frames = forecast.frames("train")[rows] + 1
        cost = costs[export.features[0]]
        cost.seconds[rows] += _SECONDS_PER_VIDEO + _SECONDS_PER_BYTE * size * frames / frames.sum()
        if export.together:
            cost.megabytes[rows] = np.maximum(cost.megabytes[rows], size // 10**6)
    return dict(costs)
