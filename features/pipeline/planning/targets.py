"""The artifacts that a target, such as `flow` or `train`, stands for."""

from collections.abc import Sequence
from typing import Any

from features.pipeline.jobs.artifact_wait import wait_for_artifacts
from features.pipeline.state.evaluation.key import evaluation_key
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.store.digest import digest
from features.store.pointers import Pointer

# Target -> the kind of its artifacts, for those that are not features.
STEP_KINDS = {"train": "model", "score": "scores", "evaluate": "evaluation"}


def is_surveyed(plan: Plan, rules: Sequence[str]) -> bool:
    """Return whether the manifest lists the results of any of these rules."""
    return not {*rules}.isdisjoint({*plan.stages.recipes, *STEP_KINDS})


def video_pointers(run: Run, feature: str) -> dict[str, Pointer]:
    """Return video ID -> pointer, for the videos whose feature is stored or has failed."""
    keys = run.keys[feature]
    paths = run.store.find_all(feature, [key for key in keys if key])

    pointers: dict[str, Pointer] = {}
    for row, video in enumerate(run.videos):
        if failure := run.failed[feature].get(row):
            pointers[video.id] = {"key": "", "error": f"{video.id} has no {feature}: {failure.reason}"}
        elif path := paths.get(keys[row]):
            pointers[video.id] = {"key": keys[row], "path": str(path.absolute())}
    return pointers


def target_pointer(run: Run, rules: Sequence[str]) -> Pointer:
    """List the stored artifacts of a target, which consists of these features or of one step.

    The key covers what a program can read of it: the artifacts and, except for models, the videos' names and labels.
    """
    stored: dict[str, dict[str, str]] = {}
    artifacts: dict[str, dict[str, str]] = {}
    for name, keys in _keys_by_name(run, rules).items():
        paths = run.store.find_all(name, list(keys.values()))
        stored[name] = {owner: key for owner, key in keys.items() if key in paths}
        artifacts[name] = {owner: str(paths[key].absolute()) for owner, key in stored[name].items()}

    content: list[Any] = [stored]
    if "train" not in rules:
        content += [run.called, run.metadata_digest, list(run.videos.digests)]
    return {"key": digest("target", ascii(content)), "artifacts": artifacts}


def wait_for_features(run: Run, rules: Sequence[str]) -> None:
    """Wait until a network file system shows the features that finished jobs have stored."""
    features = [name for name in rules if name in run.stages.features]
    wait_for_artifacts(run, [(row, name) for name in features for row in run.missing(name).nonzero()[0].tolist()])


def _keys_by_name(run: Run, rules: Sequence[str]) -> dict[str, dict[str, str]]:
    """Return feature or kind -> video ID, model label or dataset -> key."""
    if "train" in rules:
        return {"model": {stage.label: ModelData(run, stage).model_key for stage in run.stages.models}}
    if "score" in rules:
        return {"scores": {stage.label: ModelData(run, stage).scores_key for stage in run.stages.models}}
    if "evaluate" in rules:
        return {"evaluation": {run.called: evaluation_key(run)}}

    def keys_of(feature: str) -> dict[str, str]:
        rows = run.select_usable_videos([feature], range(len(run.videos))).used
        return {run.videos[row].id: run.keys[feature][row] for row in rows}

    return {name: keys_of(name) for name in rules if name in run.stages.features}
