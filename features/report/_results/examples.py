"""The videos on which a model is most right and most wrong, by their share in its micro AUC."""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

EXAMPLES_PER_KIND = 3
HIT, MISS, FALSE_POSITIVE = "Hit", "Miss", "False positive"


@dataclass(frozen=True)
class Example:
    """One video as an example.

    rank   for a hit or a miss, the fraction of all normal frames that its abnormal frames outscore; for a false
           positive, the fraction of all abnormal frames that its normal frames outscore
    frame  the highest-scoring of those frames
    """

    kind: str
    video: str
    rank: float
    frame: int

    @property
    def description(self) -> str:
        """The rank in words."""
        own, other = ("normal", "abnormal") if self.kind == FALSE_POSITIVE else ("abnormal", "normal")
        return f"Its {own} frames score above {100 * self.rank:.0f} % of all {other} frames."


def find_examples(videos: Mapping[str, tuple[np.ndarray, np.ndarray]]) -> list[Example]:
    """Return the best hits, then the worst misses and false positives. `videos` maps IDs to (labels, scores).

    A hit ranks above chance. A miss or a false positive need not rank below it, but has some frames in the wrong order.
    """
    abnormal, normal = _ranks(videos, 1, MISS), _ranks(videos, 0, FALSE_POSITIVE)
    hits = [each for each in sorted(abnormal, key=lambda each: -each.rank) if each.rank > 0.5]
    # Half of the anomalies at most, so that a small dataset has misses too.
    hits = hits[: min(EXAMPLES_PER_KIND, (len(abnormal) + 1) // 2)]
    misses = sorted((each for each in abnormal if each.rank < 1 and each not in hits), key=lambda each: each.rank)
    false_positives = sorted((each for each in normal if each.rank > 0), key=lambda each: -each.rank)
    return [
        *(Example(HIT, each.video, each.rank, each.frame) for each in hits),
        *misses[:EXAMPLES_PER_KIND],
        *false_positives[:EXAMPLES_PER_KIND],
    ]


def _ranks(videos: Mapping[str, tuple[np.ndarray, np.ndarray]], label: int, kind: str) -> list[Example]:
    """Rank each video's frames with this label among all frames of the other class. A tie counts half."""
    others = np.sort(np.concatenate([[], *(scores[labels == 1 - label] for labels, scores in videos.values())]))
    examples = []
    for video, (labels, scores) in videos.items() if len(others) else ():
        if len(frames := np.flatnonzero(labels == label)):
            below = sum(np.searchsorted(others, scores[frames], side).mean() for side in ("left", "right")) / 2
            examples.append(Example(kind, video, float(below / len(others)), int(frames[scores[frames].argmax()])))
    return examples
