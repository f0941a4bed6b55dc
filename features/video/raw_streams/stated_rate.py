"""The frame rate that a PyAV video stream states.

Ask right after the first frame is decoded. Until then, FFmpeg may lack the parameter sets of a raw stream that was cut,
or have those of a later part.
"""

from fractions import Fraction
from typing import Any

import av

from features.video.rate import DEFAULT_FPS

# Beyond these limits, a stream states its encoder's clock, such as 1,000 or 90,000 ticks per second, or is damaged.
MIN_FPS, MAX_FPS = Fraction(1, 1000), 240
# Each frame of a raw MPEG-4 stream has its time, whatever rate the stream states.
SELF_TIMED_FORMAT = "m4v"


def lacks_timestamps(container: Any) -> bool:
    """Return whether a format is a sequence of images or a raw video stream."""
    name = container.format.name
    return (
        name == "mpjpeg" or name.endswith("_pipe") or bool(container.format.flags & av.format.Flags.no_timestamps.value)
    )


def nominal_rate(stream: Any) -> Fraction:
    """Return the frames per second that a raw stream or a container states, or else 25."""
    return _raw_rate(stream) or container_rate(stream)


def container_rate(stream: Any) -> Fraction:
    """Return the demuxer's rate. For every raw stream, that is 25 fps."""
    return Fraction(stream.average_rate or DEFAULT_FPS)


def is_rate_assumed(stream: Any) -> bool:
    """Return whether a stream is read at 25 fps only because nothing in it gives a rate."""
    container = stream.container
    return lacks_timestamps(container) and container.format.name != SELF_TIMED_FORMAT and not _raw_rate(stream)


def _raw_rate(stream: Any) -> Fraction | None:
    """Return the plausible rate in a raw stream's parameter sets. `guessed_rate` would be 25 for 12.5 fps."""
    rate = stream.codec_context.framerate if lacks_timestamps(stream.container) else None
    return Fraction(rate) if rate and MIN_FPS <= rate <= MAX_FPS else None
