"""Infer how precomputed clip features were extracted from their values alone, without videos or weights."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import median

import numpy as np

from features.extract.clips.presets import PRESETS
from features.extract.clips.value_statistics import ClipStatistics, compute_statistics
from features.forensics.compare.clips import ClipSet
from features.forensics.compare.crops import CROP_ORDERS, CropOrder, detect_crop_order
from features.forensics.compare.finding import Finding, format_number
from features.forensics.compare.timing import SEGMENT_COUNTS
from features.forensics.compare.vectors import has_unit_norm, unit_norm_blocks
from features.utils.text.formatting import format_count
from features.video.windows import TailPolicy, clip_count

# Networks by feature dimension.
NETWORKS_BY_DIMENSION = {
    400: "logits of Kinetics-400",
    512: "R(2+1)D, or CLIP ViT-B",
    768: "CLIP ViT-L",
    1024: "one stream of Inception I3D, or S3D",
    2048: "ResNet-50 I3D, or concatenated rgb and flow of Inception I3D",
    4096: "fc6 of C3D",
}
# A relative error in the clip count above this suggests that the video's frame rate was changed.
RETIMING_TOLERANCE = 0.04


@dataclass(frozen=True)
class ReferenceStatistics:
    """Value statistics of a known set of precomputed features.

    norms  range of the per-video mean L2 norm
    zeros  range of the fraction of exact zeros
    """

    name: str
    channels: int
    norms: tuple[float, float]
    zeros: tuple[float, float]

    def like(self, seen: ClipStatistics, channels: int) -> bool:
        """Return whether statistics match this set: norms within 20 %, and the fraction of zeros within 0.05."""
        return (
            channels == self.channels
            and 0.8 * self.norms[0] <= seen.norms[1] <= 1.2 * self.norms[1]
            and self.zeros[0] - 0.05 <= seen.zeros <= self.zeros[1] + 0.05
        )


# Measured on published files: seven ten-crop files of RTFM's features of ShanghaiTech (copies in
# alimaroosi/Anomaly-Detection @ff3229a); one file of that repository's own extraction, whose input scaling is not
# stated; the reference features of v-iashin/video_features before its commit b21f330 (stacks of 24 and of 64 frames).
REFERENCE_STATISTICS = (
    ReferenceStatistics("RTFM's (ResNet-50 I3D on (x - 114.75) / 57.375)", 2048, (17.4, 19.9), (0.17, 0.25)),
    ReferenceStatistics(
        "a user's ResNet-50 I3D with different input scaling from RTFM's", 2048, (9.7, 9.7), (0.02, 0.02)
    ),
    ReferenceStatistics("rgb of video_features (Inception I3D on -1..1)", 1024, (9.5, 14.0), (0.0, 0.1)),
    ReferenceStatistics("flow of video_features (Inception I3D on RAFT's flow)", 1024, (7.5, 7.6), (0.0, 0.1)),
)


@dataclass(frozen=True)
class ClipCountRule:
    """How a video is cut into clips: `length` frames every `stride` frames, with the rule `tail` at the end."""

    length: int
    stride: int
    tail: TailPolicy

    def __str__(self) -> str:
        step = "" if self.stride == self.length else f" every {self.stride}"
        return f"clips of {self.length} frames{step}, tail {self.tail!r}"

    def count(self, frames: int) -> int:
        """Return the number of clips in a video with this many frames."""
        return clip_count(frames, self.length, self.stride, self.tail)


@dataclass(frozen=True)
class FeatureDescription:
    """Findings about all videos, remarks about individual videos, and whether the rows are segments."""

    findings: tuple[Finding, ...]
    remarks: Mapping[str, str]
    segments: bool


def describe_features(sets: Sequence[ClipSet]) -> FeatureDescription:
    """Describe the features of several videos. Sets with a known `frames` are also used to infer the clip rule."""
    heads = {each.name: each.head() for each in sets}
    segments = are_segments(sets)
    findings = [
        _shape_finding(sets),
        *_segment_findings(sets, heads, segments),
        *_dimension_findings(sets),
        *_value_findings(heads),
        *_crop_findings(heads),
    ]
    clips = {each.name: (each.frames, each.features.shape[0]) for each in sets if each.frames is not None}
    if segments or not clips:
        return FeatureDescription(tuple(findings), {}, segments)
    return FeatureDescription((*findings, _clip_rule_finding(clips)), clip_count_warnings(clips), segments)


def are_segments(sets: Sequence[ClipSet]) -> bool:
    """Return whether the rows are segments, that is, all videos have the same commonly used row count."""
    row_counts = {each.features.shape[0] for each in sets}
    return len(row_counts) == 1 and row_counts <= set(SEGMENT_COUNTS)


def preset_clip_rules() -> dict[ClipCountRule, list[str]]:
    """Group the presets by their clip rule."""
    presets: dict[ClipCountRule, list[str]] = {}
    for name, preset in PRESETS.items():
        length, stride = preset.view.get("length"), preset.view.get("stride")
        # A preset that resamples the frame rate does not count the file's frames.
        if length is not None and stride is not None and preset.view.get("fps") is None:
            presets.setdefault(ClipCountRule(length, stride, preset.view["tail"]), []).append(name)
    return presets


def best_rules(clips: Mapping[str, tuple[int, int]]) -> dict[ClipCountRule, list[str]]:
    """Return the preset rules that fit the most videos, each with those videos; empty if none fits.

    `clips` maps each video to (frames, clips). Several rules tie if the videos cannot distinguish them.
    """
    fitting = {
        rule: [name for name, (frames, rows) in clips.items() if rule.count(frames) == rows]
        for rule in preset_clip_rules()
    }
    most = max(map(len, fitting.values()), default=0)
    return {rule: names for rule, names in fitting.items() if most and len(names) == most}


def clip_count_warnings(clips: Mapping[str, tuple[int, int]]) -> dict[str, str]:
    """Return a remark for each video whose clip count does not fit the best rule."""
    for rule, fitting in best_rules(clips).items():
        return {name: _explain_count_mismatch(rule, *clips[name]) for name in clips if name not in fitting}
    return {}


def _explain_count_mismatch(rule: ClipCountRule, frames: int, clips: int) -> str:
    expected = rule.count(frames)
    prefix = f"{format_count(clips, 'clip')}, {expected} expected for {frames} frames ({rule})"
    if abs(clips - expected) == 1:
        return f"{prefix}: a different tail rule, or one frame more or fewer was decoded"
    if expected and abs(clips / expected - 1) > RETIMING_TOLERANCE:
        return f"{prefix}: re-timed by a factor of {clips / expected:.2f}, or a different video"
    return f"{prefix}: cut differently, or a different video"


def _shape_finding(sets: Sequence[ClipSet]) -> Finding:
    """Summarise the numbers of videos, rows, crops and channels of a feature set."""
    clips = [each.features.shape[0] for each in sets]
    shapes = sorted({each.features.shape[1:] for each in sets})
    rows = f"{min(clips):,}" if min(clips) == max(clips) else f"{min(clips):,} to {max(clips):,}"
    description = " and ".join(
        f"{format_count(crops, 'crop')} of {format_count(channels, 'channel')}" for crops, channels in shapes
    )
    return Finding("shape", f"{format_count(len(sets), 'video')} of {rows} rows, {description}", len(shapes) == 1)


def _segment_findings(sets: Sequence[ClipSet], heads: Mapping[str, np.ndarray], segments: bool) -> Iterator[Finding]:
    """Yield findings on whether the rows are segments (means of clips) rather than clips."""
    if segments:
        repeated = sum((np.diff(head, axis=0) == 0).all(axis=(1, 2)).any() for head in heads.values())
        short = (
            f"; {format_count(repeated, 'video')} with repeated rows, typical of videos with fewer clips"
            if repeated
            else ""
        )
        rows = sets[0].features.shape[0]
        yield Finding("rows", f"{rows} in each video: segments (means of clips) rather than clips{short}")


def _dimension_findings(sets: Sequence[ClipSet]) -> Iterator[Finding]:
    """Yield, for each feature dimension, the known networks that produce it."""
    for channels in sorted({each.features.shape[2] for each in sets}):
        networks = NETWORKS_BY_DIMENSION.get(channels, "no known network has this dimension")
        yield Finding("network", f"{channels:,} channels: {networks}")


def _value_findings(heads: Mapping[str, np.ndarray]) -> Iterator[Finding]:
    """Yield findings on the value statistics and L2 normalisation, from the first rows of each video."""
    stats = {name: compute_statistics(head) for name, head in heads.items()}
    norms = [entry.norms[1] for entry in stats.values()]
    zeros = [entry.zeros for entry in stats.values()]
    yield Finding(
        "values",
        f"mean {format_number(median(entry.mean for entry in stats.values()))}, from "
        f"{format_number(min(entry.smallest for entry in stats.values()))} to "
        f"{format_number(max(entry.largest for entry in stats.values()))}; "
        f"{100 * min(zeros):.2f} to {100 * max(zeros):.2f} % "
        f"exact zeros; per-video mean L2 norms {format_number(min(norms))} to {format_number(max(norms))}",
    )
    if all(has_unit_norm(head) for head in heads.values()):
        yield Finding("norm", "each feature was divided by its L2 norm: the scale of the network's output is lost")
    elif batches := {name: starts for name, head in heads.items() if (starts := unit_norm_blocks(head))}:
        name, starts = next(iter(batches.items()))
        yield Finding(
            "norm",
            f"in {format_count(len(batches), 'video')} whole batches of clips were divided by one L2 norm "
            f"({name}: batches "
            f"begin at clip {', '.join(map(str, starts[:6]))}): values depend on the batch size",
            False,
        )
    else:
        yield Finding("scale", _closest_known_set(heads, stats))


def _closest_known_set(heads: Mapping[str, np.ndarray], stats: Mapping[str, ClipStatistics]) -> str:
    """Describe which known feature set has similar norms and sparsity, by a vote over videos."""
    votes = {
        reference.name: sum(reference.like(entry, heads[name].shape[2]) for name, entry in stats.items())
        for reference in REFERENCE_STATISTICS
    }
    best = max(votes, key=lambda name: votes[name])
    if not votes[best]:
        return "norms and zeros do not resemble any known feature set"
    return f"norms and zeros of {votes[best]} of {format_count(len(stats), 'video')} resemble {best}"


def _crop_findings(heads: Mapping[str, np.ndarray]) -> Iterator[Finding]:
    """Yield a finding on the order of ten-crop features, inferred from mirrored pairs of crops."""
    ten = {
        name: detect_crop_order(head)
        for name, head in heads.items()
        if head.shape[1] == len(CROP_ORDERS["torchvision"])
    }
    if not ten:
        return
    votes = {order: sum(result.name == order for result in ten.values()) for order in CROP_ORDERS}
    best = max(votes, key=lambda order: votes[order])
    if not votes[best]:
        yield Finding("crops", "ten crops, but mirror pairs do not reveal their order", False)
        return
    yield Finding(
        "crops",
        f"ten crops in {best}'s order, centre at index {CROP_ORDERS[best].index('c')}, based on mirror pairs in "
        f"{votes[best]} of {format_count(len(ten), 'video')} ({_format_similarities(ten.values(), best)})",
        votes[best] == len(ten),
    )


def _format_similarities(results: Collection[CropOrder], best: str) -> str:
    means = {order: float(np.mean([each.likeness[order] for each in results])) for order in CROP_ORDERS}
    others = ", ".join(f"{order} {means[order]:.2f}" for order in CROP_ORDERS if order != best)
    return f"similarity {means[best]:.2f}; {others}"


def _clip_rule_finding(clips: Mapping[str, tuple[int, int]]) -> Finding:
    """Report which known clip rules explain each video's (frames, rows) counts."""
    best, presets = best_rules(clips), preset_clip_rules()
    if not best:
        listed = ", ".join(f"{name} {rows} from {frames} frames" for name, (frames, rows) in list(clips.items())[:3])
        return Finding("clips", f"no known rule gives these clip counts ({listed})", False)
    listed = "; or ".join(f"{rule} ({', '.join(presets[rule])})" for rule in best)
    fit = len(next(iter(best.values())))
    unsure = ", which these videos cannot distinguish" if len(best) > 1 else ""
    return Finding("clips", f"{fit} of {format_count(len(clips), 'video')} fit {listed}{unsure}", fit == len(clips))
