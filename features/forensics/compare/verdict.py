"""The conclusion of a clip feature comparison, worded to claim no more than the metrics support."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

import numpy as np

from features.forensics.compare.finding import DiffMetrics, Finding, format_number
from features.forensics.compare.timing import Evidence
from features.forensics.compare.vectors import (
    ChannelCorrelation,
    FeatureAgreement,
    channel_halves,
    has_unit_norm,
    measure_agreement,
    unit_norm_blocks,
)

# Cosine above which features count as parallel. Allows for float16 rounding, or a BatchNorm epsilon of 1e-5 vs 1e-3.
PARALLEL_COSINE = 0.99999
# Cosines above which features are nearly equal, as after JPEG compression or a different resize filter.
NEAR_COSINE, NEAR_CENTRED_COSINE = 0.999, 0.995
# The corresponding threshold when a clip is compared with an interpolation of its neighbours.
INTERPOLATED_COSINE = 0.9
# Norm ratio above which the network input was probably not normalised.
UNSCALED_NORM_RATIO = 5.0
# Maximum relative spread of norm ratios that still counts as a constant factor.
MAX_RATIO_SPREAD = 0.02
EQUAL_TOLERANCE = 1e-4


@dataclass(frozen=True)
class ClipComparison:
    """The evidence collected about two sets of clip features.

    one, other  names of the sets
    channels    whether the channels correspond; None if the dimensions differ
    evidence    what shows that both sets are from the same video
    between     whether the second set's clips fall between the first's, which were therefore interpolated
    values      agreement of the feature values
    parts       agreement of each half of the channels, in case two streams are concatenated
    norms       description of the normalisation by set name; empty if both were treated alike
    """

    one: str
    other: str
    channels: ChannelCorrelation | None
    evidence: Evidence
    between: bool = False
    values: FeatureAgreement | None = None
    parts: tuple[FeatureAgreement, ...] = ()
    norms: Mapping[str, str] = field(default_factory=dict)

    @property
    def comparable(self) -> bool:
        """Whether the values of the two sets can be compared channel by channel."""
        return self.evidence == "numbers" or (self.channels is not None and self.channels.same)

    def with_values(self, one: np.ndarray, other: np.ndarray) -> ClipComparison:
        """Return a copy with the agreement of the two sets' values (clips, crops, channels)."""
        parts = tuple(measure_agreement(half.of(one), half.of(other)) for half in channel_halves(one.shape[2]))
        normalisation = {self.one: _detect_normalisation(one), self.other: _detect_normalisation(other)}
        norms = (
            {name: description for name, description in normalisation.items() if description}
            if len(set(normalisation.values())) > 1
            else {}
        )
        return replace(self, values=measure_agreement(one, other), parts=parts, norms=norms)

    def figures(self) -> DiffMetrics:
        """Return the machine-readable metrics."""
        if self.values is None:
            return {}
        values = self.values
        return {
            "cosine": values.cosine[0],
            "least_cosine": values.cosine[1],
            "centred_cosine": values.centred,
            "factor": values.factor,
            "norm_ratio": values.ratios[1],
            "largest_difference": values.largest,
        }


def final_findings(found: ClipComparison) -> Iterator[Finding]:
    """Yield the final findings: channels, values, normalisation and the conclusion."""
    equal = found.values is not None and found.values.apart <= EQUAL_TOLERANCE
    if found.channels is not None:
        yield _channel_finding(found.channels)
    if found.values is not None:
        yield Finding("values", _format_agreement(found.values), equal)
        yield from _half_findings(found)
    for name, description in found.norms.items():
        yield Finding("norm", f"{name} was divided by {description}", False)
    yield Finding("verdict", _format_conclusion(found), equal)


def _channel_finding(channels: ChannelCorrelation) -> Finding:
    means = (
        f"channel means have correlation {channels.correlation:.2f} (unrelated features: below {channels.least:.2f})"
    )
    message = "channels correspond" if channels.same else "channels do not correspond"
    return Finding("channels", f"{message}: {means}", channels.same)


def _format_agreement(values: FeatureAgreement) -> str:
    low, middle, high = (format_number(ratio) for ratio in values.ratios)
    mean, least = (format_number(cosine) for cosine in values.cosine)
    return (
        f"cosine {mean} on average, {least} minimum, {format_number(values.centred)} after centring; "
        f"norms are {middle} times as large ({low} to {high})"
    )


def _half_findings(comparison: ClipComparison) -> Iterator[Finding]:
    """Yield a finding if only one half of the channels agrees, as can happen with concatenated RGB and flow."""
    cosines = [part.cosine[0] for part in comparison.parts]
    if len(cosines) == 2 and max(cosines) >= PARALLEL_COSINE and min(cosines) < NEAR_COSINE:
        same, different = ("first", "last") if cosines[0] > cosines[1] else ("last", "first")
        message = (
            f"the {same} half of the channels agrees, the {different} does not (cosine {format_number(min(cosines))})"
        )
        yield Finding("halves", f"{message}: if rgb and flow are concatenated, only one of them differs", False)


def _format_conclusion(comparison: ClipComparison) -> str:
    values = comparison.values
    if values is not None:
        if values.apart <= EQUAL_TOLERANCE:
            return "the values are equal, apart from the differences listed above"
        if values.cosine[0] >= PARALLEL_COSINE:
            return _parallel_conclusion(comparison, values)
        if comparison.between and values.cosine[0] >= INTERPOLATED_COSINE:
            return "the same apart from timing, as far as interpolated clips can show"
        if values.cosine[0] >= NEAR_COSINE and values.centred >= NEAR_CENTRED_COSINE:
            return "nearly equal: possibly a different decoder, JPEG quality, resize filter, mirroring or padding"
    return _different_input(comparison) if comparison.comparable else _different_network(comparison)


def _parallel_conclusion(comparison: ClipComparison, values: FeatureAgreement) -> str:
    """Return the conclusion for features that have the same directions but different norms."""
    low, middle, high = values.ratios
    if comparison.norms:
        return "the same features, but normalised differently"
    if high - low > MAX_RATIO_SPREAD * middle:
        return "the same directions with different norms: one of the two was normalised"
    cause = ", possibly from a different BatchNorm epsilon" if 0.9 <= middle <= 1.1 else ""
    return f"the same features up to a constant factor{cause}"


def _different_input(comparison: ClipComparison) -> str:
    """Conclude that the same network and weights received different input."""
    if comparison.evidence != "numbers":
        return "same network and weights, but different frames or very different preprocessing"
    prefix = "same network, weights and clips, but different preprocessing"
    if (
        comparison.values is not None
        and not comparison.norms
        and not 1 / UNSCALED_NORM_RATIO <= comparison.values.ratios[1] <= UNSCALED_NORM_RATIO
    ):
        larger = comparison.other if comparison.values.ratios[1] > 1 else comparison.one
        return f"{prefix}: {larger}'s input was not scaled, as with raw 0..255 pixels"
    return (
        f"{prefix}: scaling, colours, resize, crop, mirroring, flow or padding; run `features match` to find out which"
    )


def _different_network(comparison: ClipComparison) -> str:
    """Return the conclusion for features whose dimensions differ or whose channels are unrelated."""
    video = "probably the same video, " if comparison.evidence else ""
    if comparison.channels is None:
        return f"{video}different feature dimensions: the values cannot be compared"
    return f"{video}unrelated channels: a different network, layer or checkpoint"


def _detect_normalisation(features: np.ndarray) -> str:
    """Describe the norm that features (clips, crops, channels) were divided by; "" if none is detected."""
    if has_unit_norm(features):
        return "the L2 norm of each feature"
    if starts := unit_norm_blocks(features):
        return f"the L2 norm of whole batches of clips, which begin at clip {', '.join(map(str, starts[:6]))}"
    return ""
