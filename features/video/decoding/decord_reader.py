"""Decoding with decord, with every frame verified. Runs only in the decoder process.

On some files decord silently returns different frames or pixels from PyAV. Features have the same keys with either
reader, so a frame is accepted only if its checksum matches PyAV's.
"""

import zlib
from collections.abc import Callable, Collection, Iterator, Sequence
from pathlib import Path

import numpy as np

from features.errors import SourceError


def frame_checksum(frame: np.ndarray) -> int:
    """Return the CRC-32 of a frame's pixels."""
    return zlib.crc32(np.ascontiguousarray(frame).data)


def read_decord(
    path: Path,
    numbers: Sequence[int],
    checksums: Sequence[int],
    beat: Callable[[], None],
    threads: int,
    starts: Collection[int] = (),
) -> Iterator[np.ndarray]:
    """Yield the RGB frames with the given non-decreasing numbers. `checksums` has one entry per number.

    decord seeks to the frames in `starts` and otherwise decodes sequentially. Its seeking is inexact in some files,
    such as open GOPs and AVI with B-frames, which the checksums detect.

    Raises SourceError at the first frame that cannot be decoded or does not match its checksum.
    """
    import decord

    decord.logging.set_level(decord.logging.QUIET)
    position = 0
    try:
        video = decord.VideoReader(str(path.absolute()), num_threads=threads)
        for number, checksum in zip(numbers, checksums, strict=True):
            if number > position and number in starts:
                video.seek_accurate(number)
                position = number
            while position <= number:
                decoded = video.next()
                position += 1
                beat()
            frame = decoded.asnumpy()
            if frame_checksum(frame) != checksum:
                raise SourceError(f"{path}: frame {number} differs from PyAV's")
            yield frame
    except (StopIteration, RuntimeError, decord.DECORDError, decord.DECORDLimitReachedError) as error:
        reason = str(error).strip().partition("\n")[0].rpartition(": ")[2] or "the video ends early"
        raise SourceError(f"{path}: frame {position} cannot be decoded ({reason})") from None
