"""Start times from the folder layouts of recorders, where the date, and often the hour, is in a folder's name."""

import re
from collections import defaultdict
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from itertools import pairwise
from pathlib import Path

MAX_DEPTH = 6  # folders above a video that may be part of its date

_DATE = r"(?<!\d)(?P<year>20\d\d)[-_./]?(?P<month>\d\d)[-_./]?(?P<day>\d\d)"
_SUBFOLDERS = r"(?:[^/]+/){0,3}"  # of a camera, a channel or a stream
_MINUTE_SECOND = r"(?P<minute>\d\d)[-_.](?P<second>\d\d)$"
_YI_NAME = r"(?:E\d)?(?P<minute>\d\d)M(?P<second>\d\d)S[^/]*$"
# Frigate, in UTC: 2026-11-03/17/porch/06.56
_FRIGATE = re.compile(
    r"(?:^|/)(?P<year>20\d\d)-(?P<month>\d\d)-(?P<day>\d\d)/(?P<hour>\d\d)/[^/]+/(?P<minute>\d\d)\.(?P<second>\d\d)$"
)
_HOUR_FOLDERS = [
    re.compile(pattern, re.IGNORECASE)
    for pattern in (
        # Frigate before 0.12: 2026-11/03/17/porch/06.56
        rf"{_DATE}[-_/T ]?(?P<hour>\d\d)/{_SUBFOLDERS}{_MINUTE_SECOND}",
        # 2026-11-03/porch/17/06.56
        rf"{_DATE}/{_SUBFOLDERS}(?P<hour>\d\d)/{_MINUTE_SECOND}",
        # Yi: 2026Y11M03D17H/06M56S60
        rf"(?P<year>20\d\d)Y(?P<month>\d\d)M(?P<day>\d\d)D(?P<hour>\d\d)H/{_YI_NAME}",
        # Xiaomi: 2026110317/06M56S_1793725616
        rf"{_DATE}[-_/]?(?P<hour>\d\d)/{_YI_NAME}",
        # Wyze: record/20261103/17/06
        rf"(?:^|/)record/{_DATE}/(?P<hour>\d\d)/(?P<minute>\d\d)$",
    )
]
# The last date among the folders.
_DATE_FOLDER = re.compile(rf".*{_DATE}(?!\d)[^/]*/{_SUBFOLDERS}[^/]*$", re.DOTALL)
_UNIX_TIME = re.compile(r"(?<!\d)([12]\d{9})(?:\d{3})?(?!\d)")
_SIX_DIGITS = re.compile(r"(?<!\d)\d{6}(?!\d)")


def hour_folder_time(path: Path) -> datetime | None:
    """Return the local start time of a video whose folders give the date and hour, and its name the rest.

    `path` has no suffix, here and in `folder_date`.
    """
    text = _last_path_parts(path)
    for pattern in (_FRIGATE, *_HOUR_FOLDERS):
        if (match := pattern.search(text)) and (time := _as_datetime(match)):
            return datetime.fromtimestamp(time.replace(tzinfo=UTC).timestamp()) if pattern is _FRIGATE else time
    return None


def folder_date(path: Path) -> datetime | None:
    """Return the date in a video's parent folders: `2026-11-03/porch/NAME`, `2026/11/03/NAME`."""
    match = _DATE_FOLDER.match(_last_path_parts(path))
    return _as_datetime(match) if match else None


def unix_time(name: str, date: datetime) -> datetime | None:
    """Return the first Unix timestamp in a name as local time, if it is close to the folder's `date`."""
    match = _UNIX_TIME.search(name)
    time = datetime.fromtimestamp(int(match[1])) if match else None
    # The folder's date may be that of another time zone.
    return time if time and -timedelta(days=1) < time - date < timedelta(days=2) else None


def is_counter(path: Path, name: str, dated: bool) -> bool:
    """Return whether six digits in a video's `name` are a file counter rather than a time.

    They are if similarly named files are numbered consecutively, or if one of the numbers is not a valid time. Unless
    the name is `dated` itself, numbers that all start with 00 are also a counter, except for a series of whole minutes.
    """
    match = _SIX_DIGITS.search(name)
    if match is None:
        return False
    try:
        series = _numbered_series(path.parent, path.parent.stat().st_mtime_ns)
    except OSError:
        series = {}
    counts, early = series.get(_split_around_number(path.name, match)) or _classify_series([int(match[0])])
    return counts or (early and not dated)


def _split_around_number(name: str, number: re.Match[str]) -> tuple[str, str]:
    return name[: number.start()], name[number.end() :]


@lru_cache(maxsize=64)
def _numbered_series(folder: Path, modified: int) -> dict[tuple[str, str], tuple[bool, bool]]:
    """Classify each group of names that differ only in six digits. `modified` invalidates the cache."""
    numbers = defaultdict[tuple[str, str], list[int]](list)
    for entry in folder.iterdir():
        if match := _SIX_DIGITS.search(entry.name):
            numbers[_split_around_number(entry.name, match)].append(int(match[0]))
    return {pattern: _classify_series(sorted(series)) for pattern, series in numbers.items()}


def _classify_series(numbers: list[int]) -> tuple[bool, bool]:
    """Return whether sorted numbers cannot be HHMMSS times, and whether they are small enough for a counter."""
    invalid = any(number >= 240_000 or number % 10_000 >= 6000 or number % 100 >= 60 for number in numbers)
    steps = [after - before for before, after in pairwise(numbers)]
    whole_minutes = bool(steps) and all(step % 100 == 0 for step in steps)
    return invalid or 2 * steps.count(1) > len(steps), numbers[-1] < 10_000 and not whole_minutes


def _last_path_parts(path: Path) -> str:
    return "/".join(path.parts[-MAX_DEPTH - 1 :])


def _as_datetime(match: re.Match[str]) -> datetime | None:
    with suppress(ValueError):
        return datetime(**{unit: int(value) for unit, value in match.groupdict().items()})  # type: ignore[arg-type]
    return None
