"""What earlier versions made of a video. One that they read wrongly gets another digest, and so new features.

All other videos keep theirs.
"""

import struct
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from io import SEEK_END
from itertools import pairwise
from pathlib import Path
from typing import Any, BinaryIO

from features.video.index import Index, seconds_of
from features.video.source import frames_in

HEAD = 4096
# How a Matroska file says that a track holds pictures (matroska.org, element TrackType).
MATROSKA_PICTURES = b"\x83\x81\x01"


def correction(index: Index, stamps: Sequence[int | None], sound: int | None, stream: Any, first: Any) -> str:
    """What earlier versions got wrong in a video, in a few words; "" if nothing.

    stamps  the frames' own time stamps, by which alone they went
    sound   the number of frames before the first damage, at which they stopped; None if there is none
    first   the first stream of pictures, which they took; `stream` is the right one (PyAV objects)
    """
    wrong = {
        "another stream of the file was read": first.index != stream.index,
        "the picture was turned, not mirrored": index.mirrored,
        "it ended at the first damage": sound not in (None, index.frames),
        "frames were shown at other times": _former_seconds(stamps, stream) != index.seconds,
        "gaps were filled": bool(index.gaps),
        "frames that are missing at the beginning were not counted": bool(index.missing),
    }
    return next((text for text, holds in wrong.items() if holds), "")


def _former_seconds(stamps: Sequence[int | None], stream: Any) -> tuple[float, ...]:
    base, rate = stream.time_base, stream.average_rate or Fraction(25)
    known = [stamp for stamp in stamps if stamp is not None]
    if base and len(known) == len(stamps) and all(one <= other for one, other in pairwise(known)):
        return tuple(seconds_of(stamp - known[0], (base.numerator, base.denominator)) for stamp in known)
    return tuple(seconds_of(number, (rate.denominator, rate.numerator)) for number in range(len(stamps)))


def doubtful(path: Path, line: Mapping[str, Any]) -> bool:
    """Whether an earlier version may have read a source wrongly, by its `line` in the scan cache.

    It may have been right all the same. So this looks at little, and at nothing but the header of the file.
    """
    index = line.get("index")
    if index is None:
        return "problem" in line
    if index["problem"] or index["clock"] == "frame rate":
        return True
    if path.is_dir():
        found = frames_in(path)
        # They read all images: also masks, and several series as one.
        return bool(found.missing or found.moved) or index["frames"] > min(map(len, (found.names, *found.series)))
    steady = len(index["seconds"].get("runs", ())) == 1
    with suppress(OSError, struct.error), path.open("rb") as file:
        begin = file.read(HEAD)
        return (
            (not steady and (begin.startswith(b"RIFF") or bool(Index.from_json(index).gaps)))
            or begin.count(MATROSKA_PICTURES) > 1
            or (begin[4:8] == b"ftyp" and _odd_tracks(file))
        )
    return False


def _odd_tracks(file: BinaryIO) -> bool:
    """Whether an mp4 file has several tracks of pictures, or a mirrored one."""
    headers = [
        file.read(92)
        for moov in _boxes(file, b"moov", (0, file.seek(0, SEEK_END)))
        for track in _boxes(file, b"trak", moov)
        for begin, _ in _boxes(file, b"tkhd", track)
        if file.seek(begin) >= 0
    ]
    # The matrix, then width and height; the times before them take more room in version 1.
    found = [struct.unpack(">11i", header[start:][:44]) for header in headers if (start := 52 if header[0] else 40)]
    pictures = [numbers for numbers in found if numbers[9] and numbers[10]]
    return len(pictures) > 1 or any(a * d < b * c for a, b, _, c, d, *_ in pictures)


def _boxes(file: BinaryIO, kind: bytes, inside: tuple[int, int]) -> Iterator[tuple[int, int]]:
    """Where the content of each box of a kind begins and ends, among those that lie `inside` another."""
    place, end = inside
    while place + 8 <= end:
        file.seek(place)
        size, found = struct.unpack(">I4s", file.read(8))
        begin = place + 8
        if size == 1:
            size, begin = struct.unpack(">Q", file.read(8))[0], place + 16
        after = place + size if size else end
        if after < begin:
            return
        if found == kind:
            yield begin, min(after, end)
        place = after
