"""Comparison of two sets of clip features for one video: shape, temporal alignment, crops, channels and values."""

from collections.abc import Iterator
from dataclasses import dataclass

import numpy as np

from features.forensics.compare.crops import MIN_CROP_SIMILARITY, MatchedCrops, explain_permutation, match_crops
from features.forensics.compare.finding import DiffMetrics, DiffResult, Finding, SlicedArray, format_number
from features.forensics.compare.timing import (
    MIN_SAME_VIDEO_CORRELATION,
    SEGMENT_COUNTS,
    TimeAlignment,
    TimeMap,
    estimate_alignment,
)
from features.forensics.compare.vectors import correlate_channels, find_matching_half
from features.forensics.compare.verdict import ClipComparison, final_findings
from features.utils.text.formatting import format_count

# Number of clips compared in detail: about five minutes of video, or 40 MB with ten crops.
MAX_COMPARED_CLIPS = 512
# Results vary slightly between machines. Differences up to this fraction of the largest value count as equal.
TOLERANCE = 1e-4
_ROWS = 64


@dataclass(frozen=True)
class ClipSet:
    """The clip features of one video.

    Attributes:
        name: Name of the set in findings.
        features: Float array (clips, crops, channels).
        length: Frames per clip.
        frames: Number of frames in the video, or None if unknown.
    """

    name: str
    features: SlicedArray
    length: int = 16
    frames: int | None = None

    def head(self) -> np.ndarray:
        """Return the first `MAX_COMPARED_CLIPS` clips as float32 (clips, crops, channels)."""
        return np.asarray(self.features[:MAX_COMPARED_CLIPS], np.float32)


def compare_clips(one: ClipSet, other: ClipSet) -> DiffResult:
    """Compare two sets of clip features for the same video, and diagnose how they differ.

    Equality is tested on all clips, and everything else on the first `MAX_COMPARED_CLIPS` clips. If one set holds
    segments, they are
    compared with the clips that they may have been averaged from.

    Args:
        one: The first set.
        other: The second set. Its shape may differ from the first.

    Returns:
        Whether the sets are equal, with findings and metrics.
    """
    shape = _shape_finding(one, other)
    largest = max_relative_difference(one.features, other.features)
    if largest is not None and np.isnan(largest):
        return DiffResult(False, (shape, Finding("values", "some values are not finite; recompute them", False)))
    if largest is not None and largest <= TOLERANCE:
        message = "all values are identical" if largest == 0 else f"max relative difference {largest:.1g}"
        return DiffResult(True, (shape, Finding("values", f"equal: {message}")), {"largest": largest})
    if one.features.shape[0] in SEGMENT_COUNTS and other.features.shape[0] not in SEGMENT_COUNTS:
        one, other = other, one  # segment rules are only tried with the clips first and the segments second
    findings = [shape]
    metrics = DiffMetrics()
    first, second, channel_findings = _match_channels(one, other)
    findings += channel_findings
    alignment = estimate_alignment(first, second, one.length, one.frames or other.frames)
    findings += list(_time_findings(one, other, alignment))
    if alignment is not None:
        metrics |= _time_metrics(alignment)
    comparison = ClipComparison(
        one.name,
        other.name,
        correlate_channels(first, second),
        alignment.evidence if alignment else "",
        alignment is not None and alignment.evidence == "numbers" and alignment.between,
    )
    if first.shape[2] == second.shape[2]:
        paired = align_clips(first, second, alignment.best.guess if alignment else None)
        crops = match_crops(*paired) if max(first.shape[1], second.shape[1]) > 1 else None
        if comparison.comparable:
            findings += list(_crop_findings(one, other, crops))
        comparison = comparison.with_values(*align_crops(*paired, crops))
        metrics |= comparison.figures() | ({"crops": list(crops.places)} if crops is not None and crops.moved else {})
    return DiffResult(False, (*findings, *final_findings(comparison)), metrics)


def max_relative_difference(one: SlicedArray, other: SlicedArray) -> float | None:
    """Return the maximum absolute difference relative to the first set's largest magnitude.

    Returns None if the shapes differ, and NaN if any value is not finite.
    """
    if one.shape != other.shape:
        return None
    max_difference = max_value = 0.0
    for start in range(0, one.shape[0], _ROWS):
        first, second = (np.asarray(rows[start : start + _ROWS], np.float64) for rows in (one, other))
        if not (np.isfinite(first).all() and np.isfinite(second).all()):
            return np.nan
        max_difference = max(max_difference, float(np.abs(first - second).max(initial=0.0)))
        max_value = max(max_value, float(np.abs(first).max(initial=0.0)))
    return max_difference / max_value if max_value else max_difference


def align_clips(one: np.ndarray, other: np.ndarray, guess: TimeMap | None) -> tuple[np.ndarray, np.ndarray]:
    """Align two sets (clips, crops, channels) in time using `guess`, or truncate them to the same length."""
    if guess is None:
        both = min(len(one), len(other))
        return one[:both], other[:both]
    mixed = guess.weights @ one.reshape(len(one), -1)
    return np.asarray(mixed, np.float32).reshape(-1, *one.shape[1:]), other[guess.rows]


def align_crops(one: np.ndarray, other: np.ndarray, crops: MatchedCrops | None) -> tuple[np.ndarray, np.ndarray]:
    """Return the crops common to both sets, in the second set's order."""
    if crops is None or not (crops.moved or one.shape[1] != other.shape[1]):
        return one, other
    shared = [index for index, source in enumerate(crops.places) if source >= 0]
    return one[:, [crops.places[index] for index in shared]], other[:, shared]


def _shape_finding(one: ClipSet, other: ClipSet) -> Finding:
    """Compare the numbers of clips, crops and channels of two feature sets."""
    axes = ("clip", "crop", "channel")
    parts = [
        f"{format_count(first, axis)} each" if first == second else f"{first:,} and {format_count(second, axis)}"
        for first, second, axis in zip(one.features.shape, other.features.shape, axes, strict=True)
    ]
    return Finding("shape", ", ".join(parts), one.features.shape == other.features.shape)


def _match_channels(one: ClipSet, other: ClipSet) -> tuple[np.ndarray, np.ndarray, list[Finding]]:
    """Return both feature arrays. If one concatenates two streams, keep only the half that matches the other."""
    first, second = one.head(), other.head()
    if first.shape[2] == second.shape[2]:
        return first, second, []
    message = "different dimensions imply different networks or layers"
    if half := find_matching_half(first, second):
        first = half.of(first)
        message = f"{other.name}'s channels are the {half.name} of {one.name}'s"
    elif half := find_matching_half(second, first):
        second = half.of(second)
        message = f"{one.name}'s channels are the {half.name} of {other.name}'s"
    return first, second, [Finding("channels", message, False)]


def _time_findings(one: ClipSet, other: ClipSet, alignment: TimeAlignment | None) -> Iterator[Finding]:
    """Yield findings on the temporal alignment of two feature sets."""
    if alignment is None:
        yield Finding("time", "too few clips to align them in time")
    elif not alignment.evidence:
        score = format_number(alignment.best.score)
        prefix = "no evidence that both are from the same video (self-similarity correlation: "
        yield Finding(
            "time", f"{prefix}{score}; 1 in 100 pairs of unrelated videos reaches {MIN_SAME_VIDEO_CORRELATION})", False
        )
    else:
        yield _alignment_finding(one, other, alignment)
        extra = other.features.shape[0] - one.features.shape[0]
        if extra and alignment.best.guess.name == "" and not alignment.part_of_clip:
            longer = other if extra > 0 else one
            cause = "a different tail rule or frame count" if abs(extra) == 1 else "a different frame count"
            yield Finding(
                "tail", f"{longer.name} has {format_count(abs(extra), 'extra clip')} at the end: {cause}", False
            )


def _time_metrics(alignment: TimeAlignment) -> DiffMetrics:
    """Return the best alignment's score, and the alignment itself only if there is evidence for it."""
    if alignment.evidence == "numbers":
        return {"centred": alignment.best.score, "time": alignment.best.guess.name, "drift": alignment.drift}
    figures: DiffMetrics = {"likeness": alignment.best.score}
    return figures | ({"time": alignment.best.guess.name} if alignment.evidence else {})


def _alignment_finding(one: ClipSet, other: ClipSet, alignment: TimeAlignment) -> Finding:
    """Describe the temporal alignment of the two sets, and any alternatives that fit equally well."""
    basis = "by feature values" if alignment.evidence == "numbers" else "by self-similarity"
    guess = alignment.best.guess
    score = format_number(alignment.best.score)
    if guess.single and (guess.shift or alignment.part_of_clip):
        frames = round(alignment.drift * one.length)
        in_frames = f", about {abs(frames)} frames of {one.name}"
        description = (
            f"{other.name} begins {abs(alignment.drift):.3g} clips {'later' if frames > 0 else 'earlier'}{in_frames}"
        )
    else:
        description = (
            f"{other.name}: {guess.name}" if guess.name else f"the clips of {other.name} are aligned with {one.name}'s"
        )
    others = list(dict.fromkeys(each.guess.name or "the clips are aligned" for each in alignment.equal[:3]))
    alternatives = f"; indistinguishable from: {'; '.join(others)}" if others else ""
    return Finding(
        "time", f"{description} ({score} {basis}{alternatives})", not guess.name and not alignment.part_of_clip
    )


def _crop_findings(one: ClipSet, other: ClipSet, crops: MatchedCrops | None) -> Iterator[Finding]:
    """Yield findings on how the crops of two feature sets correspond."""
    if crops is None:
        return
    differ = one.features.shape[1] != other.features.shape[1]
    if crops.alike < MIN_CROP_SIMILARITY or (differ and not crops.gain.clear):
        yield Finding("crops", "cannot match the crops: the values differ too much")
    elif differ:
        pairs = ", ".join(f"{source} at {index}" for index, source in enumerate(crops.places) if source >= 0)
        yield Finding("crops", f"crops of {one.name} found in {other.name}: {pairs}", False)
    elif crops.moved:
        cause = explain_permutation(crops.places)
        order = " ".join(map(str, crops.places))
        yield Finding("crops", f"{other.name}'s crops are {one.name}'s {order}{': ' + cause if cause else ''}", False)
    else:
        yield Finding("crops", "crops are in the same order")
