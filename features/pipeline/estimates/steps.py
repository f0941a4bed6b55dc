"""The time that a run spends besides its features: on models, the report and starting its jobs."""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache

import numpy as np

from features.config.stages import ModelStage
from features.errors import StoreError
from features.extract.runtime.gpus import resolves_to_gpu
from features.models.folds import FoldsRecipe
from features.pipeline._state.manifest import stored_manifest
from features.pipeline._state.run import Run
from features.pipeline.estimates._models import declared_seconds
from features.pipeline.estimates.forecast import Forecast
from features.store.manifest import Manifest
from features.store.parts import PARTS
from features.video.rate import DEFAULT_FPS

# CPU seconds on one server core, rounded from `bench.commands` and `bench.incremental`.
JOB_START_SECONDS = 1.0
FIXED_JOBS = 6  # the command, Snakemake, the index, the survey, the evaluation and the report
SECONDS_PER_LISTED_VIDEO = 0.01  # assembling the scores and the page, even if nothing about the video is new
PREVIEW_SECONDS_PER_FRAME = 0.002  # drawing and encoding
MAX_PREVIEW_SECONDS = 2 * 3600.0  # as in `steps.previews`, which is too slow to import for a plan
# Frames per second of the built-in models without a network, until a run has measured it. They say nothing about a
# user's model, which may be a thousand times as fast or as slow.
DEFAULT_RATES = {"train": 300.0, "score": 1000.0}
_MODELS_WITH_DEFAULT_RATES = ("unusual", "attributes", "cells")


@dataclass(frozen=True)
class StepsEstimate:
    """The estimated time of the steps.

    untimed   labels of the models that are left out, because they declare no cost and were never timed
    training  label -> the part of `seconds` that trains this model
    """

    seconds: float = 0.0
    untimed: tuple[str, ...] = ()
    training: Mapping[str, float] = field(default_factory=dict, hash=False)


def estimate_steps(forecast: Forecast) -> StepsEstimate:
    """Estimate the time of everything except the features. It is 0 if the store has all features and scores."""
    run = forecast.run
    last_run = cache(lambda: stored_manifest(run))
    steps = [
        (rule, stage, rows)
        for stage in run.stages.models
        for rule, rows in _pending_steps(run, stage, last_run).items()
    ]
    features = sum(bool(forecast.wanted[name].any()) for name in run.stages.features)
    if not steps and not features:
        return StepsEstimate()
    timed = [(rule, stage.label, _step_seconds(forecast, rule, stage, rows)) for rule, stage, rows in steps]
    seconds = sum(each or 0.0 for *_, each in timed)
    scored = [(stage, row) for rule, stage, rows in steps if rule == "score" for row in rows]
    # Without frames, a model that reads only clips has nothing to show.
    previewed = sorted({row for stage, row in scored if not run.videos[row].recording or set(stage.reads) != {"clips"}})
    seconds += _preview_seconds(forecast, previewed) if run.config.report == "page" else 0.0
    seconds += SECONDS_PER_LISTED_VIDEO * len(run.videos)
    seconds += JOB_START_SECONDS * (FIXED_JOBS + features + len(steps))
    untimed = tuple(dict.fromkeys(label for _, label, each in timed if each is None))
    training = {label: each for rule, label, each in timed if rule == "train" and each}
    return StepsEstimate(float(seconds), untimed, training)


def _pending_steps(run: Run, stage: ModelStage, last_run: Callable[[], Manifest | None]) -> dict[str, list[int]]:
    """Return `train` and `score`, if they have to run, with the rows of the videos that they process."""
    known = run.videos.known
    training = run.training_rows(stage)
    scored = [row for row, video in enumerate(run.videos) if video.split in stage.recipe.scores_on]
    if not stage.learned and not (
        known[run._rows_in_key(stage)].all() and run.store.has("model", run.model_key(stage))
    ):
        return {"train": training, "score": scored}
    if known[scored].all() and run.store.has("scores", run.scores_key(stage)):
        return {}
    stored = _sources_with_stored_scores(run, stage, last_run())
    return {"score": [row for row in scored if run.videos.digests[row] not in stored]}


def _sources_with_stored_scores(run: Run, stage: ModelStage, last_run: Manifest | None) -> set[str]:
    """Return the videos whose scores the config's last run stored one by one, if it had the same model."""
    name = f"{run.called}/{stage.label}"
    named = last_run.named if last_run else {}
    if named.get("model", {}).get(name) == run.model_key(stage) and name in named.get("scores", {}):
        # The scores of an interrupted run are missing.
        with suppress(StoreError), run.store.open("scores", named["scores"][name]) as scores:
            statistics = scores.meta["statistics"]
            return set(statistics["sources"]) if PARTS in statistics else set()
    return set()


def _step_seconds(forecast: Forecast, rule: str, stage: ModelStage, rows: list[int]) -> float | None:
    """Estimate the training or scoring of these videos; None for a model without a declared or measured cost."""
    recipe = stage.recipe if rule == "train" else stage.scores
    network = stage.recipe.uses_gpu
    device = "cuda" if network and resolves_to_gpu(forecast.run.config.device) else "cpu"
    frames = forecast.frames("score")[rows]
    declared = declared_seconds(forecast.run, stage, rule, rows, frames, device == "cuda")
    if declared is not None:
        return float(forecast.rates.corrected(recipe.digest, device, frames.sum(), np.asarray(declared)))
    model = stage.recipe.model if isinstance(stage.recipe, FoldsRecipe) else stage.recipe
    guess = DEFAULT_RATES[rule] if model.backend in _MODELS_WITH_DEFAULT_RATES else 0.0
    rate = forecast.rates.of(rule, recipe.digest, guess, device)
    return float(frames.sum() / rate) if rate else None


def _preview_seconds(forecast: Forecast, rows: list[int]) -> float:
    """Estimate the time of these videos' previews. The report shows a limited duration, whatever the dataset's."""
    videos = forecast.footage.videos
    duration = float((videos.frames[rows] / np.where(videos.rates[rows] > 0, videos.rates[rows], DEFAULT_FPS)).sum())
    seconds = forecast.modelled("index")[rows].sum() + PREVIEW_SECONDS_PER_FRAME * forecast.frames("score")[rows].sum()
    return float(seconds * min(1.0, MAX_PREVIEW_SECONDS / max(duration, 1.0)))
