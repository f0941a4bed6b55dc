"""A log of every frame that is read through a provisional index, to check the reads later in any process.

The decoder process logs a frame before it delivers it, so the log is complete even if the caller abandons a read.
"""

import struct
import tempfile
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path

from features.errors import FeaturesError, Transient
from features.utils.files.atomic import atomic_write
from features.video.decoding.seek_table import CHECKSUM_BYTES, SPAN_SUFFIX
from features.video.index import VideoIndex

# The frame at which a read started -> the checksums of the consecutive frames that it decoded.
Spans = Mapping[int, bytes]
_RECORD = struct.Struct(f"<II{CHECKSUM_BYTES}s")  # the read's first frame, this frame, and its checksum


@contextmanager
def logged_reads(index: VideoIndex) -> Iterator[tuple[VideoIndex, Callable[[], Spans]]]:
    """Yield an index whose unverified reads are logged, and a function that returns their spans so far.

    A final index verifies each frame as it is read, so it has no such reads.
    """
    if not index.provisional:
        yield index, dict
        return
    with tempfile.NamedTemporaryFile(prefix="features-reads-", buffering=0) as log:

        def spans() -> Spans:
            log.seek(0)
            return _parse(log.read())

        yield replace(index, provisional=index.provisional._replace(log=log.name)), spans


def log_frame(log: str, first: int, number: int, checksum: bytes) -> None:
    """Record a frame of the read that started at frame `first`. Raises Transient on failure."""
    try:
        with Path(log).open("ab") as file:
            file.write(_RECORD.pack(first, number, checksum))
    except OSError as error:  # any other error would be recorded as a fault of the video
        raise Transient(f"cannot save frame checksums: {error}") from None


def _parse(log: bytes) -> Spans:
    reads: dict[int, dict[int, bytes]] = defaultdict(dict)
    for first, number, checksum in _RECORD.iter_unpack(log[: len(log) - len(log) % _RECORD.size]):
        reads[first][number] = checksum
    return {first: b"".join(frames.values()) for first, frames in reads.items()}


def restore_spans(index: VideoIndex, spans: Spans) -> None:
    """Give earlier reads to the confirmation of a provisional index, so that it need not decode their frames."""
    assert index.provisional
    for first, checksums in spans.items():
        file = Path(index.provisional.folder, f"{first}-{first + len(checksums) // CHECKSUM_BYTES}{SPAN_SUFFIX}")
        # Another job may delete the folder. The confirmation decodes any span that is missing.
        if not file.exists():
            with suppress(OSError, FeaturesError), atomic_write(file) as temporary:
                temporary.write_bytes(checksums)


def spans_match(index: VideoIndex, spans: Spans) -> bool:
    """Return whether a final index proves that these reads gave the pixels of a read from the first frame."""
    expected = index.seek.checksums if index.seek and index.seek.full_rows else b""
    return all(expected.startswith(checksums, first * CHECKSUM_BYTES) for first, checksums in spans.items())
