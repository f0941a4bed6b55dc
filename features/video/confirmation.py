"""Provisional indexes: built from packets, and confirmed by the decoding that feature extraction does anyway.

Every read through a provisional index checks each frame that it decodes, and leaves the frames' checksums in a folder,
one file per span. The index is confirmed when these spans, from any number of jobs, cover the video and agree wherever
they overlap. Each span overlaps the one before it, so each seek is checked against a read from the first frame.
"""

import shutil
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import numpy as np

from features.errors import SourceError, Transient
from features.video.decoder import DecoderLimits, borrow_decoder
from features.video.decoding.seek_table import CHECKSUM_BYTES, SPAN_SUFFIX
from features.video.index import IndexMismatch, VideoIndex
from features.video.reading import DEFAULT_LIMITS, read_window
from features.video.scan_cache.signature import require_same_signature, signature_of

# Frames that are decoded only to be checked are returned at this size.
THUMBNAIL_SIZE = (16, 16)


def make_provisional_index(
    path: Path, folder: Path, min_pixels: int = 0, limits: DecoderLimits = DEFAULT_LIMITS
) -> VideoIndex | None:
    """Index a video from its packets. Its reads will leave their checksums below `folder`.

    Returns None if the source needs a decoding pass, or has fewer than `min_pixels` pixels in all frames together.
    Raises Transient like `make_index`.
    """
    before = signature_of(path)
    started = time.time_ns()
    try:
        with borrow_decoder(limits) as decoder:
            found = decoder.packet_index(str(path.absolute()), min_pixels)
    except Transient:
        raise
    except SourceError:  # the decoding pass reports and records the reason
        return None
    if found is None or before is None:
        return None
    require_same_signature(path, before)
    index = VideoIndex.from_json(found)
    assert index.provisional
    signature = before.value.hex() if before.settled(started) else ""
    spans = str(folder.absolute() / index.as_stored().digest)
    return replace(index, provisional=index.provisional._replace(folder=spans, signature=signature))


def is_unchanged(path: Path, index: VideoIndex) -> bool:
    """Return whether a file is certain to be the one that a provisional index was built from, without hashing it."""
    signature = signature_of(path) if index.provisional else None
    return bool(signature and index.provisional and signature.value.hex() == index.provisional.signature)


def confirm_index(path: Path, index: VideoIndex, limits: DecoderLimits = DEFAULT_LIMITS) -> VideoIndex:
    """Decode the frames that no read has checked yet, and return the final index.

    Raises IndexMismatch if the video is damaged or differs from its packets, and the errors of `read_blocks`.
    """
    assert index.provisional and index.seek
    folder = Path(index.provisional.folder)
    checksums = b""
    spans = _load_spans(folder)
    while (done := len(checksums := _extend(path, checksums, spans)) // CHECKSUM_BYTES) < index.frames:
        last = min((start for start in spans if start >= done), default=index.frames - 1)
        read_window(path, index, np.array([max(done - 1, 0), last]), THUMBNAIL_SIZE, limits=limits)
        spans = _load_spans(folder)
        if len(_extend(path, checksums, spans)) == len(checksums):
            raise Transient(f"{path}: the frame checksums in {folder} were deleted during the run; run again")
    return replace(index, seek=replace(index.seek, checksums=checksums, full_rows=True), provisional=None)


def discard_checksums(index: VideoIndex) -> None:
    """Delete the checksums that the reads through a provisional index have left."""
    assert index.provisional
    shutil.rmtree(index.provisional.folder, ignore_errors=True)


def has_same_frames(provisional: VideoIndex, final: VideoIndex) -> bool:
    """Return whether everything that keys, labels and plans depend on is equal in two indexes of a source."""
    return all(getattr(provisional, name) == getattr(final, name) for name in ("digest", "seconds", "height", "width"))


def _load_spans(folder: Path) -> dict[int, bytes]:
    """Return first frame -> checksums of the longest span that starts there."""
    spans: dict[int, bytes] = {}
    for file in folder.glob(f"*{SPAN_SUFFIX}"):
        with suppress(OSError, ValueError):
            start, stop = map(int, file.stem.split("-"))
            checksums = file.read_bytes()
            if len(checksums) == (stop - start) * CHECKSUM_BYTES > len(spans.get(start, b"")):
                spans[start] = checksums
    return spans


def _extend(path: Path, checksums: bytes, spans: Mapping[int, bytes]) -> bytes:
    """Extend the checksums of a video's first frames with all spans that overlap them."""
    for start, span in sorted(spans.items()):
        known = checksums[start * CHECKSUM_BYTES :][: len(span)]
        if start and not known:
            break
        if not span.startswith(known):
            raise IndexMismatch(f"{path}: seeking to frame {start} gives different pixels than reading up to it")
        checksums += span[len(known) :]
    return checksums
