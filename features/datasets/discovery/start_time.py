"""When a video began, by the clock on the wall before the camera: from its path, or from what an mp4 file says."""

import re
import struct
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import BinaryIO

from features.datasets.discovery.recorder_layouts import folder_date, hour_folder_time, is_counter, unix_time
from features.datasets.discovery.videos import is_video_name

# 08-53-00, 08.53.00, 085300; thousandths may follow if nothing else parts the digits. `PM` says that it counts to 12.
TIME = (
    r"(\d\d|(?<!\d)\d(?=[-_.:]\d\d[-_.:]\d\d[-_.\s]?[ap]\.?m(?![a-z]))|(?<=, )\d(?=\.))"
    r"([-_.: h]?)(\d\d)[-_.: m]?(\d\d)(?:(?<=\d{14})\d{3})?(?!\d)"
    r"(?:(?:[.,]\d{1,6})?[-_.\s]?(?P<half>[ap])\.?m(?![a-z]))?"
)
BETWEEN = r"(?:[-_. T]{0,3}|[ _]at[ _]|, )"
YEAR_FIRST = re.compile(rf"(?<!\d)(20\d\d)([-_.]?)(\d\d)\2(\d\d){BETWEEN}{TIME}", re.IGNORECASE)
YEAR_LAST = re.compile(rf"(?<!\d)(\d\d?)([-_.])(\d\d?)\2(20\d\d){BETWEEN}{TIME}", re.IGNORECASE)
# UniFi Protect always writes the month first: `Front Door - 2-9-2026, 11.21.12pm`.
_UNIFI = re.compile(r"\d\d?-\d\d?-20\d\d, \d\d?\.\d\d\.\d\d")
# A time after the name of a camera, in a folder with the date: `porch_08-53-00`. Six bare digits could be anything.
_LATER_TIME = re.compile(r"(?<=[a-z\d][-_ ])(?<!\d\d[-_.])\d\d?([-_.:])\d\d\1\d\d(?!\d)", re.IGNORECASE)
_HEADER_TOLERANCE = timedelta(minutes=1)
LONGEST = timedelta(days=1)  # from the first to the second time in a name, if they are beginning and end

EPOCH = datetime(1904, 1, 1, tzinfo=UTC)  # of mp4
FIRST_YEAR = 2000  # a camera whose clock was never set says 1904, 1970 or 1980
BOXES = 100  # of a file that are looked at
# Many cameras write when they closed the file. Of a short one, that is near enough to the beginning.
SHORT = 3600.0


def began(path: Path) -> str:
    """The local time at which a video began, such as `2026-12-24T08:53:00`; "" if nothing says it clearly.

    A name counts more than what the file says: recorders write local time into it, and copies keep it.
    """
    name = path.stem if is_video_name(path.name) else path.name
    path = path.absolute()
    named = _in_name(name)
    if is_counter(path, name, dated=named is not None):
        named, name = None, "-"
    # Some recorders have a folder for each day: `2026-12-24/08-53-00.mp4`.
    found = named or _in_name(f"{path.parent.name} {name}")
    if found is None:
        by_folders, header = _in_folders(path.parent / name), _in_file(path)
        # Start times are part of model keys, so a header that agrees with the folders is kept as it is.
        agree = by_folders and header and abs(by_folders - header) <= _HEADER_TOLERANCE
        found = header if agree else by_folders or header
    return found.isoformat(timespec="seconds") if found else ""


def _in_folders(path: Path) -> datetime | None:
    """The time that the folders and the name (without suffix) of a video give together."""
    if time := hour_folder_time(path):
        return time
    date = folder_date(path)
    if date is None or YEAR_FIRST.search(path.name) or YEAR_LAST.search(path.name):
        return None
    later = _LATER_TIME.search(path.name)
    times = (path.name, path.name[later.start() :] if later else "")
    return next(filter(None, (_in_name(f"{date:%Y-%m-%d} {time}") for time in times)), unix_time(path.name, date))


def _in_name(name: str) -> datetime | None:
    """The time in a name, or the first of two if the other can be the end. None if it can be read in two ways."""
    found = [match for pattern in (YEAR_FIRST, YEAR_LAST) for match in pattern.finditer(name)]
    times = [readings for match in sorted(found, key=re.Match.start) if (readings := _readings(match))]
    if not times or any(len(readings) > 1 for readings in times):
        return None
    first, *others = [min(readings) for readings in times]
    return first if len(others) < 2 and all(timedelta(0) <= other - first <= LONGEST for other in others) else None


def _readings(match: re.Match[str]) -> set[datetime]:
    """All times that the digits can mean: 03-04-2026 is in April or in March."""
    one, _, two, three, hour, _, minute, second, half = match.groups()
    if half and 1 <= int(hour) <= 12:
        hour = int(hour) % 12 + (12 if half in "pP" else 0)
    dates = [(one, two, three)] if match.re is YEAR_FIRST else [(three, two, one), (three, one, two)]
    if _UNIFI.match(match[0]) and int(one) <= 12:
        dates = [(three, one, two)]
    readings = set()
    for date in dates:
        with suppress(ValueError):
            readings.add(datetime(*map(int, (*date, hour, minute, second))))  # type: ignore[arg-type]
    return readings


def _in_file(path: Path) -> datetime | None:
    """The time in the header of an mp4 file, which is in UTC, by the clock of this computer's time zone."""
    if not path.is_file():
        return None
    with suppress(OSError, struct.error, OverflowError, ValueError), path.open("rb") as file:
        for kind, size in _boxes(file):
            if kind == b"moov":
                return next((_created(file) for inner, _ in _boxes(file, size) if inner == b"mvhd"), None)
    return None


def _boxes(file: BinaryIO, most: int | None = None) -> Iterator[tuple[bytes, int]]:
    """Kind and content size of each box from here on. The file stands at its content."""
    end = None if most is None else file.tell() + most
    for _ in range(BOXES):
        start = file.tell()
        if end is not None and start >= end:
            return
        size, kind = struct.unpack(">I4s", file.read(8))
        if size == 1:
            (size,) = struct.unpack(">Q", file.read(8))
        content = file.tell()
        if start + size < content:  # 0: it reaches to the end of the file
            return
        yield kind, start + size - content
        file.seek(start + size)


def _created(file: BinaryIO) -> datetime | None:
    """When a video began, from the content of its box `mvhd`; None if the clock was not set, or it may be the end."""
    kind = ">QQIQ" if file.read(4)[:1] == b"\1" else ">IIII"
    created, modified, scale, length = struct.unpack(kind, file.read(struct.calcsize(kind)))
    seconds = length / scale if scale else SHORT + 1
    closed_later = modified - created > seconds / 2
    if seconds > SHORT and not closed_later:
        return None
    found = datetime.fromtimestamp((EPOCH + timedelta(seconds=created)).timestamp())
    return found if found.year >= FIRST_YEAR else None
