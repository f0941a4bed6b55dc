"""Why a feature is computed."""

from collections.abc import Iterator, Mapping

from features.config.keys import PUBLISHED, InputColumns, feature_inputs, row_of, uncorrected_key
from features.pipeline.dry_run.comparison import (
    Comparison,
    Reason,
    describe_settings,
    describe_video_changes,
)
from features.pipeline.dry_run.earlier_runs import Baseline
from features.pipeline.dry_run.videos import VideoChange, as_dict
from features.pipeline.state.run import Run


def feature_reason(comparison: Comparison, name: str) -> Reason:
    """Explain a feature that has work to do. If an input is recomputed, that input explains the videos."""
    baseline = comparison.baselines.of_feature(name)
    if baseline is None:
        return comparison.without_baseline(name, "compute")
    earlier = baseline.earlier
    inputs = comparison.changed_inputs(baseline, comparison.run.stages.reads(name), of_model=False)
    reads = [read for read in inputs if comparison.missing[read]]
    differences = [each for each in baseline.differences if not (reads and each.path[0] == "frames")]
    causes = [*describe_settings(baseline, differences), *comparison.describe_stored_inputs(earlier, inputs)]
    if reads:
        return Reason(name, "compute", causes, reads, earlier.is_own)
    changes = _feature_videos(comparison, name, baseline, only_new=bool(causes))
    return Reason(name, "compute", [*causes, *describe_video_changes(earlier, changes)], (), earlier.is_own)


def _feature_videos(comparison: Comparison, name: str, baseline: Baseline, only_new: bool) -> Iterator[VideoChange]:
    """Yield why each video lacks a feature. With `only_new`, other settings already explain the known videos."""
    run = comparison.run
    changes = baseline.earlier.videos.new_rows | dict.fromkeys(comparison.retried_rows([name]), "retried")
    # Both only when needed, since they take long for a large dataset.
    keys: Mapping[str, str] = {}
    inputs: Mapping[str, InputColumns] = {}
    for row in comparison.missing[name]:
        if row in changes:
            yield changes[row], run.videos[row].id
        elif not only_new:
            keys = keys or as_dict(baseline.earlier.feature_keys(baseline.name))
            inputs = inputs or _inputs_below(run, name)
            yield _key_change(run, name, inputs, row, keys.get(run.videos.digests[row])), run.videos[row].id


def _inputs_below(run: Run, name: str) -> dict[str, InputColumns]:
    """Return the inputs of a feature and of all that it is computed from, by their names."""
    facts = run.videos.facts(run.config.work)
    return {each: feature_inputs(run.stages, each, facts, run.keys) for each in run.stages.needed([name])}


def _key_change(run: Run, name: str, inputs: Mapping[str, InputColumns], row: int, earlier_key: str | None) -> str:
    """Return why a known video lacks a feature whose settings are unchanged."""
    key = run.keys[name][row]
    if earlier_key is None:
        return "needed"
    if key == earlier_key:
        return "missing"
    if key and earlier_key == uncorrected_key(run.stages.recipes[name], row_of(inputs[name], row)):
        return "corrected"
    if any(role.startswith(PUBLISHED) for columns in inputs.values() for role in columns):
        return "files" if key else "files, unindexed"
    return "key"
