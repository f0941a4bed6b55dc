"""Reading a live source in a background thread, in chunks of frames for the model."""

import queue
import threading
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np

from features.video.live.frames import longest_step
from features.video.live.state import SourceState
from features.video.live.stream import ConnectionEvent, Drop, LiveFrame, reconnecting_frames
from features.video.sampling import Sampling

MAX_QUEUED_CHUNKS = 2  # maximum number of chunks queued for the model
_MAX_CHUNK_BYTES = 256_000_000  # two seconds of 4K would take 1.3 GB


@dataclass(frozen=True)
class Chunk:
    """A chunk of n consecutive frames plus one context frame on each side: uint8 (n + 2, height, width, 3) RGB.

    first    number of the first of the n frames
    seconds  timestamp of that frame
    fps      frames per second
    times    float64 (n + 2,): timestamp of each frame, in seconds
    size     height and width of the source's frames before resizing
    lost     seconds of video dropped before this chunk because the model was busy
    began    local start time of the source, such as `2026-12-24T08:53:00`; "" if unknown
    """

    first: int
    seconds: float
    fps: float
    pictures: np.ndarray
    times: np.ndarray
    size: tuple[int, int]
    lost: float = 0.0
    began: str = ""

    @property
    def count(self) -> int:
        """The number of frames, without the two of context."""
        return len(self.times) - 2

    def part(self, start: int, stop: int) -> Chunk:
        """Return a range of the n frames, with its own context frames."""
        return replace(
            self,
            first=self.first + start,
            seconds=float(self.times[start + 1]),
            pictures=self.pictures[start : stop + 2],
            times=self.times[start : stop + 2],
            lost=0.0 if start else self.lost,
        )


def read_chunks(
    source: str,
    sampling: Sampling,
    seconds: float,
    live: bool,
    paced: bool,
    causes: bool = False,
    state: SourceState | None = None,
) -> Iterator[Chunk | ConnectionEvent]:
    """Yield chunks of the given duration and the interruptions of a source, read in a background thread.

    At most two chunks are queued. If `live`, further video waits in compressed form. Beyond 30 s or 256 MB, it is
    dropped, which is an interruption and counts in the next chunk's `lost`. Otherwise reading blocks, as it does for a
    video file at a URL unless it is `paced`. For `causes`, see `reconnecting_frames`.
    """
    state = state or SourceState()
    state.may_drop = live
    waiting: queue.Queue[Chunk | ConnectionEvent | BaseException | None] = queue.Queue(MAX_QUEUED_CHUNKS)
    frames = reconnecting_frames(source, sampling, paced, causes, None, state)
    parts = split_into_chunks(frames, sampling.fps, seconds)
    threading.Thread(target=_read_into_queue, args=(parts, waiting), daemon=True).start()
    while (part := waiting.get()) is not None:
        if isinstance(part, BaseException):
            raise part
        yield part


def _read_into_queue(
    parts: Iterable[Chunk | ConnectionEvent], waiting: queue.Queue[Chunk | ConnectionEvent | BaseException | None]
) -> None:
    """Queue chunks and connection events, then None or the error."""
    try:
        for part in parts:
            waiting.put(part)
        waiting.put(None)
    except BaseException as error:  # re-raised in the main thread
        waiting.put(error)


def split_into_chunks(
    frames: Iterable[LiveFrame | ConnectionEvent], fps: float | None, seconds: float
) -> Iterator[Chunk | ConnectionEvent]:
    """Group frames into chunks of the given duration, or of 256 MB if that is less. Each frame belongs to one chunk.

    Without `fps`, the rate is estimated from the first chunk. A change of frame size or an interruption starts a new
    chunk.
    """
    buffer: list[LiveFrame] = []
    number = 1
    lost = 0.0

    def make_chunk() -> Chunk:
        nonlocal lost
        times, pictures, sizes = zip(*buffer, strict=True)
        chunk = Chunk(number, times[1], fps or _mean_rate(times), np.stack(pictures), np.array(times), sizes[0], lost)
        lost = 0.0
        return chunk

    for shot in frames:
        if buffer and (isinstance(shot, ConnectionEvent) or shot.picture.shape != buffer[-1].picture.shape):
            if len(buffer) > 2:
                yield make_chunk()
            number, buffer = number + len(buffer), []
        if isinstance(shot, Drop):
            lost += shot.seconds or 0.0
        if isinstance(shot, ConnectionEvent):
            yield shot
            continue
        buffer.append(shot)
        if _is_full(buffer, fps, seconds):
            chunk = make_chunk()
            number, fps, buffer = number + len(buffer) - 2, chunk.fps, buffer[-2:]
            yield chunk
    if len(buffer) > 2:
        yield make_chunk()


def _is_full(frames: Sequence[LiveFrame], fps: float | None, seconds: float) -> bool:
    if len(frames) <= 2:
        return False
    if (len(frames) + 1) * frames[0].picture.nbytes > _MAX_CHUNK_BYTES:
        return True
    return len(frames) >= round(seconds * fps) + 2 if fps else frames[-1].seconds - frames[0].seconds >= seconds


def _mean_rate(times: Sequence[float]) -> float:
    """Return the frames per second, without any gap."""
    steps = np.diff(times)
    usual = steps[steps <= longest_step(steps.tolist())]
    return len(usual) / max(float(usual.sum()), 1e-3)
