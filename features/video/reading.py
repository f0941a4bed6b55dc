"""Reads videos: makes their index, and returns blocks of RGB frames. The decoding runs in another process."""

import logging
from collections.abc import Generator, Iterator
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Literal

import numpy as np

from features.errors import PackageMissing, SourceError
from features.video.checksums import frame_checksums
from features.video.decoder import Decoder, Limits, Ring, borrowed
from features.video.header import Header
from features.video.index import Index
from features.video.sampling import Sampling, frame_size, sampled_frames

# Limits of the ring buffer between decoder and user, and of one of its slots, in bytes.
RING_BYTES = 256 << 20
SLOT_BYTES = 4 << 20
CHOSEN_ROWS = 16

Reader = Literal["decord", "pyav", "images"]
LIMITS = Limits()
LOGGER = logging.getLogger("features")
INSTALL_DECORD = "pip install decord (it has wheels for Linux on x86-64 only)"


def require_reader(reader: str) -> None:
    """Raise PackageMissing if the package for a config's `reader` is not installed. Nothing is imported."""
    if reader == "decord" and find_spec("decord") is None:
        raise PackageMissing(f"reader: decord needs the package decord; {INSTALL_DECORD}, or set reader: pyav")


def make_index(path: Path, limits: Limits = LIMITS) -> Index:
    """The index of a video file or a folder of images, made by decoding all of it once.

    Raises SourceError if it is no video or has no frames, and Transient if the decoder crashes, hangs or runs out of
    memory.
    """
    with borrowed(limits) as decoder:
        return Index.from_json(decoder.index(str(path.absolute())))


def stated(path: Path, limits: Limits = LIMITS) -> tuple[int, int, int]:
    """What a source says of itself without being decoded: number of frames, height and width. It may be wrong.

    Raises the same errors as `make_index`.
    """
    with borrowed(limits) as decoder:
        return decoder.stated(str(path.absolute()))


def read_header(path: Path, limits: Limits = LIMITS) -> Header:
    """Read the header of a source in the decoding process. Raises the same errors as `make_index`."""
    with borrowed(limits) as decoder:
        return decoder.header(str(path.absolute()))


def read_blocks(
    path: Path,
    index: Index,
    sampling: Sampling,
    rows: int,
    *,
    reader: Reader | None = None,
    limits: Limits = LIMITS,
    checksum_cache: Path | None = None,
) -> Iterator[np.ndarray]:
    """The sampled frames in order, in blocks: uint8 (rows, height, width, 3) RGB. Only the last block may be shorter.

    The caller may keep and change each block. Up to two more blocks are decoded meanwhile, at most 256 MB or two
    frames.

    `reader` chooses another reader than the index names. With `decord`, every frame is verified against the checksum of
    PyAV's, and PyAV takes over where it differs. The folder `checksum_cache` keeps the checksums for later reads.

    Raises SourceError if the file has more or fewer frames than the index says, or if the decoder fails.
    """
    numbers = sampled_frames(index, sampling)
    height, width, _ = frame_size(index, sampling)
    if reader == "decord" and index.reader != "images" and index.display.levels:
        LOGGER.warning("%s: decord returns 8 bits only; PyAV reads the video instead", path)
    elif reader == "decord" and index.reader != "images":
        require_reader(reader)
        checksums = frame_checksums(path, index, limits, checksum_cache)[numbers].tolist()
        request = {**_request(index, numbers, index.frames, rows), "checksums": checksums}
        done = yield from _decord_blocks(path, request, (height, width), limits)
        numbers = numbers[done:]
        if not len(numbers):
            return
    request = {**_request(index, numbers, index.frames, rows), "whole": not index.problem}
    if reader and index.reader != "images":
        request["reader"] = reader
    with borrowed(limits) as decoder:
        yield from _blocks(decoder, path, request, len(numbers), (height, width))


def _decord_blocks(
    path: Path, request: dict[str, Any], size: tuple[int, int], limits: Limits
) -> Generator[np.ndarray, None, int]:
    """Yield blocks until decord fails, crashes, hangs or returns a wrong frame. Return the number of frames yielded."""
    done, count = 0, len(request["checksums"])
    with borrowed(limits) as decoder:
        try:
            for block in _blocks(decoder, path, request, count, size):
                done += len(block)
                if done == count:  # the caller may not ask again after the last block
                    LOGGER.info("%s: decoded by decord; every frame has the checksum of PyAV's", path)
                yield block
        except SourceError as error:
            decoder.end()  # decord's threads may still be running
            reason = str(error).removeprefix(f"{path.absolute()}: ").partition("; ")[0]
            LOGGER.warning("%s: decord failed (%s); PyAV reads the video instead", path, reason)
    return done


def read_chosen(
    path: Path, index: Index, numbers: np.ndarray, size: tuple[int, int], *, quick: bool, limits: Limits = LIMITS
) -> Iterator[np.ndarray]:
    """uint8 (height, width, 3) RGB: the frames with these numbers, rising. `size` is (height, width).

    `quick` scales them five times as fast and nearly as well: for people to look at, not for features.

    Decoding starts at the first frame, since seeking is not exact in every file. It ends after the last one.
    """
    request = {**_request(index, numbers, int(numbers[-1]) + 1, CHOSEN_ROWS), "whole": False, "quick": quick}
    with borrowed(limits) as decoder:
        for part in decoder.frames(str(path.absolute()), request, ring_for(CHOSEN_ROWS, *size)):
            yield from part.copy()


def _request(index: Index, numbers: np.ndarray, end: int, rows: int) -> dict[str, Any]:
    """What the decoding process must know to give the frames with these numbers, and to check those before `end`."""

    def named(frames: Any) -> Any:  # images have their numbers in the whole video
        return index.whole[frames] if index.reader == "images" else frames

    return {
        "reader": index.reader,
        "block": rows,
        "source": [int(named(end - 1)) + 1, index.height, index.width],
        "display": index.display.to_json(),
        **_as_json(named(numbers)),
    }


def _blocks(
    decoder: Decoder, path: Path, request: dict[str, Any], count: int, size: tuple[int, int]
) -> Iterator[np.ndarray]:
    """The requested frames, `count` in all, in blocks of their own."""
    rows = request["block"]
    filled = done = 0
    for part in decoder.frames(str(path.absolute()), request, ring_for(min(rows, count), *size)):
        if not filled:
            block = np.empty((min(rows, count - done), *size, 3), np.uint8)
        block[filled : filled + len(part)] = part
        filled += len(part)
        if filled == len(block):
            yield block
            done, filled = done + filled, 0


def ring_for(rows: int, height: int, width: int) -> Ring:
    """The shape of a ring buffer for two blocks of `rows` frames, or for fewer if these exceed the limits above."""
    frame = height * width * 3
    per_slot = max(1, min(rows, SLOT_BYTES // frame))
    slots = min(2 * -(-rows // per_slot), RING_BYTES // (per_slot * frame))
    return max(2, slots), per_slot, height, width, 3


def _as_json(numbers: np.ndarray) -> dict[str, Any]:
    """The frame numbers for a request: as a range if their steps are equal."""
    steps = np.diff(numbers)
    step = int(steps[0]) if len(steps) else 1
    if step > 0 and (steps == step).all():
        return {"range": [int(numbers[0]), int(numbers[-1]) + 1, step]}
    return {"numbers": numbers.tolist()}
