"""Exact seeking with PyAV. Runs only in the decoder process.

Decoding starts at a keyframe, and every frame from there on must have the timestamp and the pixel checksum that a
sequential pass recorded. Otherwise `SeekError` is raised before the frame is returned, and the caller reads from the
start of the file. Checking keyframes alone would not do: the H.265 and MJPEG decoders miss some damage and leave pixels
of arbitrary earlier frames in its place.

A provisional index has no checksums yet. They are recorded instead; see `features.video.confirmation`.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from itertools import chain, islice, repeat
from pathlib import Path
from typing import Any

import av
import numpy as np

from features.errors import FeaturesError, Transient
from features.utils.files.atomic import atomic_write
from features.utils.run_lengths import decode_runs
from features.video.decoding.decoding import open_video
from features.video.decoding.seek_points import frame_geometry, pixel_checksum
from features.video.decoding.seek_table import CHECKSUM_BYTES, SPAN_SUFFIX, SeekClock, SeekPoint
from features.video.decoding.timestamps import MAX_REORDER_FRAMES
from features.video.index import ProvisionalIndex
from features.video.pixels.display import Orientation
from features.video.pixels.frame_converter import FrameConverter
from features.video.read_log import log_frame
from features.video.scan_cache.signature import signature_of

# Seconds to seek ahead of a keyframe, tried in order. MPEG streams have no index, so a seek may land after its target.
SEEK_MARGINS = (0, 1, 10)

NumberedFrames = Iterator[tuple[int, Any]]


class SeekError(Exception):
    """A seek could not be verified. The message says why."""


class KeptVideo:
    """The video that was read last, kept open because opening an hour of video costs as much as decoding a window."""

    def __init__(self) -> None:
        self._stack = ExitStack()
        self._identity: object = None
        self._opened: tuple[Any, Any] = (None, None)

    @contextmanager
    def open(self, path: Path, threads: int, reuse: bool) -> Iterator[tuple[Any, Any]]:
        """Like `open_video`. With `reuse`, the video stays open unless an error occurs, and may be at any position."""
        identity = (signature_of(path), threads) if reuse else None
        if identity is None or identity != self._identity:
            self.close()
            self._opened, self._identity = self._stack.enter_context(open_video(path, threads)), identity
        try:
            yield self._opened
        except BaseException:
            self.close()
            raise
        if not reuse:
            self.close()

    def close(self) -> None:
        """Close the video, if any."""
        self._opened, self._identity = (None, None), None
        self._stack.close()


LAST_VIDEO = KeptVideo()


def read_spans(
    path: Path,
    numbers: Sequence[int],
    plan: Mapping[str, Any],
    beat: Callable[[], None],
    threads: int,
    levels: tuple[int, int] | None,
    size: tuple[int, int] | None = None,
) -> Iterator[np.ndarray]:
    """Yield the RGB frames with the given non-decreasing numbers. `plan` is from `features.video.reading.seek_plan`.

    For `levels` and `size`, see `FrameConverter.rgb`.

    Raises SeekError instead of yielding a frame that may differ from sequential decoding.
    """
    repeats = Counter(numbers)
    converter = None
    with LAST_VIDEO.open(path, threads, reuse=not plan["provisional"]) as (container, stream):
        for number, frame in _verified_frames(container, stream, plan, numbers[0] if numbers else 0, beat):
            converter = converter or FrameConverter(frame, Orientation(*plan["orientation"]), tuple(plan["size"]))
            if number in repeats:
                yield from repeat(converter.rgb(frame, levels, size), repeats[number])


def _verified_frames(
    container: Any, stream: Any, plan: Mapping[str, Any], first: int, beat: Callable[[], None]
) -> NumberedFrames:
    """Yield the frames of all spans that end after frame `first`."""
    clock, provisional = plan["clock"], plan["provisional"]
    for fields, runs, checksums in plan["spans"]:
        point = SeekPoint(*fields)
        times = decode_runs(runs)
        if point.frame + len(times) <= first:
            continue
        # A span from the first frame is the reference for all others, so it is read without a seek.
        from_start = provisional and point.frame == 0
        packets = container.demux(stream) if from_start else _packets_from(container, stream, point, clock, beat)
        frames = _check_timestamps(_decode(stream, packets, beat), point.frame, times, clock)
        if provisional:
            yield from _record_checksums(frames, ProvisionalIndex(*provisional))
        else:
            yield from _check_checksums(frames, bytes.fromhex(checksums), plan["full_rows"])


def _check_timestamps(frames: Iterator[Any], first: int, times: Sequence[int], clock: SeekClock) -> NumberedFrames:
    """Yield one intact frame per expected timestamp."""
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


def _check_checksums(frames: NumberedFrames, checksums: bytes, full_rows: bool) -> NumberedFrames:
    """Pass frames through, raising SeekError if one differs from its indexed checksum."""
    for position, (number, frame) in enumerate(frames):
        if not checksums.startswith(pixel_checksum(frame, full_rows), position * CHECKSUM_BYTES):
            raise SeekError(f"frame {number} differs from the indexed one")
        yield number, frame


def _record_checksums(frames: NumberedFrames, provisional: ProvisionalIndex) -> NumberedFrames:
    """Pass frames through, checking their geometry, and save their checksums at the end."""
    checksums = bytearray()
    stop = 0
    for number, frame in frames:
        if frame_geometry(frame) != provisional.geometry:
            raise SeekError(f"frame {number} differs in size or orientation from the first")
        checksum = pixel_checksum(frame)
        if provisional.log:
            log_frame(provisional.log, number - len(checksums) // CHECKSUM_BYTES, number, checksum)
        checksums += checksum
        stop = number + 1
        yield number, frame
    file = Path(provisional.folder, f"{stop - len(checksums) // CHECKSUM_BYTES}-{stop}{SPAN_SUFFIX}")
    try:
        with atomic_write(file) as temporary:
            temporary.write_bytes(checksums)
    except (OSError, FeaturesError) as error:  # any other error would be recorded as a fault of the video
        raise Transient(f"cannot save frame checksums: {error}") from None


def _decode(stream: Any, packets: Iterator[Any], beat: Callable[[], None]) -> Iterator[Any]:
    """Yield the frames from the first packet's keyframe onwards. The leading frames of an open GOP are dropped."""
    key = next(packets)
    frames = (frame for packet in chain([key], packets) for frame in stream.decode(packet))
    first = next((frame for frame in islice(frames, MAX_REORDER_FRAMES + 1) if frame.key_frame), None)
    if first is not None and first.pts == key.pts:
        for frame in chain([first], frames):
            beat()
            yield frame


def _packets_from(
    container: Any, stream: Any, point: SeekPoint, clock: SeekClock, beat: Callable[[], None]
) -> Iterator[Any]:
    """Seek, and return the packets from that of a seek point onwards."""
    for margin in SEEK_MARGINS:
        with suppress(av.FFmpegError):
            container.seek(point.stamp - round(margin / stream.time_base), stream=stream)
            packets = container.demux(stream)
            for packet in packets:
                beat()
                stamp = getattr(packet, clock)
                if packet.is_keyframe and stamp == point.stamp:
                    return chain([packet], packets)
                if packet.is_keyframe and stamp is not None and stamp > point.stamp:
                    break
    raise SeekError(f"keyframe {point.frame} was not found")
