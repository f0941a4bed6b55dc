"""The caveat on a model that left many frames unscored: `score` returned NaN, or `unusual` did not know the view.

It is added when an evaluation is read, so that those of earlier releases get it under the same key.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from features.evaluate.caveats import merge, unscored_frames, unscored_per_video
from features.evaluate.evaluation import Evaluation, ResultRow
from features.evaluate.scores import Scores
from features.models.scores import UNSCORED_FRAMES
from features.store.artifact import Artifact

# All that earlier releases recorded: the most frames of any video, once for each fold.
_NOTE = re.compile(r"(.*): unscored margins \(NaN, up to ([\d,]+) frames? per video\).*")
MAX_OF_ALL_FRAMES, MAX_OF_ONE_VIDEO = 0.1, 0.5
_UNSCORED_STATES = ("covered", "moved", "unknown")  # in the other outages, the trained model still scores


def frames_in_outages(artifact: Artifact, sources: Mapping[str, str]) -> dict[str, int]:
    """Return video ID -> frames of a `scores` artifact that its trained model did not score. `sources` are by ID."""
    scores = Scores(artifact)
    scored = set(scores.sources)
    return {
        video: sum(each.last + 1 - each.first for each in scores.outages(source) if each.state in _UNSCORED_STATES)
        for video, source in sources.items()
        if source in scored
    }


def with_unscored_frames(
    evaluation: Evaluation,
    statistics: Mapping[str, Any],
    members: Mapping[str, Mapping[str, str]],
    in_outages: Mapping[str, Mapping[str, int]],
) -> Evaluation:
    """Add the caveat to such models and to their fusions.

    `members` has `ModelStage.members`, and `in_outages` has `frames_in_outages`, both by label.
    """
    lengths = [counts.frames for counts in evaluation.videos.values()]
    caveats: dict[str, list[str]] = {}
    for found in filter(None, map(_NOTE.fullmatch, evaluation.notes)):
        most = int(found[2].replace(",", ""))
        if _are_many([min(most, length - 1) for length in lengths], lengths):
            caveats.setdefault(found[1], []).append(unscored_per_video(most))
    for label, by_video in (statistics.get(UNSCORED_FRAMES, {}) | in_outages).items():
        counts = [by_video.get(video, 0) for video in evaluation.videos]
        caveats[label] = [unscored_frames(sum(counts), sum(lengths))] if _are_many(counts, lengths) else []

    def marked(row: ResultRow) -> ResultRow:
        labels = (row.system, *members.get(row.system, {}).values())
        return replace(row, caveats=merge([row.caveats, *(caveats.get(label, ()) for label in labels)]))

    return replace(evaluation, rows=tuple(map(marked, evaluation.rows))) if caveats else evaluation


def _are_many(counts: Sequence[int], lengths: Sequence[int]) -> bool:
    """Return whether the videos' unscored frames are more than the margin of a sliding window."""
    most_of_one = any(count > MAX_OF_ONE_VIDEO * length for count, length in zip(counts, lengths, strict=True))
    return most_of_one or sum(counts) > MAX_OF_ALL_FRAMES * sum(lengths)
