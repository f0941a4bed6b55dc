"""A released function of `features watch`, which `features.live.watcher` replaces."""

from collections.abc import Iterable, Iterator

from features.live.alarm_log import print_status
from features.live.chunks import Chunk
from features.utils.formatting import format_duration
from features.video.stream import ConnectionEvent


def log_interruptions(parts: Iterable[Chunk | ConnectionEvent]) -> Iterator[Chunk | ConnectionEvent]:
    """Pass the chunks through, logging each interruption as soon as it is detected."""
    for part in parts:
        if isinstance(part, ConnectionEvent):
            back = part.seconds is not None and f"is back after {format_duration(part.seconds)}"
            print_status(f"{part.at:%Y-%m-%d %H:%M:%S}: the source {back or 'was lost; reconnecting'}")
        yield part
