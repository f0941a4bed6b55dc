"""Released functions of the planner."""

from collections.abc import Mapping, Sequence

import numpy as np

from features.config.stages import Stages
from features.pipeline._planning.planner import SAME_DEVICE, Devices, Members, ResourcesOf, _batches_of
from features.pipeline._planning.run_loader import _failures_in
from features.pipeline._state.plan import Batch, Plan
from features.pipeline._state.run import Run
from features.pipeline._state.videos import RunVideos
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.measurements import MeasuredRates
from features.pipeline.estimates.sizes import expected_frames


def work_seconds(
    stages: Stages, videos: RunVideos, missing: Mapping[str, np.ndarray], rates: MeasuredRates
) -> np.ndarray:
    """Estimate float64 (videos,) seconds for all the work that each video still needs."""
    frames = expected_frames(videos, stages.sampling)
    seconds = np.zeros(len(frames))
    for name, recipe in stages.features.items():
        seconds += np.where(missing[name], frames / rates.of_feature(recipe), 0.0)
    return seconds


def feature_batches(
    run: Run, rates: MeasuredRates, cores: int, devices: Devices = SAME_DEVICE, resources: ResourcesOf | None = None
) -> tuple[dict[str, list[Batch]], Members]:
    """Return the batches of the index and of every feature, and the dataset rows of each batch."""
    return _batches_of(Forecast(run, rates, devices), cores, resources)


def transient_failures(plan: Plan, features: Sequence[str], group: int | None = None) -> dict[str, Mapping[str, str]]:
    """Read this run's failures from the receipts of one group or all, as feature -> video ID -> reason."""
    return _failures_in(plan, features, None if group is None else {group})
