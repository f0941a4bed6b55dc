"""Released functions that format times."""


def format_timestamp(seconds: float) -> str:
    """Format seconds as `m:ss.t` or `h:mm:ss.t`, rounding down.

    The package calls `features.utils.formatting.format_timestamp` instead.

    >>> format_timestamp(14.26), format_timestamp(3725.0)
    ('0:14.2', '1:02:05.0')
    """
    tenths = int(seconds * 10 + 1e-6)
    minutes, rest = divmod(tenths, 600)
    hours, minutes = divmod(minutes, 60)
    start = f"{hours}:{minutes:02d}" if hours else f"{minutes}"
    return f"{start}:{rest // 10:02d}.{rest % 10}"


def seconds_unit(number: float) -> tuple[float, str]:
    """Choose a unit for a number of seconds. Returns (seconds per unit, name)."""
    for divisor, unit in ((7200.0, "h"), (120.0, "min")):
        if number >= divisor:
            return (3600.0, unit) if unit == "h" else (60.0, unit)
    return 1.0, "s"
