"""Exact seeking with PyAV. Runs only in the decoder process.

Decoding starts at a keyframe, and every frame from there on must have the timestamp and the pixel checksum that a
sequential pass recorded. Otherwise `SeekError` is raised before the frame is returned, and the caller reads from the
start of the file. Checking keyframes alone would not do: the H.265 and MJPEG decoders miss some damage and leave pixels
of arbitrary earlier frames in its place.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any

import av
import numpy as np

from features.utils.run_lengths import decode_runs
from features.video.decoding import open_video
from features.video.display import Orientation
from features.video.frame_converter import FrameConverter
from features.video.seek_points import pixel_checksum
from features.video.seek_table import CHECKSUM_BYTES, SeekClock, SeekPoint
from features.video.timestamps import MAX_REORDER_FRAMES

# Seconds to seek ahead of a keyframe, tried in order. MPEG streams have no index, so a seek may land after its target.
SEEK_MARGINS = (0, 1, 10)


class SeekError(Exception):
    """A seek could not be verified. The message says why."""


def read_spans(
    path: Path,
    numbers: Sequence[int],
    plan: Mapping[str, Any],
    beat: Callable[[], None],
    threads: int,
    levels: tuple[int, int] | None,
) -> Iterator[np.ndarray]:
    """Yield the RGB frames with the given non-decreasing numbers. `plan` is from `features.video.reading.seek_plan`.

    Raises SeekError instead of yielding a frame that may differ from sequential decoding.
    """
    repeats, converter = Counter(numbers), None
    with open_video(path, threads) as (container, stream):
        for fields, runs, checksums in plan["spans"]:
            point, times = SeekPoint(*fields), decode_runs(runs)
            if point.frame + len(times) <= numbers[0]:
                continue
            frames = _decode_from(container, stream, point, plan["clock"], beat)
            for number, frame in _verify(frames, point.frame, times, plan["clock"]):
                offset = 2 * CHECKSUM_BYTES * (number - point.frame)
                if pixel_checksum(frame).hex() != checksums[offset : offset + 2 * CHECKSUM_BYTES]:
                    raise SeekError(f"frame {number} differs from the indexed one")
                converter = converter or FrameConverter(frame, Orientation(*plan["orientation"]))
                if number in repeats:
                    yield from repeat(converter.rgb(frame, levels), repeats[number])


def _verify(frames: Iterator[Any], first: int, times: Sequence[int], clock: SeekClock) -> Iterator[tuple[int, Any]]:
    """Yield one (number, frame) per expected timestamp."""
    for number, time in enumerate(times, first):
        try:
            frame = next(frames, None)
        except av.FFmpegError as error:
            raise SeekError(f"frame {number} cannot be decoded: {error.strerror}") from None
        if frame is None or frame.is_corrupt:
            raise SeekError(f"frame {number} is {'missing' if frame is None else 'damaged'}")
        stamp = getattr(frame, clock)
        if stamp != time and not (stamp is None and clock == "dts"):  # frames flushed at the end have no DTS
            raise SeekError(f"frame {number} has an unexpected timestamp")
        yield number, frame


def _decode_from(
    container: Any, stream: Any, point: SeekPoint, clock: SeekClock, beat: Callable[[], None]
) -> Iterator[Any]:
    """Yield the frames from a seek point onwards. The leading frames of an open GOP are dropped."""
    key, packets = _find_packet(container, stream, point, clock, beat)
    frames = (frame for packet in chain([key], packets) for frame in stream.decode(packet))
    first = next((frame for frame in islice(frames, MAX_REORDER_FRAMES + 1) if frame.key_frame), None)
    if first is None or first.pts != key.pts:
        raise SeekError(f"keyframe {point.frame} cannot be decoded")
    for frame in chain([first], frames):
        beat()
        yield frame


def _find_packet(
    container: Any, stream: Any, point: SeekPoint, clock: SeekClock, beat: Callable[[], None]
) -> tuple[Any, Iterator[Any]]:
    """Return the packet of a seek point and an iterator over the packets after it."""
    for margin in SEEK_MARGINS:
        try:
            container.seek(point.stamp - round(margin / stream.time_base), stream=stream)
        except av.FFmpegError:
            continue
        packets = container.demux(stream)
        for packet in packets:
            beat()
            stamp = getattr(packet, clock)
            if packet.is_keyframe and stamp == point.stamp:
                return packet, packets
            if packet.is_keyframe and stamp is not None and stamp > point.stamp:
                break
    raise SeekError(f"keyframe {point.frame} was not found")
