"""Advice below a plan: work that nothing reads, settings that lose information, and cheaper choices."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple, get_args

import numpy as np

from features.extract.feature import FeatureRecipe
from features.extract.runtime.gpus import resolves_to_gpu
from features.extract.runtime.precision import cpu_has_bfloat16, precision_on
from features.models.arnet.recipe import ArNetRecipe
from features.pipeline.estimates.cheaper_features import cheaper_setting, faster_variant, flow_alternatives
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.estimates.sizes import run_feature_bytes, sampled_sizes
from features.pipeline.estimates.steps import StepsEstimate
from features.pipeline.state.run import Run
from features.pipeline.state.training.checkpoints import resumed_checkpoints
from features.pipeline.state.training.model_data import ModelData
from features.recipe import Recipe
from features.utils.text.formatting import format_rough_duration, format_size

LONG_RUN_SECONDS = 3 * 3600.0
# A shortened training schedule aims at this time. Quicker steps are named only if they are the slowest.
TRIAL_SECONDS = 3600.0
MIN_SAVED_SECONDS = 60.0


def feature_notes(forecast: Forecast) -> Iterator[str]:
    """Yield the notes of the features that will be computed, for the most common frame size that has any."""
    videos, stages = forecast.footage.videos, forecast.run.stages
    for name, recipe in stages.features.items():
        if (wanted := forecast.wanted[name] & videos.usable).any():
            sizes, size_index = sampled_sizes(videos.heights[wanted], videos.widths[wanted], stages.sampling)
            by_count = sizes[np.argsort(-np.bincount(size_index.ravel()), kind="stable")].tolist()
            notes = next(filter(None, (recipe.plan_notes(height, width) for height, width in by_count)), ())
            yield from (f"{name}: {note}" for note in notes)
            yield from faster_variant(forecast.run, name)


def is_long_run(forecast: Forecast, steps: StepsEstimate) -> bool:
    """Return whether the run takes many hours."""
    return sum(_feature_seconds(forecast).values()) + steps.seconds >= LONG_RUN_SECONDS


def unread_work(forecast: Forecast) -> Iterator[str]:
    """Yield the `on_demand` that skips the videos whose features nothing reads, if that saves much.

    A feature that nothing reads at all was requested for its own sake, so it stays. Without models, all were.
    """
    run, wanted = forecast.run, forecast.wanted
    if not run.stages.models:
        return
    read = [name for name, rows in _needed_with(run, list(run.stages.features)).items() if rows.any()]
    needed = _needed_with(run, [*run.config.on_demand, *read])
    unread = {name: rows for name in read if (rows := wanted[name] & ~needed[name]).any()}
    seconds = sum(float(forecast.seconds(name)[rows].sum()) for name, rows in unread.items())
    if seconds < MIN_SAVED_SECONDS:
        return
    size = sum(run_feature_bytes(run, name, forecast.footage.videos, rows) for name, rows in unread.items())
    # A feature that is stored for all videos, or not at all, may still be what makes another one needed.
    listed = dict.fromkeys([*run.config.on_demand, *(name for name in read if not needed[name].all())])
    yield (
        f"{', '.join(unread)}: computed for videos that no model reads; unless you export them, to save about "
        f"{format_rough_duration(seconds)} and {format_size(size)} with the same results, set "
        f"on_demand: [{', '.join(listed)}]"
    )


def _needed_with(run: Run, on_demand: list[str]) -> dict[str, np.ndarray]:
    return replace(run, config=run.config.model_copy(update={"on_demand": tuple(on_demand)})).needed


def cheaper_choices(forecast: Forecast, steps: StepsEstimate) -> Iterator[str]:
    """If the run takes many hours, yield cheaper choices for its slowest features and models.

    Those that change only the rounding come before those that change the method.
    """
    if not is_long_run(forecast, steps) or forecast.run.config.learned:  # its recipes are those of the training run
        return
    parts = sorted(_parts(forecast, steps), reverse=True)
    slowest = [part for rank, part in enumerate(parts) if part.seconds > TRIAL_SECONDS * (2 if rank else 0.25)]
    for part in slowest:
        if part.rounding:
            yield f"{part.name}: for a run that may be quicker and differs only in rounding, set {part.rounding}"
    for part in slowest:
        if part.method:
            duration = format_rough_duration(part.seconds)
            yield f"{part.name} takes about {duration}; for a quicker, less accurate run, set {part.method}"
        yield from flow_alternatives(forecast.run, part.name)


class _Part(NamedTuple):
    """A feature or a training, with the settings that make it cheaper; "" where there is none."""

    seconds: float
    name: str
    rounding: str
    method: str


def _parts(forecast: Forecast, steps: StepsEstimate) -> Iterator[_Part]:
    stages = forecast.run.stages
    for name, seconds in _feature_seconds(forecast).items():
        feature = stages.feature(name)
        method = cheaper_setting(forecast.run, name)
        yield _Part(seconds, name, " and ".join(_rounding(feature, forecast.on_gpu(name))), method)
    for label, seconds in steps.training.items():
        if resumed_checkpoints(ModelData(forecast.run, stages.model(label))):  # another setting would start anew
            continue
        model = stages.model(label).recipe
        fraction = min(0.5, TRIAL_SECONDS / max(seconds, 1.0))
        settings = _rounding(model._unwrapped, resolves_to_gpu(forecast.run.config.device))
        yield _Part(seconds, f"training {label}", " and ".join(settings), model.shorter_schedule(fraction))


def _rounding(recipe: Recipe, on_gpu: bool) -> Iterator[str]:
    """Yield the unused settings of a recipe, or of the network in it, that trade exact rounding for speed."""
    if isinstance(recipe, ArNetRecipe) and recipe.network == "single" and not recipe.skip_padding:
        yield "skip_padding: true"
    for network in (recipe, *(recipe.backends if isinstance(recipe, FeatureRecipe) else ())):
        if faster := _faster_precision(network, on_gpu):
            yield f"precision: {faster}"


def _faster_precision(network: Recipe, on_gpu: bool) -> str:
    """Return a precision that is faster than the float32 in which a network would compute, or ""."""
    if precision_on("cuda" if on_gpu else "cpu", network) != "float32":
        return ""
    if on_gpu:
        default = network.model_copy(update={"precision": "auto"})
        return "tf32" if precision_on("cuda", default) == "float32" else "auto"
    choices = get_args(type(network).model_fields["precision"].annotation)
    return "bfloat16" if "bfloat16" in choices and cpu_has_bfloat16() else ""


def _feature_seconds(forecast: Forecast) -> dict[str, float]:
    return {name: float(forecast.seconds(name)[forecast.wanted[name]].sum()) for name in forecast.run.stages.features}
