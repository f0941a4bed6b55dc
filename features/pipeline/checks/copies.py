"""Identical videos to which a model gives different results, because of their names or folders.

Scores are found by a video's content, so its copies would all show the result of one of them.
"""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from features.errors import DatasetError
from features.evaluate.scores import Scores
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData


def require_agreeing_copies(run: Run) -> None:
    """Raise DatasetError if the stored models or scores show that two copies of a video need different results."""
    if not run.videos.known.all():  # the survey repeats the check, once models have keys
        return
    for stage in run.stages.models:
        require_one_start_time(ModelData(run, stage))
        require_equal_scores(ModelData(run, stage))


def require_one_start_time(data: ModelData) -> None:
    """Raise DatasetError if copies differ in their start times, and the trained model uses the time of day."""
    run = data.run
    if not data.recipe.by_hour:
        return
    pair = next(_differing_copies(data, lambda row: run.videos[row].began), None)
    if pair is None or not run.store.has("model", data.model_key):
        return

    with run.store.open("model", data.model_key) as model:
        if data.recipe._uses_time_of_day(model):
            times = " and ".join(run.videos[row].began.replace("T", " ") or "unknown" for row in pair)
            raise _conflict(data, pair, f"start times ({times})")


def require_equal_scores(data: ModelData) -> None:
    """Raise DatasetError if copies differ in a camera or name that the model gets, and in their stored scores."""
    run = data.run
    if data.recipe.by_camera:
        _compare_scores(data, "cameras", lambda row: run.videos[row].camera)
    # A benchmark's list has copies, and must run as it is.
    if run.dataset.own and "scores" in data.recipe._unwrapped._named_results:
        _compare_scores(data, "names", lambda row: run.videos[row].id)


def _compare_scores(data: ModelData, facts: str, fact_of: Callable[[int], str]) -> None:
    run = data.run
    pairs = list(_differing_copies(data, fact_of))
    if not pairs or not run.store.has("scores", data.scores_key):
        return

    with run.store.open("scores", data.scores_key) as artifact:
        scores = Scores(artifact)
        for pair in pairs:
            first, *others = scores._frames_of_copies(run.videos.digests[pair[0]])
            if not all(np.allclose(first, other) for other in others):
                raise _conflict(data, pair, facts)


def _differing_copies(data: ModelData, fact_of: Callable[[int], str]) -> Iterator[tuple[int, int]]:
    """Yield the rows of a scored video and of a later copy for which `fact_of` gives something else."""
    first: dict[str, int] = {}
    for row in data.scored.used:
        original = first.setdefault(data.run.videos.digests[row], row)
        if original != row and fact_of(original) != fact_of(row):
            yield original, row


def _conflict(data: ModelData, pair: Sequence[int], facts: str) -> DatasetError:
    one, other = (data.run.videos[row].id for row in pair)
    return DatasetError(
        f"{one} and {other} are identical files and so share their scores, but {data.stage.label} uses their different "
        f"{facts}; move one out of the dataset, with its labels"
    )
