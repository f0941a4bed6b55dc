"""Whether a config now asks for another artifact than the stored one that has the same name."""

from features.config.stages import ModelStage
from features.pipeline.dry_run.reasons import find_reasons
from features.pipeline.dry_run.summary import describe
from features.pipeline.state.evaluation.key import evaluation_key
from features.pipeline.state.run import Run
from features.pipeline.state.training.model_data import ModelData
from features.store.layout import kind_of
from features.store.manifest import Manifest


def outdated_note(run: Run, manifest: Manifest, kind: str, key: str) -> str:
    """Say that a run asks for another artifact than the one that has this key in `manifest`; "" if it does not."""
    requested = _requested_keys(run, manifest, kind, key)
    if not requested or key in requested.values():
        return ""
    name, other = next(iter(requested.items()))
    config = str(run.identity)
    if not other:
        note = f"{config} may now ask for another artifact, since files are not indexed yet"
    else:
        state = "stored" if run.store.has(kind, other) else "not computed yet"
        note = f"{config} now asks for another artifact, {other[:12]}, which is {state}"
    reasons = [describe(reason) for reason in find_reasons(run) if reason.name == name]
    return ": ".join([note, *reasons[:1]])


def _requested_keys(run: Run, manifest: Manifest, kind: str, key: str) -> dict[str, str]:
    """Return feature name or model label -> the run's key, for the manifest's names of `key`. "" if still unknown."""
    if kind == "evaluation":
        is_listed = manifest.named.get(kind, {}).get(run.called) == key
        return {kind: evaluation_key(run) if run.videos.known.all() else ""} if is_listed else {}
    if kind in ("model", "scores"):
        keys = manifest.named.get(kind, {})
        stages = [stage for stage in run.stages.models if keys.get(f"{run.called}/{stage.label}") == key]
        return {stage.label: _model_key(run, stage, kind) for stage in stages}
    return {
        name: run.keys[name][row]
        for name in run.stages.features
        if kind_of(name) == kind
        for row, video in enumerate(run.videos)
        if manifest.key(run.called, video.id, name) == key
    }


def _model_key(run: Run, stage: ModelStage, kind: str) -> str:
    data = ModelData(run, stage)
    if kind == "model":
        return data.model_key if run.videos.known[data.rows_in_key].all() else ""
    return data.scores_key if run.videos.known.all() else ""
