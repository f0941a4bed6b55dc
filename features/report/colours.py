"""RGB palettes and the mapping from scores to colours.

The palettes are distinguishable with the common forms of colour blindness.
"""

import numpy as np

Colour = tuple[int, int, int]

# The light colours of Okabe & Ito (2008). They stand out on dark frames; a dark halo helps on light ones.
ID_COLOURS: tuple[Colour, ...] = (
    (86, 180, 233),
    (230, 159, 0),
    (0, 158, 115),
    (240, 228, 66),
    (213, 94, 0),
    (204, 121, 167),
    (0, 114, 178),
)
# Eight steps of matplotlib's `plasma` from 0.2 to 0.92, dark to light. The darkest part is omitted because it is
# invisible on dark pages and in shadows.
HEAT_COLOURS: tuple[Colour, ...] = (
    (106, 0, 168),
    (145, 14, 163),
    (178, 43, 143),
    (205, 74, 118),
    (227, 104, 95),
    (244, 136, 73),
    (253, 174, 50),
    (251, 215, 36),
)
GREY: Colour = (160, 165, 170)


def to_hex(colour: Colour) -> str:
    """Format a colour as a CSS hex string.

    >>> to_hex((86, 180, 233))
    '#56b4e9'
    """
    return "#{:02x}{:02x}{:02x}".format(*colour)


def score_colour(score: float, low: float, high: float) -> Colour:
    """Return the colour of a score in the range from `low` to `high`, or grey for NaN."""
    if not np.isfinite(score):
        return GREY
    return HEAT_COLOURS[int(score_colour_indices(np.array([score]), low, high)[0])]


def score_colour_indices(scores: np.ndarray, low: float, high: float) -> np.ndarray:
    """Quantise scores in the range from `low` to `high` to indices into `HEAT_COLOURS`, int64 (n,); -1 for NaN."""
    finite = np.isfinite(scores)
    fraction = (np.where(finite, scores, low) - low) / (high - low) if high > low else np.ones(len(scores))
    return np.where(finite, (fraction * len(HEAT_COLOURS)).clip(0, len(HEAT_COLOURS) - 1).astype(np.int64), -1)


def score_range(scores: np.ndarray) -> tuple[float, float]:
    """Return the score range of the colour map: the 1st to the 99th percentile, capped at `upper_fence`."""
    finite = scores[np.isfinite(scores)]
    if len(finite) == 0:
        return 0.0, 1.0
    low, high = np.percentile(finite, (1, 99)).tolist()
    return low, min(high, upper_fence(finite))


def upper_fence(scores: np.ndarray) -> float:
    """Return Tukey's upper outer fence of finite `scores`: Q3 + 3 IQR (Exploratory Data Analysis, 1977).

    Score axes end here so that a few outliers do not flatten all other scores. If the IQR is zero, returns the maximum.
    """
    q1, q3 = np.percentile(scores, (25, 75)).tolist()
    return q3 + 3 * (q3 - q1) if q3 > q1 else float(np.max(scores))
