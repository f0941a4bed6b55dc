"""The time of the baselines on `flow`, which is most of a first evaluation's."""

from collections.abc import Sequence
from itertools import compress

from features.errors import DatasetError
from features.evaluate.baselines.catalogue import BASELINES, Baseline
from features.evaluate.recipe import BaselineRecipe
from features.pipeline.estimates.forecast import Forecast
from features.pipeline.state.evaluation.key import has_labels, stored_evaluation
from features.pipeline.state.evaluation.scope import (
    EVALUATED_SPLITS,
    merged_stages,
    resolve_evaluation,
    select_baselines,
)
from features.pipeline.state.run import Run
from features.store.digest import artifact_key
from features.store.parts import PART_KIND

SECONDS_PER_FLOW_MEGAPIXEL = 0.03  # to decode and average it on one core


def evaluation_seconds(forecast: Forecast) -> float:
    """Estimate the evaluation's pass over the flow of the videos whose baselines are not stored."""
    run = forecast.run
    rows = _rows_to_read(run) if "flow" in run.keys else []
    if not rows or (run.videos.known.all() and stored_evaluation(run)):  # a pulled evaluation has no parts
        return 0.0

    sizes, size_index = forecast.sampled_frame_sizes
    pixels = forecast.frames("flow") * sizes.prod(axis=1)[size_index]
    return float(SECONDS_PER_FLOW_MEGAPIXEL * pixels[rows].sum() / 1e6)


def _rows_to_read(run: Run) -> list[int]:
    """Return those videos. One without stored flow counts in any case, since the survey has yet to check its labels."""
    test = run.rows_in_splits(EVALUATED_SPLITS, None)
    merged = run.rows_in_splits(("train",), "") if merged_stages(run.config, run.stages) else []
    missing = run.missing("flow")
    to_read = {row for row in test + merged if missing[row]}

    recipe = resolve_evaluation(run.config, run.stages, run.videos.listed)
    try:
        labelled = [row for row in test if run.present["flow"][row] and has_labels(run, run.videos[row])]
    except DatasetError:  # the survey reports it
        labelled = test
    names, scored = select_baselines(recipe, run.stages, test, labelled)
    if merged:  # their flow may be stored before any test video's
        names = list(recipe.baselines)
    usable = run.select_usable_videos(recipe.reads, [*scored, *merged]).used
    for name in names:
        if "flow" in BASELINES[name].reads:
            to_read |= _without_scores(run, BASELINES[name], usable)
    return sorted(to_read)


def _without_scores(run: Run, baseline: Baseline, rows: Sequence[int]) -> set[int]:
    recipe = BaselineRecipe(name=baseline.name, revision=baseline.version).digest
    keys = [artifact_key(recipe, [run.keys[kind][row] for kind in baseline.reads]) for row in rows]
    return set(compress(rows, ~run.store.present(PART_KIND, keys)))
