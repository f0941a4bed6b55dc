"""Vector statistics of clip features: similarity, normalisation, and channel correspondence.

Some channels of a network are rarely active and others always are, regardless of the input, so per-channel means are
similar across videos. Between different networks they are uncorrelated.
"""

from dataclasses import dataclass

import numpy as np

from features.extract.clips.segments import l2_normalise

# Tolerance for a unit norm, since files store six decimals or float16.
UNIT_NORM_TOLERANCE = 2e-3
# Unrelated channels have a correlation of about 0 with standard error 1 / sqrt(channels). Channels correspond if the
# correlation exceeds this many standard errors.
MIN_CHANNEL_Z_SCORE = 5.0


@dataclass(frozen=True)
class FeatureAgreement:
    """Agreement between two feature sets of the same shape (clips, crops, channels).

    cosine   mean and minimum cosine similarity of corresponding features
    centred  mean cosine similarity after subtracting the mean over clips, -1 to 1
    factor   least-squares scale from the first set to the second
    ratios   5th, 50th and 95th percentile of the norm ratio (second / first)
    apart    L2 error relative to the second set's norm
    largest  maximum absolute difference
    """

    cosine: tuple[float, float]
    centred: float
    factor: float
    ratios: tuple[float, float, float]
    apart: float
    largest: float


@dataclass(frozen=True)
class ChannelCorrelation:
    """The correlation between the per-channel means of two sets.

    correlation  -1 to 1; at least 0.83 for RTFM's features of two videos, and 0 for a different checkpoint
    least        significance threshold, which unrelated channels stay below
    """

    correlation: float
    least: float

    @property
    def same(self) -> bool:
        """Whether the correlation is high enough to conclude that both sets have the same channels."""
        return self.correlation >= self.least


@dataclass(frozen=True)
class ChannelHalf:
    """The channels of one stream in concatenated two-stream features."""

    name: str
    channels: slice

    def of(self, features: np.ndarray) -> np.ndarray:
        """Select these channels: (clips, crops, channels / 2)."""
        return features[..., self.channels]


def cosine_similarity(one: np.ndarray, other: np.ndarray) -> np.ndarray:
    """Return the cosine similarity along the last axis of two equally shaped arrays; 0 for zero vectors."""
    return np.asarray((l2_normalise(one) * l2_normalise(other)).sum(axis=-1))


def mean_over_crops(features: np.ndarray) -> np.ndarray:
    """Average the L2-normalised crops of each clip: (clips, crops, channels) to (clips, channels)."""
    return np.asarray(l2_normalise(features).mean(axis=1))


def centre_rows(rows: np.ndarray) -> np.ndarray:
    """Subtract the mean from rows (clips, channels) and L2-normalise them. A row equal to the mean becomes zero."""
    residuals = rows - rows.mean(axis=0)
    # Zero out rounding residue, which normalisation would amplify into a spurious direction.
    residuals[np.linalg.norm(residuals, axis=-1) < 1e-5 * np.linalg.norm(rows, axis=-1)] = 0
    return l2_normalise(residuals)


def centred_cosine(one: np.ndarray, other: np.ndarray) -> float:
    """Return the mean cosine similarity of two sets (clips, crops, channels) after centring each crop over clips."""
    pairs = zip(np.moveaxis(l2_normalise(one), 1, 0), np.moveaxis(l2_normalise(other), 1, 0), strict=True)
    return float(np.mean([(centre_rows(first) * centre_rows(second)).sum(axis=-1).mean() for first, second in pairs]))


def self_similarity(rows: np.ndarray) -> np.ndarray:
    """Return a video's temporal self-similarity matrix (clips, clips), with the mean of each diagonal removed.

    Neighbouring clips are similar in any video. The remainder is specific to this video, and largely independent of the
    network.
    """
    residuals = centre_rows(rows)
    similarity = residuals @ residuals.T
    distance = np.abs(np.subtract.outer(np.arange(len(rows)), np.arange(len(rows))))
    sums = np.bincount(distance.ravel(), similarity.ravel())
    return np.asarray(similarity - (sums / np.bincount(distance.ravel()))[distance])


def measure_agreement(one: np.ndarray, other: np.ndarray) -> FeatureAgreement:
    """Measure how well the values of `other` agree with those of `one`."""
    first, second = (np.asarray(entry, np.float64).reshape(-1) for entry in (one, other))
    square = first @ first
    length = np.linalg.norm(second)
    similarities = cosine_similarity(one, other)
    return FeatureAgreement(
        cosine=(float(similarities.mean(dtype=np.float64)), float(similarities.min())),
        centred=centred_cosine(one, other),
        factor=float(first @ second / square) if square else 0.0,
        ratios=_norm_ratios(one, other),
        apart=float(np.linalg.norm(second - first) / length) if length else 0.0,
        largest=float(np.abs(second - first).max(initial=0.0)),
    )


def _norm_ratios(one: np.ndarray, other: np.ndarray) -> tuple[float, float, float]:
    """Return the 5th, 50th and 95th percentile of the L2 norm ratio `other / one`, ignoring zero vectors."""
    norms, others = (np.linalg.norm(features, axis=-1).reshape(-1) for features in (one, other))
    both = (norms > 0) & (others > 0)
    if not both.any():
        return (0.0, 0.0, 0.0)
    low, middle, high = np.percentile(others[both] / norms[both], [5, 50, 95]).tolist()
    return (low, middle, high)


def has_unit_norm(features: np.ndarray) -> bool:
    """Return whether every feature in (clips, crops, channels) has unit L2 norm."""
    return bool(np.abs(np.linalg.norm(features, axis=-1) - 1).max() <= UNIT_NORM_TOLERANCE)


def unit_norm_blocks(features: np.ndarray) -> list[int]:
    """Return the first clip of each block that has unit L2 norm as a whole in every crop; [] if there are none.

    Such features come from dividing each batch by its overall norm, so they depend on the batch size. For single-clip
    blocks, see `has_unit_norm`.
    """
    squares = (features.astype(np.float64) ** 2).sum(axis=-1)
    cumulative = np.cumsum(squares, axis=0)
    whole = np.round(cumulative[:, 0])
    ends = np.flatnonzero(np.abs(cumulative - whole[:, None]).max(axis=1) <= UNIT_NORM_TOLERANCE * np.maximum(whole, 1))
    ends = ends[whole[ends] >= 1]
    consecutive = whole[ends].tolist() == list(range(1, len(ends) + 1))
    if not consecutive or not len(ends) or ends[-1] != len(features) - 1 or len(ends) == len(features):
        return []
    return [0, *(ends[:-1] + 1).tolist()]


def correlate_channels(one: np.ndarray, other: np.ndarray) -> ChannelCorrelation | None:
    """Correlate the channel means of two sets (clips, crops, channels). Returns None if the dimensions differ."""
    first, second = (mean_over_crops(features).mean(axis=0) for features in (one, other))
    if first.shape != second.shape:
        return None
    return ChannelCorrelation(correlation(first, second), MIN_CHANNEL_Z_SCORE / np.sqrt(len(first)))


def correlation(one: np.ndarray, other: np.ndarray) -> float:
    """Return the Pearson correlation of two arrays (n,), or 0 if either is constant or n < 3."""
    if len(one) < 3 or one.std() == 0 or other.std() == 0:
        return 0.0
    return float(np.corrcoef(one, other)[0, 1])


def channel_halves(channels: int) -> tuple[ChannelHalf, ChannelHalf]:
    """Split a channel range into its first and last half."""
    middle = channels // 2
    return ChannelHalf(f"first {middle}", slice(0, middle)), ChannelHalf(f"last {middle}", slice(middle, 2 * middle))


def find_matching_half(wide: np.ndarray, narrow: np.ndarray) -> ChannelHalf | None:
    """Return the half of `wide` (clips, crops, channels) whose channels correspond to `narrow`, or None."""
    if wide.shape[2] != 2 * narrow.shape[2]:
        return None
    by_half = [(half, correlate_channels(half.of(wide), narrow)) for half in channel_halves(wide.shape[2])]
    fitting = [(result.correlation, half) for half, result in by_half if result is not None and result.same]
    return max(fitting, key=lambda entry: entry[0])[1] if fitting else None
