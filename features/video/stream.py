"""Frames of a camera, a stream, or a file that is still being written, as they come."""

import logging
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime
from math import ceil, inf
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np

from features.errors import SourceError, Transient
from features.utils.credentials import expand_camera_url
from features.utils.formatting import clock, duration
from features.utils.urls import redact
from features.video.colour import is_deep
from features.video.decoding import Screen, pictures_of
from features.video.display import stretch
from features.video.frame_limit import oversize
from features.video.levels import LevelMeter
from features.video.probe import measure_levels
from features.video.rate import GAP_SECONDS, GAP_STEPS
from features.video.readers import scaled
from features.video.sampling import TICK_TOLERANCE, Sampling

LOGGER = logging.getLogger("features")
PROTOCOLS = "file,rtsp,rtp,rtmp,http,https,tls,tcp,udp,hls,crypto"
CAMERAS = "/dev/video"
PLAYLISTS = ("hls", "dash")  # of these, an address has a length that says nothing of the film
WAIT_SECONDS = 10.0  # without a new frame; then the source has ended, or broken off


class Shot(NamedTuple):
    """A frame of a running source.

    seconds  when it was shown, since the first frame
    picture  uint8 (height, width, 3) RGB, as large as the sampling says
    size     height and width of the source's own picture
    """

    seconds: float
    picture: np.ndarray
    size: tuple[int, int]


def live_frames(source: str, sampling: Sampling, paced: bool = False) -> Iterator[Shot]:
    """Each frame that the sampling keeps, until the source ends.

    source  a file, an address such as `rtsp://...`, or a camera such as `/dev/video0`. A URL may refer to
            environment variables, see `features.utils.credentials`
    paced   a file is read at its own speed, as a camera would give it, but without its gaps

    Raises SourceError if the source cannot be opened, or is no video, and Transient if a camera sends no more.
    """
    ahead, before, last = 0.0, 0.0, None
    looks: tuple[int, ...] = ()
    start = time.monotonic()
    with _opened(source) as (container, stream):
        for seconds, frame in kept(_timed(container, stream), sampling, _usual_step(stream)):
            if paced:
                ahead += seconds - before if seconds - before <= GAP_SECONDS else 0.0
                time.sleep(max(0.0, start + ahead - time.monotonic()))
            if frame is not last:
                if looks != (looks := (frame.width, frame.height, frame.rotation)):
                    screen = Screen(frame)
                    aspect, levels = screen.aspect(stream), None
                    unmeasured = is_deep(frame.format)
                if unmeasured:
                    levels, unmeasured = _levels(source, screen.deep(frame))
                whole, last = stretch(screen.rgb(frame, levels), aspect), frame
                picture, size = _sized(whole, sampling), (whole.shape[0], whole.shape[1])
            before = seconds
            yield Shot(seconds, picture, size)
        if not _ends(expand_camera_url(source), container):
            raise Transient(f"{source}: no pictures come from it; check the camera and the network")


def _levels(source: str, frame: np.ndarray) -> tuple[tuple[int, int] | None, bool]:
    """Return the range of a 16-bit source, and whether the next frame must be measured instead of this one.

    A file gets the range of its index. A camera gets that of its first frame that is not blank.
    """
    if Path(source).is_file():
        with suppress(SourceError):  # a playlist, which has no index
            return measure_levels(Path(source)), False
    meter = LevelMeter()
    meter.add(frame)
    return meter.levels(), bool(frame.min() == frame.max())


def _ends(source: str, container: Any) -> bool:
    """Whether a source ends by itself: a file, or an address that tells how long its film is. Cameras do not."""
    is_file = "://" not in source and not source.startswith(CAMERAS)
    is_whole = container.size > 0 and container.format.name not in PLAYLISTS
    return is_file or source.startswith("file:") or is_whole or (container.duration or 0) > 0


@contextmanager
def _opened(source: str) -> Iterator[tuple[Any, Any]]:
    camera = source.startswith(CAMERAS)
    # A file that grows is read on at its end. Other protocols do not know the option.
    follow = {"follow": "1"} if Path(source).is_file() else {}
    options = {} if camera else {"protocol_whitelist": PROTOCOLS, **follow}
    url = expand_camera_url(source)
    try:
        container = av.open(url, format="v4l2" if camera else None, options=options, timeout=WAIT_SECONDS)
    except (av.FFmpegError, ValueError, OSError) as error:
        silent = isinstance(error, av.error.ExitError)  # which FFmpeg calls an immediate exit
        reason = f"it sent nothing for {WAIT_SECONDS:.0f} s" if silent else getattr(error, "strerror", None) or error
        # Also `admin:password@camera/live`, where the scheme was forgotten.
        shown = source if "://" in source or ":" not in source else redact(f"://{source}").removeprefix("://")
        raise SourceError(f"{shown}: cannot be opened as a video ({reason}); check the path or the address") from None
    with container:
        stream = pictures_of(container)
        if stream is None:
            raise SourceError(f"{source}: it has no pictures; name a video")
        if problem := oversize(stream.width, stream.height):
            raise SourceError(f"{source}: {problem}; use the camera's smaller stream")
        yield container, stream


def _timed(container: Any, stream: Any) -> Iterator[tuple[float, Any]]:
    """(seconds since the first frame, PyAV frame). If the clock was set back, the next frame is a usual step later.

    AVI has no time stamps, and those of some files run backwards. Then those times count at which packets are decoded
    (`features.video.timestamps`).
    """
    seconds, usual, last = 0.0, _usual_step(stream), None
    has_stamps = container.format.name != "avi"
    for frame in _decoded(container, stream):
        if last is not None:
            step = _step(last.pts, frame.pts, stream) if has_stamps else None
            if step is None or step < 0:
                has_stamps, step = has_stamps and frame.dts is None, _step(last.dts, frame.dts, stream)
            step = usual if step is None or step < 0 else step
            if step > max(GAP_SECONDS, GAP_STEPS * usual):
                LOGGER.warning("a gap of %s, after %s", duration(step), clock(seconds))
            else:
                usual = step or usual
            seconds += step
        last = frame
        yield seconds, frame


def _step(one: int | None, other: int | None, stream: Any) -> float | None:
    return None if one is None or other is None else float((other - one) * stream.time_base)


def _usual_step(stream: Any) -> float:
    return 1 / float(stream.average_rate or 25)


def _decoded(container: Any, stream: Any) -> Iterator[Any]:
    """PyAV frames until nothing new comes. Damaged ones are passed over."""
    latest = time.monotonic()
    with suppress(av.FFmpegError, TimeoutError):  # the stream breaks off, or the file has not grown for a while
        for packet in container.demux():
            if packet.stream.index == stream.index:
                with suppress(av.InvalidDataError):
                    for frame in packet.decode():
                        yield frame
                        latest = time.monotonic()
            if time.monotonic() - latest > WAIT_SECONDS:  # there is sound, or damage, but no picture
                break
    with suppress(av.FFmpegError):  # nothing is left if the source has ended by itself
        yield from stream.decode(None)


def kept(frames: Iterable[tuple[float, Any]], sampling: Sampling, usual: float = inf) -> Iterator[tuple[float, Any]]:
    """The frames that a sampling keeps, each with its own time: the same as `sampled_frames` of a whole video.

    `usual` is the step that is expected after the first frame, in seconds.
    """
    if sampling.policy != "fps":
        yield from (pair for number, pair in enumerate(frames) if number % sampling.every == 0)
        return
    assert sampling.fps is not None
    number, last, step, before = 0, 0.0, usual, None
    for seconds, frame in frames:
        gap = seconds - last > max(GAP_SECONDS, GAP_STEPS * step)
        until = last + 1 / sampling.fps if gap else seconds
        while before is not None and number / sampling.fps + TICK_TOLERANCE < until:
            yield last, before
            number += 1
        if gap:
            number = max(number, ceil((seconds - TICK_TOLERANCE) * sampling.fps))
        last, step, before = seconds, seconds - last if before is not None and not gap else step, frame
    if before is not None and number / sampling.fps <= last + TICK_TOLERANCE:
        yield last, before


def _sized(picture: np.ndarray, sampling: Sampling) -> np.ndarray:
    height, width = picture.shape[:2]
    longer = max(height, width)
    if sampling.max_side is None or longer <= sampling.max_side:
        return picture
    scale = longer / sampling.max_side
    return scaled(picture, max(1, int(height / scale + 0.5)), max(1, int(width / scale + 0.5)))


# Frames of a camera that may break off: it is asked again until it is back.

FIRST_PAUSE, LONGEST_PAUSE = 1.0, 60.0  # seconds before a source is asked again; each pause is twice the one before
APART_SECONDS = 0.001  # between the last frame before a break and the first one after it, at least


@dataclass(frozen=True)
class Break:
    """A source has broken off, or is back.

    seconds  how long it was away; None if it has just broken off
    at       when that was noticed
    """

    seconds: float | None = None
    at: datetime = field(default_factory=datetime.now, compare=False)


def lasting_frames(source: str, sampling: Sampling, paced: bool = False) -> Iterator[Shot | Break]:
    """The same as `live_frames`, over all breaks. After a break, times go on by the clock on the wall.

    Raises SourceError if the source has never given a frame.
    """
    start, last, pause = None, 0.0, FIRST_PAUSE
    while True:
        since, lasted = None, 0.0  # when this connection began to give frames, and how long it did
        try:
            for shot in live_frames(source, sampling, paced):
                now = time.monotonic()
                if since is None:
                    first = now
                    since = 0.0 if start is None else max(now - start, last + APART_SECONDS)
                    if start is None:
                        start = now
                    else:
                        yield Break(since - last)
                last, lasted = since + shot.seconds, now - first
                yield shot._replace(seconds=last)
            return
        except SourceError:
            if start is None:
                raise
        if since is not None:
            yield Break()
            if lasted > pause:  # a source that breaks off at once, again and again, is asked less often
                pause = FIRST_PAUSE
        time.sleep(pause)
        pause = min(2 * pause, LONGEST_PAUSE)
