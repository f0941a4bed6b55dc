"""The keyframes from which a video can be decoded exactly, and the choice of keyframes for a set of frames."""

from base64 import b64decode, b64encode
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from features.utils.run_lengths import decode_runs, encode_runs

SeekClock = Literal["pts", "dts"]
# Decoding this many unwanted frames is no slower than a seek.
MAX_SKIPPED_FRAMES = 2
CHECKSUM_BYTES = 2
SPAN_SUFFIX = ".crc16"  # of a file with the checksums of a span of frames


class SeekPoint(NamedTuple):
    """A keyframe: its frame number, and the timestamp of its packet in ticks."""

    frame: int
    stamp: int


@dataclass(frozen=True)
class SeekTable:
    """The seek points of an undamaged video whose timestamps identify every frame.

    clock      the timestamp of packets and decoded frames that `VideoIndex.seconds` is derived from
    origin     that timestamp of the first frame, in ticks
    points     seek points in increasing order
    checksums  `CHECKSUM_BYTES` per frame, computed from the pixels of a sequential decoding pass; empty in a
               provisional index
    full_rows  False in stored tables whose checksums cover one byte per pixel, which is only the left part of a row
               of deep or packed pixels
    """

    clock: SeekClock
    origin: int
    points: tuple[SeekPoint, ...]
    checksums: bytes
    full_rows: bool = True

    def point_before(self, frame: int) -> SeekPoint:
        """Return the last seek point at or before a frame, which must not precede the first point."""
        return self.points[bisect_right(self.points, frame, key=lambda point: point.frame) - 1]

    def checksums_of(self, start: int, stop: int) -> bytes:
        """Return the checksums of a range of frames."""
        return self.checksums[CHECKSUM_BYTES * start : CHECKSUM_BYTES * stop]

    def spans(self, numbers: Iterable[int]) -> list[tuple[SeekPoint, int]]:
        """Cover non-decreasing frame numbers with spans to decode, as (seek point, exclusive end)."""
        spans: list[tuple[SeekPoint, int]] = []
        for number in numbers:
            if spans and (number <= spans[-1][1] or self._is_near(number, spans[-1][1])):
                spans[-1] = (spans[-1][0], number + 1)
            else:
                spans.append((self.point_before(number), number + 1))
        return spans

    def _is_near(self, number: int, position: int) -> bool:
        """Return whether frame `number` is close enough to decode on from `position` instead of seeking."""
        return self.point_before(number).frame <= position + MAX_SKIPPED_FRAMES

    def to_json(self) -> dict[str, Any]:
        """Serialise the table compactly."""
        frames, stamps = zip(*self.points, strict=True)
        return {
            "clock": self.clock,
            "origin": self.origin,
            "frames": encode_runs(frames),
            "stamps": encode_runs(stamps),
            "checksums": b64encode(self.checksums).decode(),
            "full_rows": self.full_rows,
        }

    @classmethod
    def from_json(cls, value: Mapping[str, Any]) -> SeekTable:
        """Invert `to_json`."""
        points = zip(decode_runs(value["frames"]), decode_runs(value["stamps"]), strict=True)
        checksums = b64decode(value["checksums"])
        full_rows = value.get("full_rows", False)
        return cls(value["clock"], value["origin"], tuple(map(SeekPoint._make, points)), checksums, full_rows)
