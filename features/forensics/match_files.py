"""What published clip features say about how they were made, without videos and without weights."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

import numpy as np

from features.extract.clips.backend import ValueStatistics, statistics
from features.extract.clips.presets import PRESETS
from features.forensics.compare.clips import ClipSet
from features.forensics.compare.crops import ORDERS, CropOrder, crop_order
from features.forensics.compare.finding import Finding, number
from features.forensics.compare.timing import COUNTS
from features.forensics.compare.vectors import unit_blocks, unit_rows
from features.utils.formatting import count
from features.video.windows import Tail, clip_count

# Number of channels -> the networks that give so many.
WIDTHS = {
    400: "logits of Kinetics-400",
    512: "R(2+1)D, or CLIP ViT-B",
    768: "CLIP ViT-L",
    1024: "one stream of Inception I3D, or S3D",
    2048: "ResNet-50 I3D, or rgb and flow of Inception I3D side by side",
    4096: "fc6 of C3D",
}
# If the number of clips differs from the expected one by more than this share, the video was probably re-timed.
RETIMED = 0.04


@dataclass(frozen=True)
class KnownValues:
    """Ranges of the values in some published features.

    norms  smallest and largest mean L2 norm of a video
    zeros  smallest and largest share of exact zeros
    """

    name: str
    channels: int
    norms: tuple[float, float]
    zeros: tuple[float, float]

    def like(self, seen: ValueStatistics, channels: int) -> bool:
        """Whether values are like these: norms within 20 %, the share of zeros within 0.05."""
        return (
            channels == self.channels
            and 0.8 * self.norms[0] <= seen.norms[1] <= 1.2 * self.norms[1]
            and self.zeros[0] - 0.05 <= seen.zeros <= self.zeros[1] + 0.05
        )


# Measured on published files: seven ten-crop files of RTFM's features of ShanghaiTech (copies in
# alimaroosi/Anomaly-Detection @ff3229a); one file of that repository's own extraction, whose input scaling is not
# stated; the reference features of v-iashin/video_features before its commit b21f330 (stacks of 24 and of 64 frames).
KNOWN = (
    KnownValues("RTFM's (ResNet-50 I3D on (x - 114.75) / 57.375)", 2048, (17.4, 19.9), (0.17, 0.25)),
    KnownValues("a user's ResNet-50 I3D on values scaled otherwise than RTFM's", 2048, (9.7, 9.7), (0.02, 0.02)),
    KnownValues("rgb of video_features (Inception I3D on -1..1)", 1024, (9.5, 14.0), (0.0, 0.1)),
    KnownValues("flow of video_features (Inception I3D on RAFT's flow)", 1024, (7.5, 7.6), (0.0, 0.1)),
)


@dataclass(frozen=True)
class ClipRule:
    """How a video is cut into clips: `length` frames each, one every `stride`; `tail` is the rule for the end."""

    length: int
    stride: int
    tail: Tail

    def __str__(self) -> str:
        step = "" if self.stride == self.length else f" every {self.stride}"
        return f"clips of {self.length} frames{step}, tail {self.tail!r}"

    def count(self, frames: int) -> int:
        """The number of clips of a video with so many frames."""
        return clip_count(frames, self.length, self.stride, self.tail)


@dataclass(frozen=True)
class Description:
    """What the features say: findings for all videos, remarks for single ones, and whether rows are segments."""

    findings: tuple[Finding, ...]
    remarks: Mapping[str, str]
    segments: bool


def describe(sets: Sequence[ClipSet]) -> Description:
    """Describe the features of some videos. `frames` of a set is known if its video is there."""
    heads = {each.name: each.head() for each in sets}
    segments = are_segments(sets)
    findings = [_shape(sets), *_segments(sets, heads, segments), *_width(sets), *_values(heads), *_crops(heads)]
    clips = {each.name: (each.frames, each.features.shape[0]) for each in sets if each.frames is not None}
    if segments or not clips:
        return Description(tuple(findings), {}, segments)
    return Description((*findings, _clip_rule(clips)), clip_remarks(clips), segments)


def are_segments(sets: Sequence[ClipSet]) -> bool:
    """Whether rows are segments: then all videos have the same number of rows, one that trainers use."""
    found = {each.features.shape[0] for each in sets}
    return len(found) == 1 and found <= set(COUNTS)


def published_rules() -> dict[ClipRule, list[str]]:
    """Rule -> the presets that follow it."""
    found: dict[ClipRule, list[str]] = {}
    for name, preset in PRESETS.items():
        length, stride = preset.view.get("length"), preset.view.get("stride")
        # A preset with its own frame rate counts other frames than those of the file.
        if length is not None and stride is not None and preset.view.get("fps") is None:
            found.setdefault(ClipRule(length, stride, preset.view["tail"]), []).append(name)
    return found


def best_rules(clips: Mapping[str, tuple[int, int]]) -> dict[ClipRule, list[str]]:
    """The published rules that fit the most videos, each with these videos; empty if none fits.

    `clips`: video -> (frames, clips). Several rules are best if the videos do not tell them apart.
    """
    fitting = {
        rule: [name for name, (frames, found) in clips.items() if rule.count(frames) == found]
        for rule in published_rules()
    }
    most = max(map(len, fitting.values()), default=0)
    return {rule: names for rule, names in fitting.items() if most and len(names) == most}


def clip_remarks(clips: Mapping[str, tuple[int, int]]) -> dict[str, str]:
    """Video -> a remark, for videos whose number of clips does not fit the best rule."""
    for rule, fitting in best_rules(clips).items():
        return {name: _remark(rule, *clips[name]) for name in clips if name not in fitting}
    return {}


def _remark(rule: ClipRule, frames: int, clips: int) -> str:
    expected = rule.count(frames)
    said = f"{clips} clips, {expected} expected of {frames} frames ({rule})"
    if abs(clips - expected) == 1:
        return f"{said}: another tail, or a frame more or less decoded"
    if expected and abs(clips / expected - 1) > RETIMED:
        return f"{said}: re-timed, as by {clips / expected:.2f}, or another video"
    return f"{said}: cut otherwise, or another video"


def _shape(sets: Sequence[ClipSet]) -> Finding:
    clips = [each.features.shape[0] for each in sets]
    others = sorted({each.features.shape[1:] for each in sets})
    rows = f"{min(clips):,}" if min(clips) == max(clips) else f"{min(clips):,} to {max(clips):,}"
    listed = " and ".join(f"{count(crops, 'crop')} of {count(channels, 'channel')}" for crops, channels in others)
    return Finding("shape", f"{count(len(sets), 'video')} of {rows} rows, {listed}", len(others) == 1)


def _segments(sets: Sequence[ClipSet], heads: Mapping[str, np.ndarray], segments: bool) -> Iterator[Finding]:
    if segments:
        repeated = sum((np.diff(head, axis=0) == 0).all(axis=(1, 2)).any() for head in heads.values())
        short = f"; {count(repeated, 'video')} repeat rows, as videos of fewer clips do" if repeated else ""
        rows = sets[0].features.shape[0]
        yield Finding("rows", f"{rows} in each video: segments, means of clips, not clips{short}")


def _width(sets: Sequence[ClipSet]) -> Iterator[Finding]:
    for channels in sorted({each.features.shape[2] for each in sets}):
        known = WIDTHS.get(channels, "no network that is known here gives so many")
        yield Finding("network", f"{channels:,} channels: {known}")


def _values(heads: Mapping[str, np.ndarray]) -> Iterator[Finding]:
    seen = {name: statistics(head) for name, head in heads.items()}
    norms = [found.norms[1] for found in seen.values()]
    zeros = [found.zeros for found in seen.values()]
    yield Finding(
        "values",
        f"mean {number(median(found.mean for found in seen.values()))}, from "
        f"{number(min(found.smallest for found in seen.values()))} to "
        f"{number(max(found.largest for found in seen.values()))}; {100 * min(zeros):.2f} to {100 * max(zeros):.2f} % "
        f"exact zeros; L2 norms {number(min(norms))} to {number(max(norms))} on average of a video",
    )
    if all(unit_rows(head) for head in heads.values()):
        yield Finding("norm", "each feature was divided by its L2 norm: the scale of the network's output is lost")
    elif batches := {name: starts for name, head in heads.items() if (starts := unit_blocks(head))}:
        name, starts = next(iter(batches.items()))
        yield Finding(
            "norm",
            f"in {count(len(batches), 'video')} whole batches of clips were divided by one L2 norm ({name}: batches "
            f"begin at clip {', '.join(map(str, starts[:6]))}): values depend on the batch size",
            False,
        )
    else:
        yield Finding("scale", _most_like(heads, seen))


def _most_like(heads: Mapping[str, np.ndarray], seen: Mapping[str, ValueStatistics]) -> str:
    votes = {
        known.name: sum(known.like(found, heads[name].shape[2]) for name, found in seen.items()) for known in KNOWN
    }
    best = max(votes, key=lambda name: votes[name])
    if not votes[best]:
        return "norms and zeros are like those of no published set that is known here"
    return f"norms and zeros of {votes[best]} of {count(len(seen), 'video')} are like {best}"


def _crops(heads: Mapping[str, np.ndarray]) -> Iterator[Finding]:
    ten = {name: crop_order(head) for name, head in heads.items() if head.shape[1] == len(ORDERS["torchvision"])}
    if not ten:
        return
    votes = {order: sum(found.name == order for found in ten.values()) for order in ORDERS}
    best = max(votes, key=lambda order: votes[order])
    if not votes[best]:
        yield Finding("crops", "ten crops, in no order that mirror pairs would show clearly", False)
        return
    yield Finding(
        "crops",
        f"ten crops in {best}'s order, the centre at {ORDERS[best].index('c')}, by mirror pairs in {votes[best]} of "
        f"{count(len(ten), 'video')} ({_likeness(ten.values(), best)})",
        votes[best] == len(ten),
    )


def _likeness(found: Collection[CropOrder], best: str) -> str:
    means = {order: float(np.mean([each.likeness[order] for each in found])) for order in ORDERS}
    others = ", ".join(f"{order} {means[order]:.2f}" for order in ORDERS if order != best)
    return f"likeness {means[best]:.2f}; {others}"


def _clip_rule(clips: Mapping[str, tuple[int, int]]) -> Finding:
    best, presets = best_rules(clips), published_rules()
    if not best:
        listed = ", ".join(f"{name} {rows} of {frames} frames" for name, (frames, rows) in list(clips.items())[:3])
        return Finding("clips", f"no published rule gives these numbers of clips ({listed})", False)
    listed = "; or ".join(f"{rule} ({', '.join(presets[rule])})" for rule in best)
    fit = len(next(iter(best.values())))
    unsure = ", which these videos do not tell apart" if len(best) > 1 else ""
    return Finding("clips", f"{fit} of {count(len(clips), 'video')} fit {listed}{unsure}", fit == len(clips))
