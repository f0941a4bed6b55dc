"""Model weights that a run needs but this machine lacks. Stored artifacts need no weights."""

import json
from collections.abc import Sequence

import numpy as np

from features.config.schema import Config
from features.config.stages import Stages
from features.errors import WeightsUnavailable
from features.extract.pretrained._on_demand import fetch_on_demand, is_fetched_on_demand
from features.extract.pretrained.missing import (
    can_download,
    download_command,
    missing_weights,
    offline_instructions,
    weights_table,
)
from features.pipeline._state.run import Run
from features.recipe import Weights


def required_weights(run: Run, if_unindexed: bool = False) -> list[Weights]:
    """Return the missing weights of everything that the run still has to compute.

    With `if_unindexed`, also include weights that are needed unless unindexed videos turn out to be copies of known
    ones.
    """
    required = missing_weights(run._labeler)
    for name in run.stages.features:
        own = own_missing_weights(run.stages, name)
        missing = run.missing(name)
        if own and missing.any() and (if_unindexed or _must_compute(run, missing, own)):
            required += own
    for stage in run.stages.models:
        own = missing_weights(stage.recipe)
        if own and not (run.videos.known.all() and run.store.has("scores", run.scores_key(stage))):
            required += own
    return required


def own_missing_weights(stages: Stages, name: str) -> list[Weights]:
    """Return the missing weights that one feature loads itself, excluding those of its inputs' nested recipes."""
    upstream = missing_weights([stages.recipes[read] for read in stages.reads(name).values()])
    return [weights for weights in missing_weights(stages.recipes[name]) if weights not in upstream]


def _must_compute(run: Run, missing: np.ndarray, weights: Sequence[Weights]) -> bool:
    """Return whether a feature certainly has to be computed for some of the `missing` videos.

    An unindexed video may be a copy of one whose features are stored. If any project in the stores has used these
    weights, the decision is left to the survey, which runs after indexing and before any network.
    """
    if (missing & run.videos.known).any():
        return True
    used = json.dumps([root.frozen for store in (run.store, *run.store.others) for root in store.roots() if root.named])
    return not all(each.sha256 in used for each in weights)


def describe_missing_weights(missing: Sequence[Weights], config: Config) -> str:
    """Format a table of the missing weight files, with instructions for getting them."""
    lines = ["these weight files are missing:", weights_table(missing)]
    if is_fetched_on_demand(missing):
        lines.append("A run downloads it without asking.")
    elif command := download_command(missing, config.weights):
        lines += ["Download them with:", f"  {command}", "Without network access, it prints which files to put where."]
    if unpublished := [weights for weights in missing if not can_download(weights)]:
        lines.append(offline_instructions(unpublished, config.weights))
    return "\n".join(lines)


def require_weights(run: Run) -> None:
    """Raise WeightsUnavailable if the run needs weight files that are missing and not fetched on demand."""
    if (missing := required_weights(run)) and not fetch_on_demand(missing, run.config.weights):
        raise WeightsUnavailable(describe_missing_weights(missing, run.config), missing[0].name)
