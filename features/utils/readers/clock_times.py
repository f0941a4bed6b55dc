"""Times within a video, as people write them."""

import re

_CLOCK_TIME = re.compile(r"(?:(\d{1,3}):([0-5]?\d)|(\d{1,5})):([0-5]\d(?:[.,]\d{1,9})?)")


class TimeCell(str):
    """The text of a cell that a workbook stores as a time, which may differ from what was typed."""


def parse_clock_time(text: str) -> float | None:
    """Convert `m:ss` or `h:mm:ss` to seconds; None for any other text.

    >>> parse_clock_time("1:05,5"), parse_clock_time("1:00:08"), parse_clock_time("0:75")
    (65.5, 3608.0, None)
    """
    if not (match := _CLOCK_TIME.fullmatch(text)):
        return None
    return int(match[1] or 0) * 3600 + int(match[2] or match[3]) * 60 + float(match[4].replace(",", "."))
