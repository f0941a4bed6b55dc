"""Why a model is trained, or scores videos."""

from collections.abc import Iterator, Mapping
from typing import Any

from features.config.corrections import MODEL_FAULTS
from features.config.keys import Inputs, as_list, key_of
from features.config.stages import ModelStage
from features.datasets.splits import VALIDATION
from features.models.imported import ScoreImportRecipe
from features.pipeline.dry_run.comparison import (
    MISSING,
    Comparison,
    Reason,
    Step,
    describe_settings,
    describe_video_changes,
)
from features.pipeline.dry_run.earlier_runs import EarlierRun
from features.pipeline.dry_run.videos import VideoChange
from features.pipeline.state.training.checkpoints import is_interrupted
from features.pipeline.state.training.model_data import ModelData
from features.pipeline.state.training.validation_videos import wants_validation
from features.store.inspection.provenance import metadata_if_stored

RESULT_KINDS = {"train": "model", "score": "scores"}
NEW_VALIDATION = "fit now gets validation videos, and the stored model got none"
UNDECIDED = "waits for videos or files that are not indexed yet, and may have nothing to do"
# The roles of the other results that scores are computed from. All further roles concern the videos.
_RESULT_ROLES = ("model", "scores", "members")
_ROLE_WORDS = {
    "began": "start times",
    "annotations": "labels",
    "validation": "validation videos",
    "videos": "names or frames",
}


def model_reason(comparison: Comparison, stage: ModelStage, step: Step) -> Reason:
    """Explain a model whose first step to run is `step`."""
    baseline = comparison.baselines.of_model(stage)
    if baseline is None:
        return comparison.without_baseline(stage.label, step)
    earlier = baseline.earlier
    data = ModelData(comparison.run, stage)
    inputs = comparison.changed_inputs(baseline, stage.reads, of_model=True)
    reads = [name for name in inputs if comparison.missing[name]]
    reads += [label for label in stage.members.values() if label in comparison.unscored]
    causes = [*describe_settings(baseline, baseline.differences), *comparison.describe_stored_inputs(earlier, inputs)]
    if step == "train":
        causes += _training_causes(comparison, stage, earlier)
    else:
        causes += _scoring_causes(comparison, stage, earlier)
    if not causes and not reads and _is_missing(data, step, earlier):
        cause = _missing_result(data, step)
        return Reason(stage.label, step, [cause], repeated=False)  # an interrupted training resumes
    if not causes and not reads and not comparison.settled:
        return Reason(stage.label, step, [UNDECIDED], repeated=False)
    if not causes and not reads:
        causes += _remaining_causes(comparison, stage, step, earlier)
    is_import = step == "train" and isinstance(stage.recipe, ScoreImportRecipe)  # which is not "training again"
    return Reason(stage.label, step, causes, reads, earlier.is_own and not is_import)


def _training_causes(comparison: Comparison, stage: ModelStage, earlier: EarlierRun) -> Iterator[str]:
    data = ModelData(comparison.run, stage)
    if data.rows_for_validation and _is_stored_without_validation(data):
        yield NEW_VALIDATION
        return
    splits = {*data.trained_splits, *([VALIDATION] if wants_validation(stage) else [])}
    changes = [
        *_model_videos(comparison, stage, earlier, splits),
        *_training_labels(comparison, stage, earlier, splits),
    ]
    yield from describe_video_changes(earlier, changes)


def _is_stored_without_validation(data: ModelData) -> bool:
    inputs = {role: digests for role, digests in data.model_inputs().items() if role != "validation"}
    return data.run.store.has("model", key_of(data.recipe._for_training(), inputs))


def _training_labels(
    comparison: Comparison, stage: ModelStage, earlier: EarlierRun, splits: set[str]
) -> Iterator[VideoChange]:
    """Yield the edits of the labels that a model gets, or that choose its training videos."""
    videos = comparison.run.videos
    sees_frames = stage.recipe.taught in ("frames", "pixels") or ModelData(comparison.run, stage).gets_test_labels
    rows = set(earlier.videos.recategorised)
    if (sees_frames or VALIDATION in splits) and earlier.has_same_frames:
        rows.update(row for row in earlier.videos.relabelled if sees_frames or videos[row].split == VALIDATION)
    yield from (("relabelled", videos[row].id) for row in sorted(rows) if videos[row].split in splits)


def _scoring_causes(comparison: Comparison, stage: ModelStage, earlier: EarlierRun) -> Iterator[str]:
    if stage.learned and stage.learned != earlier.model_key("model", stage.label):
        yield "the trained model of 'learned' changed"
    if not stage.members:
        yield from describe_video_changes(earlier, _model_videos(comparison, stage, earlier, {*stage.recipe.scores_on}))


def _model_videos(
    comparison: Comparison, stage: ModelStage, earlier: EarlierRun, splits: set[str]
) -> Iterator[VideoChange]:
    """Yield the changes to the videos of these splits."""
    videos = comparison.run.videos
    rows = sorted(comparison.retried_rows(stage.reads.values()))
    retried = dict.fromkeys(videos[row].id for row in rows if videos[row].split in splits)
    yield from (("retried", video) for video in retried)
    yield from (change for change in earlier.videos.in_splits(splits) if change[1] not in retried)


def _is_missing(data: ModelData, step: Step, earlier: EarlierRun) -> bool:
    """Return whether the earlier run asked for the same model or scores, which the store lacks."""
    kind = RESULT_KINDS[step]
    key = data.model_key if step == "train" else data.scores_key
    return key == earlier.model_key(kind, data.stage.label) and not data.run.store.has(kind, key)


def _missing_result(data: ModelData, step: Step) -> str:
    if step != "train":
        return f"the scores were {MISSING}"
    return "its last training never finished" if is_interrupted(data) else f"the model was {MISSING}"


def _remaining_causes(comparison: Comparison, stage: ModelStage, step: Step, earlier: EarlierRun) -> Iterator[str]:
    """Explain the new key of a model whose settings and videos are unchanged."""
    kind = RESULT_KINDS[step]
    stored = metadata_if_stored(comparison.run.store, kind, earlier.model_key(kind, stage.label))
    yield from _other_inputs(comparison, stage, step, stored)


def _other_inputs(comparison: Comparison, stage: ModelStage, step: Step, stored: Mapping[str, Any]) -> Iterator[str]:
    """Name what differs from the metadata of the earlier model or scores."""
    if not stored:
        yield "its inputs changed, and the earlier result is not stored"
        return
    data = ModelData(comparison.run, stage)
    differing = _differing_roles(data.model_inputs() if step == "train" else data.score_inputs(), stored["inputs"])
    changed = [role for role in differing if role not in _RESULT_ROLES]
    revision = stored["recipe"]["parameters"].get("revision", 0)
    if changed == ["order"] and "order" not in stored["inputs"]:
        yield "its key now includes the order of its videos"
    elif len(changed) == 1 and changed[0] in MODEL_FAULTS:
        yield MODEL_FAULTS[changed[0]]
    elif changed:
        yield f"the {', '.join(_ROLE_WORDS.get(role, role) for role in changed)} of its videos changed"
    elif step == "score" and revision != stage.scores.revision:
        yield f"the recipe version of its scoring changed from {revision} to {stage.scores.revision}"
    else:
        yield "its model or members changed" if differing else "its inputs changed"


def _differing_roles(current: Inputs, stored: Inputs) -> list[str]:
    def digests(inputs: Inputs, role: str) -> list[str]:
        return sorted(as_list(inputs.get(role, [])))

    return [role for role in {**current, **stored} if digests(current, role) != digests(stored, role)]
