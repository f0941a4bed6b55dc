"""Makes the index of a source: decodes, counts and times every frame once. Used only in the decoding process."""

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

# Makes the index of a folder of images. Used only in the decoding process.

TIME_BASE = (1, 25)


def index_images(folder: Path, digest: str, beat: Callable[[], None]) -> Index:
    """The index of a folder of images. Images that cannot be decoded are missing frames.

    Its frames are shown 25 times a second by their numbers. So the time of a missing frame is left free.

    Raises SourceError if no image can be decoded, if one has another size, or if there are several series of images.
    """
    first: ImageHeader | None = None
    orientations: set[int] = set()
    meter = LevelMeter()
    problem = ""
    shown: list[int] = []
    listed = frames_in(folder)
    _require_one_series(folder, listed)
    for number, image in listed.numbered().items():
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
        shown.append(number)
        problem = ""
    if first is None:
        raise SourceError(f"{folder}: no frames, {problem}; replace or remove it")
    missing = sorted(set(range(shown[-1])).difference(shown))
    index = Index(
        digest=corrected(digest) if missing or listed.moved else digest,
        reader="images",
        frames=len(shown),
        height=first.height,
        width=first.width,
        rotation=0,
        seconds=tuple(seconds_of(number - shown[0], TIME_BASE) for number in shown),
        key_frames=tuple(range(len(shown))),
        problem=problem,
        clock="none",
        time_base=TIME_BASE,
        missing=tuple(missing),
        correction="gaps between images were closed" if missing else "images had another order" if listed.moved else "",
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
    sizes = f"{width}x{height} pixels, the images before it {expected[1]}x{expected[0]}"
    if header[:2] == first[:2]:
        raise SourceError(
            f"{image}: {sizes}, because its EXIF orientation is {header.orientation} and not {first.orientation}; "
            "give all images of the video the same orientation tag"
        )
    raise SourceError(f"{image}: {sizes}; the images of a video must be of one size")


def _require_one_series(folder: Path, listed: Frames) -> None:
    """Raise SourceError if one of several series of images may be the video. Copies of it in other types do not matter.

    This is asked here alone. So the digest and the list of the frames need not know the answer.
    """
    chosen = set(listed.names)
    video, *others = sorted(listed.series, key=lambda series: chosen.isdisjoint(series.values())) or [{}]
    for other in others:
        pairs = [(folder / video[number], folder / other[number]) for number in sorted(video.keys() & other.keys())]
        if not chosen.isdisjoint(other.values()) or not all(are_copies(*pair) for pair in some(pairs)):
            one, another = next(iter(video.values())), next(iter(other.values()))
            raise SourceError(
                f"{folder}: {one} and {another} belong to two series of images, and either may be the video; "
                "move one series into another folder"
            )


Beat = Callable[[], None]
HEAD = 4096
MATROSKA_SEGMENT = bytes.fromhex("1853806701")
# Recorders that lost their power leave any number in the header.
MOST_PROMISED = 100


def probe(path: Path, beat: Beat) -> Index:
    """The index of a video file or a folder of images, made by decoding all of it.

    Raises SourceError, with the reason, if nothing can be decoded.
    """
    digest = source_digest(path, beat)
    for file in list_images(path) if path.is_dir() else [path]:
        refuse_pointer(file)
    return index_images(path, digest, beat) if path.is_dir() else _probe_video(path, digest, beat)


def stated(path: Path) -> tuple[int, int, int]:
    """What a source says of itself without being decoded: number of frames, height and width. It may be wrong.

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
    """Whether the index of a source may have a `Display`, by its headers alone.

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
    """Return the `Display.levels` of a video file, without making its index. Raises SourceError if it is no video."""
    meter = LevelMeter()
    with opened(path) as (container, stream):
        decoding = Decoding(path, container, stream)
        for frame in decoding.frames():
            meter.add(decoding.screen.deep(frame))
    return meter.levels()


@dataclass
class _Pass:
    """What one pass over a video found. `first` is the first frame (PyAV object)."""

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
    """The index of a video file. One thread decodes it: several may not notice a damaged frame.

    Raises SourceError if it is not a video, or if no frame can be decoded.
    """
    seen, meter = _Pass(), None
    with opened(path, counted=True) as (container, stream):
        decoding = Decoding(path, container, stream)
        for number, frame in enumerate(decoding.frames()):
            beat()
            seen.add(number, frame)
            if number == 0 and is_deep(frame.format):
                meter = LevelMeter()
            if meter:
                meter.add(decoding.screen.deep(frame))
        if not seen.frames:
            raise SourceError(f"{path}: no frames, {decoding.problem or 'nothing in it decodes'}; replace or remove it")
        times, position = times_of(seen.frames, decoding, stream), decoding.screen.position
        height, width = decoding.screen.rgb(seen.first).shape[:2]
        index = Index(
            digest=digest,
            reader="pyav",
            frames=len(times.ticks),
            height=height,
            width=width,
            rotation=position.clockwise,
            seconds=tuple(seconds_of(tick, times.base) for tick in times.ticks),
            key_frames=tuple(seen.keys),
            problem=decoding.problem or _broken_off(path),
            clock=times.clock,
            time_base=times.base,
            damaged=tuple(seen.damaged),
            mirrored=position.mirrored,
            missing=times.missing,
        )
        if wrong := correction(
            index, [frame.stamp for frame in seen.frames], decoding.sound, stream, all_pictures(container)[0]
        ):
            index = replace(index, digest=corrected(digest), correction=wrong)
        display = Display(aspect=decoding.screen.aspect(stream), levels=meter.levels() if meter else None)
    return index.with_display(display, *stretched_size(height, width, display.aspect))


def _broken_off(path: Path) -> str:
    """What is wrong with a file that is shorter than its header says; "" if nothing.

    The parsers of Matroska and AVI do not mind.
    """
    with path.open("rb") as file:
        head = file.read(HEAD)
    promised = 0
    if head.startswith(b"RIFF"):
        promised = int.from_bytes(head[4:8], "little") + 8
    elif (begin := head.find(MATROSKA_SEGMENT)) >= 0:  # its size has seven bytes; all ones stand for an unknown one
        begin += len(MATROSKA_SEGMENT)
        promised = int.from_bytes(head[begin : begin + 7], "big") + begin + 7
    there = path.stat().st_size
    if not there < promised < MOST_PROMISED * there:
        return ""
    return f"the file breaks off, {there / 1000:,.0f} of {promised / 1000:,.0f} kB are there"
