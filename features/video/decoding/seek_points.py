"""Collection of seek points while a video is indexed. Runs only in the decoder process."""

import zlib
from collections import Counter
from collections.abc import Sequence
from functools import cache
from itertools import pairwise
from typing import Any

import numpy as np
from av.video.format import VideoFormat
from av.video.frame import PictureType

from features.video.decoding.decoding import Packet
from features.video.decoding.seek_table import CHECKSUM_BYTES, SeekClock, SeekPoint, SeekTable
from features.video.decoding.timestamps import MAX_REORDER_FRAMES, FrameTimestamps

# Minimum distance between seek points, in frames. It keeps the table of an all-intra video small.
MIN_POINT_DISTANCE = 4
# Decoding errors affect whole blocks of at least 8x8 pixels. An odd step samples both fields of interlaced video.
CHECKSUM_ROW_STEP = 7


def pixel_checksum(frame: Any, full_rows: bool = True) -> bytes:
    """Return a truncated CRC-32 of a PyAV frame's planes, size, pixel format and colour tags.

    Without `full_rows`, it takes one byte per pixel of a row; see `SeekTable.full_rows`.
    """
    tags = (frame.width, frame.height, frame.format.name, int(frame.colorspace), int(frame.color_range))
    checksum = zlib.crc32(repr(tags).encode())
    for plane, size in zip(frame.planes, _row_bytes(frame.format.name, frame.width), strict=False):
        if plane.line_size > 0:  # not a palette, and not stored bottom-up
            rows = np.frombuffer(plane, np.uint8, plane.height * plane.line_size).reshape(plane.height, -1)
            checksum = zlib.crc32(rows[::CHECKSUM_ROW_STEP, : size if full_rows else plane.width].tobytes(), checksum)
    return checksum.to_bytes(4)[:CHECKSUM_BYTES]


@cache
def _row_bytes(pixel_format: str, width: int) -> tuple[int, ...]:
    """Return the bytes of pixels in a row of each plane. The padding after them holds arbitrary values."""
    layout = VideoFormat(pixel_format, width, 1)
    if not layout.is_planar:
        return (width * layout.padded_bits_per_pixel // 8,)
    sizes: Counter[int] = Counter()
    for component in layout.components:
        sizes[component.plane] += component.width * -(-component.bits // 8)
    return tuple(sizes[plane] for plane in sorted(sizes))


def frame_geometry(frame: Any) -> str:
    """Describe the size and rotation of a PyAV frame."""
    return f"{frame.width}x{frame.height} at {frame.rotation}"


def is_entry_point(frame: Any) -> bool:
    """Return whether both the container and the decoder regard a frame as a keyframe.

    The recovery points of periodic intra refresh are flagged as keyframes too, but are not intra-coded.
    """
    return bool(frame.key_frame and frame.opaque and frame.opaque.key and frame.pict_type == PictureType.I)


class SeekPointLog:
    """The seek points and checksums of a video, collected from all its frames in order."""

    def __init__(self) -> None:
        self._keyframes: list[tuple[int, Packet]] = []
        self._checksums = bytearray()

    def add(self, number: int, frame: Any) -> None:
        """Record the next frame's checksum, and keep it as a seek point if it qualifies."""
        self._checksums += pixel_checksum(frame)
        if is_entry_point(frame) and (not self._keyframes or number >= self._keyframes[-1][0] + MIN_POINT_DISTANCE):
            self._keyframes.append((number, frame.opaque))

    def table(self, frames: Sequence[FrameTimestamps], ticks: Sequence[int]) -> SeekTable | None:
        """Build the table, or return None if timestamps do not identify the frames. `ticks` are the indexed times."""
        if not self._keyframes or any(one >= other for one, other in pairwise(ticks)):
            return None
        if _match([frame.stamp for frame in frames], ticks, 0):
            return self._build("pts", frames[0].stamp)
        if _match([frame.decoded for frame in frames], ticks, MAX_REORDER_FRAMES):
            return self._build("dts", frames[0].decoded)
        return None

    def _build(self, clock: SeekClock, origin: int | None) -> SeekTable | None:
        """Build a seek table from the keyframes' PTS or DTS, or return None if they have none."""
        points = [
            SeekPoint(number, stamp)
            for number, packet in self._keyframes
            if (stamp := packet.shown if clock == "pts" else packet.decoded) is not None
        ]
        if not points or origin is None:
            return None
        return SeekTable(clock, origin, tuple(points), bytes(self._checksums))


def _match(stamps: Sequence[int | None], ticks: Sequence[int], flushed: int) -> bool:
    """Return whether the timestamps equal `ticks` plus an offset. The last `flushed` ones may be unknown."""
    origin = stamps[0]
    return origin is not None and all(
        stamp == origin + tick or (stamp is None and number >= len(ticks) - flushed)
        for number, (stamp, tick) in enumerate(zip(stamps, ticks, strict=True))
    )
