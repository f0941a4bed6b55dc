"""Indexing of a source by decoding, counting and timing every frame. Runs only in the decoder process."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import av

from features.errors import SourceError
from features.utils.safe_read import refuse_pointer
from features.video.colour import is_deep
from features.video.decoding import Decoding, all_pictures, aspect_of, opened
from features.video.display import EXIF_POSITIONS, SQUARE, Display, stretched_size
from features.video.frame_names import Frames
from features.video.header import IMAGES, Header
from features.video.images import ImageHeader, are_copies, read_image_header, read_samples, some
from features.video.index import Index, corrected, seconds_of
from features.video.legacy import correction
from features.video.levels import LevelMeter
from features.video.source import frames_in, list_images, source_digest, unreadable
from features.video.timestamps import Shown, times_of

TIME_BASE = (1, 25)


def index_images(folder: Path, digest: str, beat: Callable[[], None]) -> Index:
    """Index a folder of images. Images that cannot be decoded count as missing frames.

    Frames are timed at 25 fps by their numbers, so a missing frame leaves a gap.

    Raises SourceError if no image can be decoded, if the sizes differ, or if there are several image series.
    """
    first: ImageHeader | None = None
    orientations: set[int] = set()
    meter = LevelMeter()
    problem = ""
    numbers: list[int] = []
    listing = frames_in(folder)
    _require_one_series(folder, listing)
    for number, image in listing.numbered().items():
        beat()
        try:
            header, pixels = read_samples(folder / image)
        except OSError as error:
            raise unreadable(folder / image, error) from None
        except ValueError as error:
            problem = problem or f"{image} cannot be decoded: {error}"
            continue
        first = first or header
        _require_same_size(folder / image, header, first)
        orientations.add(header.orientation)
        if header.deep:
            meter.add(pixels)
        numbers.append(number)
        problem = ""
    if first is None:
        raise SourceError(f"{folder}: no frames, {problem}; replace or remove it")
    missing = sorted(set(range(numbers[-1])).difference(numbers))
    index = Index(
        digest=corrected(digest) if missing or listing.moved else digest,
        reader="images",
        frames=len(numbers),
        height=first.height,
        width=first.width,
        rotation=0,
        seconds=tuple(seconds_of(number - numbers[0], TIME_BASE) for number in numbers),
        key_frames=tuple(range(len(numbers))),
        problem=problem,
        clock="none",
        time_base=TIME_BASE,
        missing=tuple(missing),
        correction="gaps between images were closed"
        if missing
        else "images had another order"
        if listing.moved
        else "",
    )
    display = Display(() if orientations == {1} else tuple(sorted(orientations)), levels=meter.levels())
    return index.with_display(display, *_upright_size(first))


def _upright_size(header: ImageHeader) -> tuple[int, int]:
    swapped = EXIF_POSITIONS[header.orientation].swapped
    return (header.width, header.height) if swapped else (header.height, header.width)


def _require_same_size(image: Path, header: ImageHeader, first: ImageHeader) -> None:
    (height, width), expected = _upright_size(header), _upright_size(first)
    if (height, width) == expected:
        return
    sizes = f"{width}x{height} pixels, but the previous images are {expected[1]}x{expected[0]}"
    if header[:2] == first[:2]:
        raise SourceError(
            f"{image}: {sizes}, because its EXIF orientation is {header.orientation} instead of {first.orientation}; "
            "give all images of the video the same orientation tag"
        )
    raise SourceError(f"{image}: {sizes}; all images of a video must have the same size")


def _require_one_series(folder: Path, listing: Frames) -> None:
    """Raise SourceError if several image series could be the video. Copies in other formats are allowed.

    Only indexing checks this, so the digest and the frame listing do not depend on the outcome.
    """
    chosen = set(listing.names)
    video, *others = sorted(listing.series, key=lambda series: chosen.isdisjoint(series.values())) or [{}]
    for other in others:
        pairs = [(folder / video[number], folder / other[number]) for number in sorted(video.keys() & other.keys())]
        if not chosen.isdisjoint(other.values()) or not all(are_copies(*pair) for pair in some(pairs)):
            one, another = next(iter(video.values())), next(iter(other.values()))
            raise SourceError(
                f"{folder}: {one} and {another} belong to two image series, either of which could be the video; "
                "move one series to another folder"
            )


Beat = Callable[[], None]
HEAD = 4096
MATROSKA_SEGMENT = bytes.fromhex("1853806701")
# Ignore a declared size beyond this multiple of the real one: recorders that lose power leave garbage there.
MOST_PROMISED = 100


def probe(path: Path, beat: Beat) -> Index:
    """Index a video file or image folder by decoding all of it. Raises SourceError if nothing can be decoded."""
    digest = source_digest(path, beat)
    for file in list_images(path) if path.is_dir() else [path]:
        refuse_pointer(file)
    return index_images(path, digest, beat) if path.is_dir() else _probe_video(path, digest, beat)


def stated(path: Path) -> tuple[int, int, int]:
    """Return (frames, height, width) from a source's header, without decoding. The values may be wrong.

    Raises SourceError if it is neither a video nor a folder of images.
    """
    return header_of(path)[:3]


def header_of(path: Path) -> Header:
    """Read the header of a video, or the first image of a folder. Raises SourceError if it is neither."""
    if path.is_dir():
        images = list_images(path)
        height, width = _upright_size(read_image_header(images[0]))
        return Header(len(images), height, width, 25.0, IMAGES)
    with opened(path) as (container, stream):
        fps = float(stream.average_rate or 25)
        frames = stream.frames or round((container.duration or 0) / av.time_base * fps)
        height, width = stretched_size(stream.height, stream.width, aspect_of(stream))
        return Header(frames, height, width, fps, stream.codec_context.name)


def may_need_display(path: Path, beat: Beat) -> bool:
    """Return whether a source's headers suggest that it needs display adjustments.

    Raises SourceError if it is neither a video nor a folder of images.
    """
    if not path.is_dir():
        with opened(path) as (_, stream):
            return is_deep(stream.codec_context.format) or aspect_of(stream) != SQUARE
    for image in list_images(path):
        beat()
        try:
            with suppress(ValueError):  # a missing frame
                header = read_image_header(image)
                if header.deep or header.orientation != 1:
                    return True
        except OSError as error:
            raise unreadable(image, error) from None
    return False


def measure_levels(path: Path) -> tuple[int, int] | None:
    """Measure the 16-bit range of a video file without indexing it. Raises SourceError if it is not a video."""
    meter = LevelMeter()
    with opened(path) as (container, stream):
        decoding = Decoding(path, container, stream)
        for frame in decoding.frames():
            meter.add(decoding.screen.deep(frame))
    return meter.levels()


@dataclass
class _FrameLog:
    """The per-frame data collected in one decoding pass. `first` is the first PyAV frame."""

    frames: list[Shown] = field(default_factory=list)
    keys: list[int] = field(default_factory=list)
    damaged: list[int] = field(default_factory=list)
    first: Any = None

    def add(self, number: int, frame: Any) -> None:
        self.frames.append(Shown(frame.pts, frame.dts, frame.opaque))
        self.first = self.first or frame
        if frame.is_corrupt:
            self.damaged.append(number)
        if frame.key_frame or number == 0:
            self.keys.append(number)


def _probe_video(path: Path, digest: str, beat: Beat) -> Index:
    """Index a video file. Uses one thread, because threaded decoding may miss damaged frames.

    Raises SourceError if it is not a video or no frame can be decoded.
    """
    collected, meter = _FrameLog(), None
    with opened(path, counted=True) as (container, stream):
        decoding = Decoding(path, container, stream)
        for number, frame in enumerate(decoding.frames()):
            beat()
            collected.add(number, frame)
            if number == 0 and is_deep(frame.format):
                meter = LevelMeter()
            if meter:
                meter.add(decoding.screen.deep(frame))
        if not collected.frames:
            reason = decoding.problem or "nothing can be decoded"
            raise SourceError(f"{path}: no frames, {reason}; replace or remove it")
        times, orientation = times_of(collected.frames, decoding, stream), decoding.screen.position
        height, width = decoding.screen.rgb(collected.first).shape[:2]
        index = Index(
            digest=digest,
            reader="pyav",
            frames=len(times.ticks),
            height=height,
            width=width,
            rotation=orientation.clockwise,
            seconds=tuple(seconds_of(tick, times.base) for tick in times.ticks),
            key_frames=tuple(collected.keys),
            problem=decoding.problem or _describe_truncation(path),
            clock=times.clock,
            time_base=times.base,
            damaged=tuple(collected.damaged),
            mirrored=orientation.mirrored,
            missing=times.missing,
        )
        if misreading := correction(
            index, [frame.stamp for frame in collected.frames], decoding.sound, stream, all_pictures(container)[0]
        ):
            index = replace(index, digest=corrected(digest), correction=misreading)
        display = Display(aspect=decoding.screen.aspect(stream), levels=meter.levels() if meter else None)
    return index.with_display(display, *stretched_size(height, width, display.aspect))


def _describe_truncation(path: Path) -> str:
    """Describe the truncation of a file that is shorter than its header declares, or return "".

    The Matroska and AVI demuxers do not report this.
    """
    with path.open("rb") as file:
        head = file.read(HEAD)
    declared = 0
    if head.startswith(b"RIFF"):
        declared = int.from_bytes(head[4:8], "little") + 8
    elif (begin := head.find(MATROSKA_SEGMENT)) >= 0:  # the size has seven bytes; all ones means unknown
        begin += len(MATROSKA_SEGMENT)
        declared = int.from_bytes(head[begin : begin + 7], "big") + begin + 7
    actual = path.stat().st_size
    if not actual < declared < MOST_PROMISED * actual:
        return ""
    return f"the file is truncated to {actual / 1000:,.0f} of {declared / 1000:,.0f} kB"
