"""Looking up a run's evaluation in the store."""

from features.pipeline.evaluation_key import evaluation_key
from features.pipeline.run import Run


def stored_evaluation(run: Run) -> str:
    """Return the key of the run's evaluation if it is stored, else "". It is known only if all scores are stored."""
    scored = all(run.store.has("scores", run.scores_key(stage)) for stage in run.stages.models)
    key = evaluation_key(run) if scored else ""
    return key if key and run.store.has("evaluation", key) else ""
