"""Human-readable formatting of numbers, durations, sizes and names."""

import math
import unicodedata

MIN_DIGITS, MAX_DIGITS = 3, 7  # significant digits of a score; float32 has at most 7
BIDI_CONTROLS = frozenset("\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069")


def printable(text: str, keep: str = "") -> str:
    """Escape control characters, as in `\\x1b`, so that text is safe to print. Characters in `keep` are left alone.

    Lone surrogates (from undecodable file names) and bidirectional overrides are escaped too.

    >>> printable("Test/\\x1b[31mred")
    'Test/\\\\x1b[31mred'
    """
    if text.isprintable():  # a listing may have tens of thousands of cells
        return text
    return "".join(char if char in keep or not _is_unsafe_character(char) else ascii(char)[1:-1] for char in text)


def _is_unsafe_character(char: str) -> bool:
    return unicodedata.category(char) in ("Cc", "Cs") or char in BIDI_CONTROLS


def format_percent(fraction: float) -> str:
    """Format a fraction as a percentage with two decimals, without the `%` sign.

    >>> format_percent(0.9721)
    '97.21'
    """
    return f"{100 * fraction:.2f}"


def format_score(value: float, low: float, high: float) -> str:
    """Format a score with at least three digits, and enough to resolve 1% of the range from `low` to `high`.

    >>> format_score(7.318, 0, 8), format_score(13.0127, 12.9, 13.1), format_score(1.234e-9, 0, 2e-9)
    ('7.32', '13.013', '1.23e-09')
    """
    digits = MIN_DIGITS
    if math.isfinite(high - low) and high > low:
        log_magnitude, log_range = math.log10(max(abs(low), abs(high))), math.log10(high - low)
        digits += min(max(math.floor(log_magnitude) - math.floor(log_range), 0), MAX_DIGITS - MIN_DIGITS)
    return f"{value:.{digits}g}"


def format_count(number: int, noun: str, plural: str = "") -> str:
    """Format a count with its noun in the singular or plural.

    >>> format_count(1, "video"), format_count(12000, "frame")
    ('1 video', '12,000 frames')
    """
    return f"{number:,} {noun if number == 1 else plural or noun + 's'}"


def format_duration(seconds: float) -> str:
    """Format a duration in hours, minutes and seconds.

    >>> format_duration(0.04), format_duration(12.3), format_duration(200), format_duration(7500)
    ('0.04 s', '12.3 s', '3 min 20 s', '2 h 05 min')
    """
    if seconds < 59.95:
        return f"{seconds:.2g} s" if seconds < 1 else f"{seconds:.1f} s"
    minutes, rest = divmod(round(seconds), 60)
    if minutes < 60:
        return f"{minutes} min {rest:02d} s"
    hours, minutes = divmod(round(seconds / 60), 60)
    return f"{hours:,} h {minutes:02d} min"


def format_rough_duration(seconds: float) -> str:
    """Format an approximate duration in a single unit.

    >>> [format_rough_duration(seconds) for seconds in (0.7, 48.3, 2400, 3600, 100_000, 400_000)]
    ['1 second', '48 seconds', '40 minutes', '60 minutes', '28 hours', '5 days']
    """
    units = ((86_400, "day"), (3600, "hour"), (60, "minute"))
    length, unit = next((each for each in units if seconds >= 2 * each[0]), (1, "second"))
    return format_count(max(1, round(seconds / length)), unit)


def format_timestamp(seconds: float, digits: int = 1) -> str:
    """Format a video timestamp as players show it, with `digits` decimals.

    >>> format_timestamp(7.24), format_timestamp(59.96), format_timestamp(3725.5), format_timestamp(90, digits=0)
    ('0:07.2', '1:00.0', '1:02:05.5', '1:30')
    """
    whole, part = divmod(round(seconds * 10**digits), 10**digits)
    minutes, rest = divmod(whole, 60)
    hours, left = divmod(minutes, 60)
    return (f"{hours}:{left:02d}" if hours else f"{left}") + f":{rest:02d}" + (f".{part:0{digits}d}" if digits else "")


def format_size(number: float) -> str:
    """Format a number of bytes in decimal units.

    >>> format_size(120), format_size(4_300_000)
    ('120 B', '4.3 MB')
    """
    divisor, unit = bytes_unit(number)
    return f"{number / divisor:.1f} {unit}" if divisor > 1 else f"{number:.0f} B"


def bytes_unit(number: float) -> tuple[float, str]:
    """Choose a decimal unit for a number of bytes. Returns (bytes per unit, name)."""
    for divisor, unit in ((1e12, "TB"), (1e9, "GB"), (1e6, "MB"), (1e3, "kB")):
        if number >= 0.99995 * divisor:
            return divisor, unit
    return 1.0, "B"
