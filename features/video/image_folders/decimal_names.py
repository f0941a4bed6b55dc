"""Image names with a time in seconds, such as `f"{time.time()}.jpg"`.

A printed float has no trailing zeros, so `.6` follows `.12`. In a counter such as `take1.6`, it comes first.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Sequence
from decimal import Decimal
from itertools import pairwise
from statistics import fmean, pstdev

# The last number with a point: the text before it, its whole part, its decimals, and the text after it.
DECIMAL_NAME = re.compile(r"(.*)(?<![0-9])([0-9]+)\.([0-9]+)(.*)", re.DOTALL)
UNIX_TIME_DIGITS = 10
MIN_WHOLE_DIGITS = 3  # a shorter number after a word is read as that of a camera
# The less likely reading of a number must space the frames this many times as evenly.
EVENNESS_FACTOR = 2

Number = tuple[str, str]  # the digits before and after the point


def pad_decimals(names: Sequence[str]) -> dict[str, str]:
    """Return name with a time of fixed width -> name, for all names. Empty unless they have decimal times."""
    if not re.search(r"\.[0-9]", "/".join(names)):  # fast path for most folders
        return {}
    parsed = _parse_names(names)
    if 2 * len(parsed) <= len(names) or not _are_times(_numbers_of_frames(parsed.values())):
        return {}

    width = max(len(decimals) for _, _, decimals, _ in parsed.values())
    padded = {name: name for name in names if name not in parsed}
    for name, (before, whole, decimals, after) in parsed.items():
        padded[f"{before}{whole.zfill(MIN_WHOLE_DIGITS)}.{decimals.ljust(width, '0')}{after}"] = name
    return padded if len(padded) == len(names) else {}


def _parse_names(names: Sequence[str]) -> dict[str, tuple[str, ...]]:
    """Return name -> the groups of `DECIMAL_NAME`. JavaScript and `%g` print whole seconds without a point."""
    parsed = {name: match.groups() for name in names if (match := DECIMAL_NAME.fullmatch(name))}
    if not parsed:
        return {}
    texts = Counter((before, after) for before, _, _, after in parsed.values())
    before, after = max(sorted(texts), key=lambda text: texts[text])
    whole = re.compile(f"({re.escape(before)})([0-9]+)()({re.escape(after)})")
    return parsed | {name: match.groups() for name in names if (match := whole.fullmatch(name))}


def _numbers_of_frames(parsed: Collection[tuple[str, ...]]) -> set[Number]:
    """Return the numbers in the most common pattern of names, so that a stray image decides nothing."""
    by_pattern = defaultdict(set)
    for before, whole, decimals, after in parsed:
        by_pattern[re.sub("[0-9]+", "#", f"{before}/{after}")].add((whole, decimals))
    return max((by_pattern[pattern] for pattern in sorted(by_pattern)), key=len)


def _are_times(numbers: Collection[Number]) -> bool:
    """Return whether numbers have a constant step as floats, or are floats that lost their trailing zeros."""
    values = sorted(Decimal(f"{whole}.{decimals}") for whole, decimals in numbers)
    if len(values) > 3 and len({later - earlier for earlier, later in pairwise(values)}) == 1:
        return True

    fractions = {decimals for _, decimals in numbers if decimals}
    widths = set(map(len, fractions))
    if len(widths) < 2 or any(digits.endswith("0") for digits in fractions - {"0"}):
        return False
    if any(digits.startswith("0") and len(digits) > min(widths) for digits in fractions):
        return True  # no counter writes both `.04` and `.2`
    return _are_spaced_like_times(numbers)


def _are_spaced_like_times(numbers: Collection[Number]) -> bool:
    """Decide by which reading spaces the frames evenly. In doubt, only a Unix time is a float."""
    as_times = _unevenness(numbers, lambda digits: Decimal(f"0.{digits}"))
    as_counters = _unevenness(numbers, lambda digits: Decimal(f"0{digits}"))
    if all(len(whole) >= UNIX_TIME_DIGITS for whole, _ in numbers):
        return as_times <= EVENNESS_FACTOR * as_counters
    return EVENNESS_FACTOR * as_times < as_counters


def _unevenness(numbers: Collection[Number], read: Callable[[str], Decimal]) -> float:
    """Return the coefficient of variation of the steps between the numbers that share their whole part."""
    ordered = sorted({(whole, read(decimals)) for whole, decimals in numbers})
    steps = [float(later - earlier) for (one, earlier), (other, later) in pairwise(ordered) if one == other]
    return pstdev(steps) / fmean(steps) if steps else 0.0
