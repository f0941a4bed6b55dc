"""The videos on which a model is most right and most wrong, by their share in its micro AUC."""

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

from features.evaluate.curves import ScoreCurves

EXAMPLES_PER_KIND = 3
# So close to the start or end of an anomaly, a frame often shows the opposite of its label.
BOUNDARY_FRAMES = 15
HIT, MISS, FALSE_POSITIVE = "Hit", "Miss", "False positive"
# A good model's worst videos are no errors. They are called so only from this fraction of wrongly ordered frame pairs.
MIN_ERROR = 0.25


@dataclass(frozen=True)
class Example:
    """One video as an example.

    rank   for a hit or a miss, the fraction of all normal frames that its abnormal frames outscore; for a false
           positive, the fraction of all abnormal frames that its normal frames outscore
    frame  the one of those frames to show: the lowest-scoring for a miss, and otherwise the highest-scoring
    at_boundary  whether the label changes near that frame. Such a frame is chosen only if no other is an example
    """

    kind: str
    video: str
    rank: float
    frame: int
    at_boundary: bool = False

    @property
    def title(self) -> str:
        """The kind, or a milder word for a video that is mostly scored right."""
        if self.kind == MISS and 1 - self.rank < MIN_ERROR:
            return "Weaker hit"
        return "Hardest normal frames" if self.kind == FALSE_POSITIVE and self.rank < MIN_ERROR else self.kind

    @property
    def description(self) -> str:
        """The rank in words."""
        own, other = ("normal", "abnormal") if self.kind == FALSE_POSITIVE else ("abnormal", "normal")
        return f"Its {own} frames score above {100 * self.rank:.0f} % of all {other} frames."

    @property
    def frame_description(self) -> str:
        """The label of the frame in words."""
        label = "normal" if self.kind == FALSE_POSITIVE else "abnormal"
        return f"labelled {label}" + (", near the start or end of an anomaly" if self.at_boundary else "")


def stored_examples(videos: Mapping[str, ScoreCurves], system: str) -> list[Example]:
    """Return the examples of a system's raw scores in an evaluation. The page and the figures both show these."""
    return find_examples(
        {name: (each.labels, each.scores[system]) for name, each in videos.items() if each.labels is not None}
    )


def find_examples(videos: Mapping[str, tuple[np.ndarray, np.ndarray]]) -> list[Example]:
    """Return the best hits, then the worst misses and false positives. `videos` maps IDs to (labels, scores).

    A hit ranks above chance. A miss or a false positive need not rank below it, but has some frames in the wrong order.
    """
    abnormal, normal = _ranks(videos, 1, MISS), _ranks(videos, 0, FALSE_POSITIVE)
    hits = [each for each in sorted(_ranks(videos, 1, HIT), key=lambda each: -each.rank) if each.rank > 0.5]
    # Half of the anomalies at most, so that a small dataset has misses too.
    hits = hits[: min(EXAMPLES_PER_KIND, (len(abnormal) + 1) // 2)]
    found = {each.video for each in hits}
    misses = sorted(
        (each for each in abnormal if each.rank < 1 and each.video not in found), key=lambda each: each.rank
    )
    false_positives = sorted((each for each in normal if each.rank > 0), key=lambda each: -each.rank)
    return [*hits, *misses[:EXAMPLES_PER_KIND], *false_positives[:EXAMPLES_PER_KIND]]


def _ranks(videos: Mapping[str, tuple[np.ndarray, np.ndarray]], label: int, kind: str) -> list[Example]:
    """Rank each video's frames with this label among all frames of the other class. A tie counts half."""
    others = np.sort(np.concatenate([[], *(scores[labels == 1 - label] for labels, scores in videos.values())]))
    if not others.size:
        return []

    examples = []
    for video, (labels, scores) in videos.items():
        if len(frames := np.flatnonzero(labels == label)):
            below = np.mean([np.searchsorted(others, scores[frames], side) for side in ("left", "right")], axis=0)
            ranks = below / len(others)
            examples.append(
                Example(kind, video, float(ranks.mean()), *_choose_frame(kind, labels, scores, frames, ranks))
            )
    return examples


def _choose_frame(
    kind: str, labels: np.ndarray, scores: np.ndarray, frames: np.ndarray, ranks: np.ndarray
) -> tuple[int, bool]:
    """Return the frame that shows a hit or an error best, and whether it is near a frame with the opposite label."""
    opposite = np.append(0, np.cumsum(labels == 1 - labels[frames[0]]))
    near = opposite[(frames + BOUNDARY_FRAMES + 1).clip(max=len(labels))] > opposite[(frames - BOUNDARY_FRAMES).clip(0)]
    clear = ~near & (ranks < 1 if kind == MISS else ranks > 0)
    rows = np.flatnonzero(clear | (not clear.any()))
    row = rows[(np.argmin if kind == MISS else np.argmax)(scores[frames[rows]])]
    return int(frames[row]), bool(near[row])
