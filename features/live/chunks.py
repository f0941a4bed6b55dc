"""The frames of a camera in pieces, as a model judges them. A thread of its own reads them."""

import queue
import threading
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

import numpy as np

from features.video.sampling import Sampling
from features.video.stream import Break, Shot, lasting_frames

WAITING = 2  # pieces that may wait for the model


@dataclass(frozen=True)
class Piece:
    """Consecutive frames: uint8 (n + 2, height, width, 3) RGB, with one more frame before and after them.

    first    number of the first of the n frames
    seconds  when it was shown
    fps      frames per second
    times    float64 (n + 2,): when each frame was shown, in seconds
    size     height and width of the source's own pictures
    lost     seconds before it that were left out, since the model was busy
    began    the local time at which the source began, such as `2026-12-24T08:53:00`; "" if that is not known
    """

    first: int
    seconds: float
    fps: float
    pictures: np.ndarray
    times: np.ndarray
    size: tuple[int, int]
    lost: float = 0.0
    began: str = ""


def pieces(source: str, sampling: Sampling, seconds: float, live: bool, paced: bool) -> Iterator[Piece | Break]:
    """The frames of a source in pieces of so many seconds, and its breaks, read in a thread of their own.

    At most two pieces wait. If `live`, those that come meanwhile are left out, and the next piece says so. Otherwise
    the source waits.
    """
    waiting: queue.Queue[Piece | Break | BaseException | None] = queue.Queue(WAITING)
    frames = lasting_frames(source, sampling, paced)
    threading.Thread(target=_read, args=(cut(frames, sampling.fps, seconds), live, waiting), daemon=True).start()
    while (part := waiting.get()) is not None:
        if isinstance(part, BaseException):
            raise part
        yield part


def _read(
    parts: Iterable[Piece | Break], live: bool, waiting: "queue.Queue[Piece | Break | BaseException | None]"
) -> None:
    lost = 0.0
    try:
        for part in parts:
            if isinstance(part, Break):
                waiting.put(part)
                continue
            try:
                waiting.put(replace(part, lost=lost), block=not live)
                lost = 0.0
            except queue.Full:
                lost += (len(part.pictures) - 2) / part.fps
        waiting.put(None)
    except BaseException as error:  # the main thread raises it
        waiting.put(error)


def cut(frames: Iterable[Shot | Break], fps: float | None, seconds: float) -> Iterator[Piece | Break]:
    """Pieces of so many seconds. Each frame is in one piece.

    Without `fps`, the first piece tells the rate. A frame of another size begins a new piece, and so does a break.
    """
    kept: list[Shot] = []
    number = 1

    def piece() -> Piece:
        rate = fps or (len(kept) - 1) / max(kept[-1].seconds - kept[0].seconds, 1e-3)
        times, pictures, sizes = zip(*kept, strict=True)
        return Piece(number, times[1], rate, np.stack(pictures), np.array(times), sizes[0])

    for shot in frames:
        if kept and (isinstance(shot, Break) or shot.picture.shape != kept[-1].picture.shape):
            if len(kept) > 2:
                yield piece()
            number, kept = number + len(kept), []
        if isinstance(shot, Break):
            yield shot
            continue
        kept.append(shot)
        enough = len(kept) >= max(1, round(seconds * fps)) + 2 if fps else shot.seconds - kept[0].seconds >= seconds
        if enough and len(kept) > 2:
            found = piece()
            yield found
            number, fps, kept = number + len(kept) - 2, found.fps, kept[-2:]
    if len(kept) > 2:
        yield piece()
