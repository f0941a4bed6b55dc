"""The jackknife of a run's metric, computed again from the scores and labels that its evaluation stores."""

import hashlib
from collections.abc import Mapping, Sequence
from itertools import batched

from features.evaluate.caveats import ALREADY_SMOOTHED
from features.evaluate.curves import ScoreCurves, read_curves
from features.evaluate.evaluation import ResultRow
from features.evaluate.metrics.frame_level import LabelledFrames
from features.evaluate.metrics.intervals import Jackknifed, ProtocolIntervals
from features.evaluate.protocols import PROTOCOLS, Protocol
from features.evaluate.validation import check_scores
from features.report.results.columns import MetricColumn, metric_value
from features.report.runs.rows import RunEntry, StoredRun
from features.store.library import Library

PAIRED_METRICS = ("micro_auc", "ap", "auc_abnormal")
TOLERANCE = 5e-5  # between a stored metric and that of the stored scores, which are rounded to float32
# Each read decompresses the curves of all systems. Keeping them all would take 5 MB per system on UCF-Crime.
SYSTEMS_PER_READ = 8


def labels_digest(library: Library, run: StoredRun) -> str:
    """Return a digest that is equal for runs that were evaluated on the same frames of the same videos."""
    with library.store.open("evaluation", run.evaluation) as artifact:
        videos = read_curves(artifact, [])
    hasher = hashlib.sha256()
    for name in sorted(run.result.videos):
        hasher.update(ascii((name, videos[name].frames)).encode())
        if (labels := videos[name].labels) is not None:
            hasher.update(labels.tobytes())
    return hasher.hexdigest()


def jackknife_seeds(library: Library, entries: Sequence[RunEntry], metric: MetricColumn) -> list[list[Jackknifed]]:
    """Return the jackknife of each seed of these entries, which share a protocol and have a value of the metric."""
    if metric.key not in PAIRED_METRICS:
        return [[Jackknifed(f"{metric.title} has no interval", 0, {})] for _ in entries]

    seeds: dict[str, list[ResultRow]] = {}
    for entry in entries:
        seeds.setdefault(entry.run.evaluation, []).extend(entry.family.members)
    results: dict[str, dict[str, Jackknifed]] = {key: {} for key in seeds}
    for key, rows in seeds.items():
        for batch in batched(rows, SYSTEMS_PER_READ, strict=False):
            results[key] |= _jackknife_batch(library, key, batch, metric)
    return [[results[entry.run.evaluation][seed.system] for seed in entry.family.members] for entry in entries]


def _jackknife_batch(
    library: Library, evaluation: str, rows: Sequence[ResultRow], metric: MetricColumn
) -> dict[str, Jackknifed]:
    with library.store.open("evaluation", evaluation) as artifact:
        videos = read_curves(artifact, [row.system for row in rows])
    return {row.system: _jackknife(videos, row, metric) for row in rows}


def _jackknife(videos: Mapping[str, ScoreCurves], row: ResultRow, metric: MetricColumn) -> Jackknifed:
    """Some results, such as that of a chosen snapshot, do not follow from the stored scores. They get a reason."""
    unusable = Jackknifed(f"the stored scores do not give the result under the protocol {row.protocol}", 0, {})
    if row.protocol not in PROTOCOLS:  # of another release
        return unusable

    frames = _evaluated_frames(videos, row, PROTOCOLS[row.protocol])
    if metric.key == "auc_abnormal":
        frames = [video for video in frames if video.labels.any()]
    result = ProtocolIntervals(metric.key).jackknife(frames)
    if result.reason:
        return result
    value, _ = result.results[metric.key]
    return result if abs(value - (metric_value(row, metric) or 0)) <= TOLERANCE else unusable


def _evaluated_frames(videos: Mapping[str, ScoreCurves], row: ResultRow, protocol: Protocol) -> list[LabelledFrames]:
    """Apply a protocol as the evaluation did. The videos are sorted, since two configs may order them differently."""
    labels = {name: video.labels for name, video in videos.items() if video.labels is not None}
    scores = check_scores({name: videos[name].scores[row.system] for name in labels}, labels)
    is_final = protocol.smooths and ALREADY_SMOOTHED in row.caveats
    processed = scores if is_final else protocol.apply(scores)
    kept = slice(protocol.skip_first, None)
    return [LabelledFrames.known(labels[name][kept], processed[name][kept]) for name in sorted(labels)]
