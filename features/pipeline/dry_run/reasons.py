"""Why each feature and model has work to do, and why the scores are evaluated again."""

from collections.abc import Iterator

from features.pipeline.dry_run.comparison import (
    Comparison,
    Reason,
)
from features.pipeline.dry_run.of_evaluation import EVALUATION, evaluation_causes
from features.pipeline.dry_run.of_features import feature_reason
from features.pipeline.dry_run.of_models import model_reason
from features.pipeline.estimates.models import has_model
from features.pipeline.state.evaluation.key import stored_evaluation
from features.pipeline.state.run import Run
from features.utils.startup import gc_disabled


@gc_disabled()
def find_reasons(run: Run) -> list[Reason]:
    """Return the reasons for a run's work, in computation order. There are none where nothing comparable is stored."""
    has_manifests = any(store.manifest_names() for store in (run.store, *run.store.others))
    if not has_manifests:
        return []
    return [reason for reason in _all_reasons(Comparison(run)) if reason.causes or reason.reads]


def _all_reasons(comparison: Comparison) -> Iterator[Reason]:
    """Yield a reason, possibly an empty one, for everything that has a job."""
    run = comparison.run
    for name, rows in comparison.missing.items():
        if rows:
            yield feature_reason(comparison, name)
    for stage in run.stages.models:
        if not stage.learned and not has_model(run, stage, comparison.settled):
            yield model_reason(comparison, stage, "train")
        elif stage.label in comparison.unscored:
            yield model_reason(comparison, stage, "score")
    last = comparison.baselines.last
    if last and not (comparison.settled and stored_evaluation(run)):
        yield Reason(EVALUATION, "evaluate", list(evaluation_causes(comparison, last)))
