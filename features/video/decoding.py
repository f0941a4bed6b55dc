"""Opens a video file with PyAV, and decodes every frame once, in order. Used only in the decoding process.

This was right on every file that was tried. PyAV is also the only reader that says where something is wrong and still
gives the good frames around that place (docs/video.md).
"""

from collections.abc import Iterator
from contextlib import contextmanager
from heapq import heappop, heappush
from math import inf
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from av.sidedata.sidedata import Type
from av.video.reformatter import VideoReformatter

from features.errors import SourceError, Transient
from features.utils.system import can_allocate
from features.video.colour import deep_pixels, is_deep, rgb24
from features.video.display import Position, pixel_aspect
from features.video.frame_limit import MAX_FRAME_PIXELS, oversize
from features.video.levels import to_rgb

# How a stored picture has to be turned and mirrored, so that it looks as players show it.

# A matrix may be rounded. Beyond this part of its largest number, the picture is turned by no quarter.
ROUNDED = 0.01


def position_of(frame: Any) -> Position:
    """The position that the container asks for, from the display matrix of a PyAV frame.

    Do not ask for every frame: a frame whose matrix was read stays in memory for a while.
    Some programs write a matrix of zeros. Players show such a picture as it is stored.

    Raises SourceError if the picture is turned by no quarter.
    """
    matrix = frame.side_data.get(Type.DISPLAYMATRIX)
    if matrix is None:
        return Position()
    # x on the screen is a * x + c * y in the stored picture, and y is b * x + d * y.
    a, b, _, c, d = np.frombuffer(matrix, np.int32)[:5].tolist()
    straight, crossed = abs(a) + abs(d), abs(b) + abs(c)
    if min(straight, crossed) > ROUNDED * max(straight, crossed):
        raise SourceError(
            f"the picture is turned by {-round(frame.rotation)} degrees, only quarter turns are read; re-encode it"
        )
    return Position(True, c < 0, b < 0) if crossed > straight else Position(False, a < 0, d < 0)


class Screen:
    """Shows the frames of one stream as players do."""

    def __init__(self, first: Any) -> None:
        """`first` is any frame of the stream (PyAV). Raises SourceError as `position_of`."""
        self.position = position_of(first)
        # One converter for all frames takes a third of the time of a new one for each.
        self._converter = VideoReformatter()

    def rgb(self, frame: Any, levels: tuple[int, int] | None = None) -> np.ndarray:
        """uint8 (height, width, 3) RGB of a frame, with its colour tags and its position applied.

        `levels` are the 16-bit values that become 0 and 255.
        """
        pixels = to_rgb(self.deep(frame), levels) if levels else rgb24(frame, self._converter)
        return self.position.orient(pixels)

    def deep(self, frame: Any) -> np.ndarray:
        """Return the 16-bit values of a frame as it is stored, see `deep_pixels`."""
        return deep_pixels(frame, self._converter)

    def aspect(self, stream: Any) -> tuple[int, int]:
        """Return the width and height of a pixel of the upright frame."""
        across, down = aspect_of(stream)
        return (down, across) if self.position.swapped else (across, down)


def aspect_of(stream: Any) -> tuple[int, int]:
    """Return the width and height of a stored pixel. The container's tag takes precedence over the codec's."""
    return pixel_aspect(stream.sample_aspect_ratio, stream.height, stream.width)


NO_PICTURES = "not a video, it has no picture stream; replace or remove it"
# Each thread keeps frames in memory, and beyond some they gain little.
MOST_THREADS = 8
# Pixels of the frames that all threads decode at once: eight frames of 4K, or two of 8K.
THREADED_PIXELS = 8 * 4096 * 2160
# After an error, this much must still be allocatable, or the error is put down to a lack of memory.
SPARE_BYTES, SPARE_BYTES_PER_PIXEL = 32 << 20, 8
# A codec and a container in which several threads may give a damaged frame other pixels, and say nothing.
ALONE = {"hevc", "mpegts"}
# Without this list, FFmpeg opens text as animation and pictures as videos, and follows playlists to other files.
FORMATS = (
    "mov,mp4,m4a,3gp,3g2,mj2,matroska,webm,avi,mpeg,mpegts,mpegvideo,m4v,h264,hevc,obu,av1,ivf,vc1,h263,mjpeg,"
    "yuv4mpegpipe,asf,flv,live_flv,ogg,mxf,nut,rm,dv,gif,wtv,dhav"
)


@contextmanager
def opened(path: Path, threads: int = 1, *, counted: bool = False) -> Iterator[tuple[Any, Any]]:
    """The container of a video file and its pictures' stream, as `pictures_of` (PyAV objects).

    Several threads give the same frames, but lose some before a damaged place: see `Decoding.anew`. Frames that are
    only `counted` are not smoothed, which saves a third of the time. 16-bit frames always are: their range is measured.

    Raises SourceError if the file is not a video, and Transient if the machine cannot read it.
    """
    options = {"format_whitelist": FORMATS, "protocol_whitelist": "file"}
    try:
        container = av.open(f"file:{path.absolute()}", options=options)
    except (av.FFmpegError, ValueError) as error:
        _raise_transient(path, error)
        text = "its format is none that is read as video" if isinstance(error, av.ArgumentError) else _text(error)
        raise SourceError(f"{path}: not a video that can be read ({text}); replace or remove it") from None
    with container:
        stream = pictures_of(container)
        if stream is None:
            unknown = any(each.codec_context is None for each in container.streams.video)
            problem = "its pictures have a codec that FFmpeg lacks; convert it" if unknown else NO_PICTURES
            raise SourceError(f"{path}: {problem}")
        if problem := oversize(stream.width, stream.height):
            raise SourceError(f"{path}: {problem}; scale the video down")
        stream.codec_context.thread_count = 1
        rough = counted and not is_deep(stream.codec_context.format)
        options = {"skip_loop_filter": "all", "skip_idct": "all"} if rough else {}
        # For a stream that grows beyond the size in its header. FFmpeg counts the padding of a frame, too.
        options["max_pixels"] = str(MAX_FRAME_PIXELS * 9 // 8)
        threads = min(threads, MOST_THREADS, THREADED_PIXELS // max(1, stream.width * stream.height))
        if threads > 1 and ALONE.isdisjoint((stream.codec_context.name, container.format.name)):
            options["err_detect"] = "explode"
            stream.codec_context.thread_type = "FRAME"
            stream.codec_context.thread_count = threads
        stream.codec_context.options = options
        yield container, stream


def pictures_of(container: Any) -> Any:
    """The stream that players show: the one that the container calls its default; of several, or of none, the largest.

    None if there is no stream of pictures.
    """
    streams = all_pictures(container)
    chosen = [stream for stream in streams if stream.disposition & av.stream.Disposition.default]
    return max(chosen or streams, key=lambda stream: stream.width * stream.height, default=None)


def all_pictures(container: Any) -> list[Any]:
    """All streams of pictures that can be decoded, without the covers that players list."""
    cover = av.stream.Disposition.attached_pic
    return [stream for stream in container.streams.video if stream.codec_context and not stream.disposition & cover]


def _raise_transient(path: Path, error: Exception) -> None:
    """Raise MemoryError or Transient if the machine caused the error: memory, permissions, a file that is gone."""
    if isinstance(error, MemoryError):
        raise error
    if isinstance(error, PermissionError | FileNotFoundError | InterruptedError | TimeoutError):
        raise Transient(f"{path}: could not be read on ({_text(error)}); start again") from None


def _text(error: Exception) -> str:
    """FFmpeg's message on one line, without path and error number."""
    return " ".join(str(getattr(error, "strerror", None) or error).split())


class Packet(NamedTuple):
    """What the container says of a packet: when its frame is shown and when it is decoded, in ticks."""

    number: int
    shown: int | None
    decoded: int | None
    key: bool


class Decoding:
    """One pass over a video stream, in order.

    packets  all packets so far. The `opaque` of a frame is its packet, if one thread decodes
    lost     numbers of the packets that could not be decoded
    screen   shows the frames; it is there with the first of them
    sound    the number of frames with which earlier versions ended, at the first damage; None if they did not
    problem  why there are no frames from some place on; "" if nothing is wrong
    anew     True if several threads met something that is not sound. They patch it up in another way than one thread
             does, or lose frames around it. So they stop there, and one thread has to begin anew
    """

    def __init__(self, path: Path, container: Any, stream: Any) -> None:
        self.packets: list[Packet] = []
        self.lost: list[int] = []
        self.screen: Screen
        self.sound: int | None = None
        self.problem = ""
        self.anew = False
        self._path, self._container, self._stream = path, container, stream
        self._threaded = stream.codec_context.thread_count > 1
        self._stream.codec_context.copy_opaque = not self._threaded
        self._ordered = container.format.name != "avi"  # which has no time stamps
        self._pixels = stream.width * stream.height
        self._count = 0
        self._trouble = ""
        self._due: list[float] = []  # when the frames are shown that several threads still have, the next one first

    def frames(self) -> Iterator[Any]:
        """All good frames (PyAV objects), also those behind a damaged place.

        Raises Transient if the machine cannot read on.
        """
        first, last, shown = None, -1, (None, None)
        for frame in self._decoded():
            if self._threaded and not self._is_next(frame):
                self.anew = True
                return
            if first is None:
                first, self.screen = (frame.width, frame.height, frame.rotation), Screen(frame)
            # H.264 may say the position with the first frame alone.
            if (frame.width, frame.height, frame.rotation or first[2]) != first:
                self.problem = f"frame {self._count} is of another size or position than those before"
                self.anew = self._threaded
                return
            if self.lost and self._ordered and _is_late(frame, shown):  # as decoders do behind damage
                self.lost += [frame.opaque.number] if frame.opaque else []
                continue
            if self.sound is None and frame.rotation != first[2]:
                self.sound = self._count
            yield frame
            self._count, shown = self._count + 1, (frame.pts, frame.dts)
            last = max(last, frame.opaque.number if frame.opaque else 0)
        if self._count and self.lost and max(self.lost) > last:
            self.problem = f"decoding ended after {self._count} frames: {self._trouble}"
        self.anew = self._threaded and bool(self.lost or self._due)

    def _is_next(self, frame: Any) -> bool:
        """Whether a frame is sound, and none before it is lost. Then each packet gives one, in the order of time."""
        sound = not (self.lost or frame.is_corrupt) and bool(self._due)
        return sound and heappop(self._due) == frame.pts

    def _decoded(self) -> Iterator[Any]:
        try:
            for packet in self._container.demux(self._stream):
                self._inspect(packet)
                yield from self._frames_of(packet)
        except av.FFmpegError as error:  # the file ends in the middle of something
            _raise_transient(self._path, error)
            self._lose(error)
            yield from self._frames_of(None)

    def _frames_of(self, packet: Any) -> list[Any]:
        """The frames that a packet gives; for None those that are left in the decoder."""
        try:
            return list(self._stream.decode(packet))
        except av.FFmpegError as error:
            if not (self._threaded or isinstance(error, av.InvalidDataError)):
                raise
            self._lose(error)
            return []

    def _lose(self, error: Exception) -> None:
        # FFmpeg's decoders report many failed allocations as invalid data. Several threads start again as one.
        if not self._threaded and not can_allocate(SPARE_BYTES + SPARE_BYTES_PER_PIXEL * self._pixels):
            raise MemoryError from error
        self.lost.append(len(self.packets) - 1)
        self._trouble = _text(error)
        if self.sound is None and self._count:
            self.sound = self._count

    def _inspect(self, packet: Any) -> None:
        if not packet.size:
            return
        self.packets.append(Packet(len(self.packets), packet.pts, packet.dts, packet.is_keyframe))
        if self._threaded:
            heappush(self._due, -inf if packet.pts is None else packet.pts)
        else:  # a thread that frees a Python object can wait for ever for Python, which waits for the thread
            packet.opaque = self.packets[-1]


def _is_late(frame: Any, before: tuple[int | None, int | None]) -> bool:
    """Whether a frame comes after one that is shown later. If decoding begins to count anew, too, it does not."""
    stamps = (frame.pts, frame.dts, *before)
    return None not in stamps and frame.pts < before[0] and frame.dts >= before[1]
