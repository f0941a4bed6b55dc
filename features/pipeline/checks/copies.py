"""Identical videos to which a model gives different results, because of their names or folders.

Scores are found by a video's content, so its copies would all show the result of one of them.
"""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from features.config.stages import ModelStage
from features.errors import DatasetError
from features.evaluate.scores import Scores
from features.pipeline.state.run import Run


def require_agreeing_copies(run: Run) -> None:
    """Raise DatasetError if the stored models or scores show that two copies of a video need different results."""
    if not run.videos.known.all():  # the survey repeats the check, once models have keys
        return
    for stage in run.stages.models:
        require_one_start_time(run, stage)
        require_equal_scores(run, stage)


def require_one_start_time(run: Run, stage: ModelStage) -> None:
    """Raise DatasetError if copies differ in their start times, and the trained model uses the time of day."""
    if not stage.recipe.by_hour:
        return
    pair = next(_differing_copies(run, stage, lambda row: run.videos[row].began), None)
    if pair is None or not run.store.has("model", run.model_key(stage)):
        return

    with run.store.open("model", run.model_key(stage)) as model:
        if stage.recipe._uses_time_of_day(model):
            times = " and ".join(run.videos[row].began.replace("T", " ") or "unknown" for row in pair)
            raise _conflict(run, stage, pair, f"start times ({times})")


def require_equal_scores(run: Run, stage: ModelStage) -> None:
    """Raise DatasetError if copies differ in a camera or name that the model gets, and in their stored scores."""
    if stage.recipe.by_camera:
        _compare_scores(run, stage, "cameras", lambda row: run.videos[row].camera)
    # A benchmark's list has copies, and must run as it is.
    if run.dataset.own and "scores" in stage.recipe._unwrapped._named_results:
        _compare_scores(run, stage, "names", lambda row: run.videos[row].id)


def _compare_scores(run: Run, stage: ModelStage, facts: str, fact_of: Callable[[int], str]) -> None:
    pairs = list(_differing_copies(run, stage, fact_of))
    if not pairs or not run.store.has("scores", run.scores_key(stage)):
        return

    with run.store.open("scores", run.scores_key(stage)) as artifact:
        scores = Scores(artifact)
        for pair in pairs:
            first, *others = scores._frames_of_copies(run.videos.digests[pair[0]])
            if not all(np.allclose(first, other) for other in others):
                raise _conflict(run, stage, pair, facts)


def _differing_copies(run: Run, stage: ModelStage, fact_of: Callable[[int], str]) -> Iterator[tuple[int, int]]:
    """Yield the rows of a scored video and of a later copy for which `fact_of` gives something else."""
    first: dict[str, int] = {}
    for row in run.scored(stage).used:
        original = first.setdefault(run.videos.digests[row], row)
        if original != row and fact_of(original) != fact_of(row):
            yield original, row


def _conflict(run: Run, stage: ModelStage, pair: Sequence[int], facts: str) -> DatasetError:
    one, other = (run.videos[row].id for row in pair)
    return DatasetError(
        f"{one} and {other} are identical files and so share their scores, but {stage.label} uses their different "
        f"{facts}; move one out of the dataset, with its labels"
    )
