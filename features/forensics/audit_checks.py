"""The checks of an audit, one function each. Scores and labels are arrays by video."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from features.evaluate.metrics import Frames, auc
from features.forensics.audit_fit import Fit
from features.utils.formatting import percent

State = Literal["pass", "note", "fail"]
# Ties may change the AUC by so much: papers differ by less than one point of a hundred.
LOOSE = 0.005
# So many names are listed in a sentence.
LISTED = 5
# Scores change at the border of two videos. The change is compared with that over a clip on each side.
REACH = 16
SHUFFLES = 999
LEAST_BORDERS = 5
# Scores were smoothed across borders if the jump is below this share of the change around it, and of the jump in
# another order of videos ...
LOST = 0.5
# ... and if so few of the shuffled orders have a jump as small.
UNLIKELY = 0.01


@dataclass(frozen=True)
class Check:
    """The result of one check, in words. A `note` does not fail the audit."""

    name: str
    state: State
    says: str


@dataclass(frozen=True)
class Borders:
    """How scores change from the end of one video to the beginning of the next.

    sharp     the jump from the last to the first frame, divided by the change from 16 frames before to 16 after;
              about 1 if each video was scored alone
    ordered   the jumps divided by those in shuffled orders of the videos; about 1 if the order does not matter
    chance    share of shuffled orders with jumps as small
    """

    sharp: float
    ordered: float
    chance: float

    @property
    def crossed(self) -> bool:
        """Whether scores were smoothed across the borders: there is no jump, but only in this order of videos."""
        return self.sharp < LOST and self.ordered < LOST and self.chance <= UNLIKELY


def every_video(labels: Mapping[str, np.ndarray], scores: Mapping[str, np.ndarray]) -> Check:
    """Whether every video of the ground truth has scores."""
    missing = [video for video in labels if video not in scores]
    more = [video for video in scores if video not in labels]
    unused = f"; {len(more)} scored videos are not in the ground truth ({some(more)})" if more else ""
    if missing:
        return Check("every video", "fail", f"{len(missing)} of {len(labels)} have no scores ({some(missing)}){unused}")
    return Check("every video", "pass", f"all {len(labels)} videos are scored{unused}")


def every_frame(
    labels: Mapping[str, np.ndarray], scores: Mapping[str, np.ndarray], fit: Fit, off: Sequence[str]
) -> Check:
    """Whether every frame has a score; `off` are the videos whose number of scores does not follow from `fit`."""
    if off:
        told = f"{fit.text} ({lengths(labels, scores, off)})"
        says = f"{len(off)} videos have another number of scores than {told}; they are left out of all figures"
        return Check("every frame", "fail", says)
    counts = {video: fit.frames(len(row)) for video, row in scores.items() if video in labels}
    frames = sum(len(labels[video]) for video in counts)
    lost = sum(max(0, len(labels[video]) - count) for video, count in counts.items())
    lost_abnormal = sum(int((labels[video][count:] == 1).sum()) for video, count in counts.items())
    beyond = sum(max(0, count - len(labels[video])) for video, count in counts.items())
    begin, end = unscored({video: scores[video] for video in counts})
    if not lost and not beyond and not begin and not end:
        return Check("every frame", "pass", fit.text)
    parts = [f"{lost:,} of {frames:,} frames, {lost_abnormal:,} of them abnormal, are in no clip"] if lost else []
    for count, which, rows in (
        (begin, "first", [labels[video][:begin] for video in counts]),
        (end, "last", [labels[video][len(labels[video]) - end :] for video in counts]),
    ):
        abnormal = sum(int((row == 1).sum()) for row in rows)
        parts += [f"the {which} {count} of each video, {abnormal:,} of them abnormal, have none"] if count else []
    parts += [f"{beyond:,} frames are judged that the videos do not have"] if beyond else []
    return Check("every frame", "note", f"{fit.text}: {'; '.join(parts)}")


def lengths(labels: Mapping[str, np.ndarray], scores: Mapping[str, np.ndarray], videos: Iterable[str]) -> str:
    """The numbers of scores and frames of the first videos."""
    return some([f"{video}: {len(scores[video])} scores, {len(labels[video])} frames" for video in videos])


def unscored(scores: Mapping[str, np.ndarray]) -> tuple[int, int]:
    """How many scores are missing at the beginning and at the end of every video: many models cannot judge these."""
    known = [~np.isnan(row) for row in scores.values() if not np.isnan(row).all()]
    return min((int(row.argmax()) for row in known), default=0), min(
        (int(row[::-1].argmax()) for row in known), default=0
    )


def numbers(scores: Mapping[str, np.ndarray]) -> Check:
    """Whether all scores are numbers, but for frames that no video has a score for."""
    begin, end = unscored(scores)
    bad = {video: int((~np.isfinite(row[begin : len(row) - end])).sum()) for video, row in scores.items()}
    total = sum(bad.values())
    if not total:
        return Check("numbers", "pass", "all scores are finite")
    where = [video for video, count in bad.items() if count]
    return Check(
        "numbers", "fail", f"{total:,} scores are missing, NaN or infinite and were left out, in {some(where)}"
    )


def ties(frames: Frames) -> Check:
    """Whether equal scores of normal and abnormal frames make the AUC uncertain: a tie counts as half right."""
    if frames.one_class:
        return Check("ties", "note", frames.one_class)
    _, place = np.unique(frames.scores, return_inverse=True)
    abnormal = np.bincount(place, weights=frames.labels == 1)
    normal = np.bincount(place, weights=frames.labels == 0)
    half = float(abnormal @ normal / abnormal.sum() / normal.sum() / 2)
    value = auc(frames).value or 0.0
    says = f"{len(normal):,} distinct scores of {len(place):,} frames"
    if half <= LOOSE:
        return Check("ties", "pass", says)
    reach = f"by how ties are broken the AUC is {percent(value - half)} to {percent(value + half)}"
    return Check("ties", "fail", f"{says}; {reach}")


def change(scores: Mapping[str, np.ndarray]) -> Check:
    """Whether scores change within videos."""
    still = [video for video, values in scores.items() if len(values) and np.ptp(values) == 0]
    if not still:
        return Check("change within videos", "pass", "no video has one score throughout")
    state: State = "fail" if len(still) == len(scores) else "note"
    return Check("change within videos", state, f"{len(still)} of {len(scores)} videos have one score throughout")


def borders(scores: Mapping[str, np.ndarray], *orders: Sequence[str]) -> Check:
    """Whether scores were smoothed across the borders of videos, in one of these orders of videos."""
    name = "borders between videos"
    found = [look_at_borders([scores[video] for video in order]) for order in orders]
    looked = [seen for seen in found if seen]
    if not looked:
        return Check(name, "note", "cannot be said: too few videos, or scores that do not change there")
    worst = min(looked, key=lambda found: (not found.crossed, found.sharp))
    says = (
        f"the jump at a border is {worst.sharp:.2f} of the change around it and {worst.ordered:.2f} of the jump in "
        f"shuffled orders (p = {worst.chance:.3f})"
    )
    if worst.crossed:
        return Check(name, "fail", f"smoothed across them: {says}")
    return Check(name, "pass", says)


def look_at_borders(scores: Sequence[np.ndarray]) -> Borders | None:
    """Measure the borders of videos in this order; None if there are too few videos, or if nothing changes.

    Scores that fade to zero at both ends of every video are smooth in any order, so they are not called smoothed.
    """
    videos = [values for values in scores if len(values)]
    if len(videos) <= LEAST_BORDERS:
        return None
    first, last = np.array([values[0] for values in videos]), np.array([values[-1] for values in videos])
    early = np.array([values[min(REACH, len(values) - 1)] for values in videos])
    late = np.array([values[max(-1 - REACH, -len(values))] for values in videos])
    jump = np.abs(first[1:] - last[:-1]).sum()
    change = np.abs(early[1:] - late[:-1]).sum()
    random = np.random.default_rng(0)
    orders = (random.permutation(len(videos)) for _ in range(SHUFFLES))
    shuffled = np.array([np.abs(first[order[1:]] - last[order[:-1]]).sum() for order in orders])
    if change == 0 or shuffled.mean() == 0:
        return None
    chance = (1 + np.count_nonzero(shuffled <= jump)) / (1 + SHUFFLES)
    return Borders(float(jump / change), float(jump / shuffled.mean()), float(chance))


def stretched(scores: Mapping[str, np.ndarray]) -> Check:
    """Whether each video was normalised alone."""
    name = "range of videos"
    spans = [(float(values.min()), float(values.max())) for values in scores.values() if len(values)]
    low, high = next(iter(spans), (0.0, 0.0))
    if len(spans) > 1 and len(set(spans)) == 1 and low < high:
        return Check(
            name,
            "note",
            f"every video is stretched to {low:g}..{high:g}: a video without anomaly gets the highest score, too, and "
            "the first frame is judged by the last",
        )
    return Check(name, "pass", "videos have ranges of their own")


def some(names: Iterable[str]) -> str:
    """The first names, and how many more there are."""
    listed = list(names)
    more = f" and {len(listed) - LISTED} more" if len(listed) > LISTED else ""
    return ", ".join(listed[:LISTED]) + more
