"""The two readings of a raw stream that states another rate than 25 fps.

Each has its own digest, so a key never means both. A store keeps the former reading for as long as its scan cache
knows the file.
"""

from dataclasses import replace
from pathlib import Path

from features.store.digest import digest
from features.video.index import VideoIndex, corrected_digest, display_digest, ticks_to_seconds
from features.video.source import source_digest

CORRECTION = "its stated frame rate was ignored"  # in stored indexes, so it must not change
FORMER_TIME_BASE = (1, 25)


def at_stated_rate(index: VideoIndex) -> VideoIndex:
    """Replace the digest of a stream's bytes in its index with that of the current reading."""
    return replace(index, digest=_stated_rate_digest(index.digest), correction=CORRECTION)


def _stated_rate_digest(content: str) -> str:
    """`corrected_digest` would not do, because a damaged stream has that at 25 fps."""
    return digest("stated rate", content)


def stored_digests(content: str) -> tuple[str, ...]:
    """Return the digests that any source with these bytes can have before display adjustments, the newest first."""
    return _stated_rate_digest(content), corrected_digest(content), content


def possible_digests(content: str) -> set[str]:
    """Return the digests under which a store may list a source with these bytes."""
    stored = stored_digests(content)
    return {*stored, *map(display_digest, stored)}


def reading_with_digest(path: Path, index: VideoIndex, wanted: str | None) -> VideoIndex | None:
    """Return the index of a source as the run that stored it under `wanted` read it; None if it is another video.

    `index` is the source's current index. Raises Transient if the source cannot be read.
    """
    readings = [index]
    if index.correction == CORRECTION and wanted not in (index.digest, index.as_stored().digest):
        content = source_digest(path)
        readings += [_at_former_rate(index, former) for former in (content, corrected_digest(content))]

    candidates = (each for reading in readings for each in (reading, reading.as_stored()))
    return next((each for each in candidates if each.digest == wanted), None)


def _at_former_rate(index: VideoIndex, former_digest: str) -> VideoIndex:
    """Time the same frames at 25 fps. In both readings, a frame lasts one tick."""
    seconds = tuple(ticks_to_seconds(int(tick), FORMER_TIME_BASE) for tick in index._ticks())
    stored = replace(
        index.as_stored(), digest=former_digest, seconds=seconds, time_base=FORMER_TIME_BASE, correction=""
    )
    return stored.with_display(index.display, index.height, index.width)
