"""The channels of each stream in a file of clip features."""

from collections.abc import Sequence

from features.errors import ConfigError


def equal_streams(video: str, streams: Sequence[str], channels: int) -> tuple[tuple[str, int], ...]:
    """Return `ClipFile.streams` for streams of one width. Raises ConfigError if the channels do not divide."""
    if channels % len(streams):
        raise ConfigError(f"{video} has {channels} channels, which cannot be two streams; choose another format")
    return tuple((stream, channels // len(streams)) for stream in streams)
