"""Per-frame checksums of a video as decoded by PyAV, used to verify decord's frames."""

import logging
from contextlib import suppress
from functools import lru_cache
from importlib.metadata import version
from pathlib import Path

import numpy as np

from features.utils.files.atomic import atomic_write
from features.video.decoder import DecoderLimits, borrow_decoder
from features.video.index import VideoIndex

LOGGER = logging.getLogger("features")


def frame_checksums(path: Path, index: VideoIndex, limits: DecoderLimits, cache: Path | None = None) -> np.ndarray:
    """Return the CRC-32 of each RGB frame, uint32 (frames,), from the `cache` folder or by decoding with PyAV.

    A wrong cache entry is harmless: decord's frames fail verification and reading falls back to PyAV.

    Raises the same errors as `features.video.reading.read_blocks`.
    """
    file = checksum_file(index, cache) if cache else None
    with suppress(OSError):
        if file and len(stored := file.read_bytes()) == 4 * index.frames:
            return np.frombuffer(stored, "<u4")
    with borrow_decoder(limits) as decoder:
        checksums = np.array(decoder.checksums(str(path.absolute()), index.frames, not index.problem), "<u4")
    if file:
        _save(file, checksums)
    return checksums


def checksum_file(index: VideoIndex, cache: Path) -> Path:
    """Return the file that caches a source's checksums."""
    return cache / f"{index.digest}-av{_pyav_version()}.crc32"


@lru_cache(1)
def _pyav_version() -> str:
    return version("av")


def _save(file: Path, checksums: np.ndarray) -> None:
    """Cache the frame checksums in a file; if that fails, only log a warning."""
    try:
        with atomic_write(file) as temporary:
            temporary.write_bytes(checksums.tobytes())
    except OSError as error:
        LOGGER.warning("cannot cache the frame checksums, so they will be recomputed next time: %s", error)
