"""Small films for the page: some frames of a video, with what a model saw drawn on them.

They lie in a folder beside the page. Their names say what they show, so a film that is there is never made again.
`Footage` has the frames of a video for all who draw on them.
"""

import os
import re
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from features.datasets.people import NOBODY, People
from features.errors import SourceError
from features.evaluate.scores import Scores, person_scores
from features.report.colours import score_scale
from features.report.data import Film, Timeline
from features.report.overlays import Draw, skeletons
from features.utils.atomic import LEFT_SECONDS, written
from features.utils.safe_read import error_text
from features.video.index import Index
from features.video.rate import without_gaps
from features.video.reading import LIMITS, read_chosen
from features.video.sampling import Sampling, frame_size, sampled_frames

PLAIN = (232, 234, 237)
TALLEST = 4  # times the width: H.264 has a largest size, and nobody looks at a film like a ribbon


@dataclass(frozen=True)
class Footage:
    """The frames of a video that its features were computed from. They are decoded again: the store holds none.
    Several `threads` may do it.

    A recording has no pictures (its index has the reader `none`). It gives plain frames of the recorded size.
    """

    path: Path
    index: Index
    sampling: Sampling
    threads: int = 1

    @cached_property
    def sampled(self) -> np.ndarray:
        """int64 (count,): the numbers of the sampled frames in the video."""
        return sampled_frames(self.index, self.sampling)

    @property
    def source_numbers(self) -> np.ndarray:
        """int64 (count,): the same as users count them, including frames that are missing in the source."""
        return np.asarray(self.index.whole[self.sampled])

    @property
    def count(self) -> int:
        """How many frames were sampled."""
        return len(self.sampled)

    @property
    def fps(self) -> float:
        """Sampled frames per second."""
        return self.index.fps * self.count / self.index.frames

    @cached_property
    def times(self) -> np.ndarray:
        """float64 (count,): when each sampled frame is shown, in seconds."""
        return np.take(self.index.seconds, self.sampled)

    @cached_property
    def played(self) -> np.ndarray:
        """The same without gaps: a film does not show them."""
        return without_gaps(self.times)

    def size(self, width: int | None = None) -> tuple[int, int]:
        """Height and width of the sampled frames; scaled down to `width` pixels if they are wider, or far too tall."""
        height, own, _ = frame_size(self.index, self.sampling)
        if width is None or (own <= width and height <= TALLEST * width):
            return height, own
        if height > TALLEST * own:
            return TALLEST * width, max(1, round(TALLEST * width * own / height))
        return max(1, round(height * width / own)), width

    def frames(self, numbers: Sequence[int], width: int | None = None) -> Iterator[np.ndarray]:
        """uint8 (h, w, 3) RGB: these sampled frames, numbers rising, in the size that `size` says."""
        size = self.size(width)
        if self.index.reader == "none":
            return (np.full((*size, 3), PLAIN, np.uint8) for _ in numbers)
        limits = replace(LIMITS, threads=self.threads)
        chosen = self.sampled[list(numbers)]
        return read_chosen(self.path, self.index, chosen, size, quick=width is not None, limits=limits)


# The films.

WIDTH = 400  # pixels: a card is about as wide
QUALITY = 30  # of H.264; 0 is lossless, 51 the worst
JPEG_QUALITY = 75
KEYED = 5  # the fewest pictures from one key frame to the next
TICKS = 1000  # of the clock of a film, in a second
EMBEDDED_BYTES = 30_000_000  # of all films together; if they are larger, the page refers to them


@dataclass(frozen=True)
class Take:
    """A film to make. Frame numbers are those of the sampled frames of a video.

    name     of its files: a digest of all that it shows
    numbers  the frames that it shows, rising; a single one gives a picture only
    poster   the one of them that stands for the film until it plays
    drawing  gives the function that draws on the frames; called only if the film is made
    panels   pictures that it makes of each frame, one below the other
    """

    name: str
    numbers: Sequence[int]
    poster: int
    drawing: Callable[[], Draw]
    panels: int = 1


def shoot(footage: Footage, takes: Sequence[Take], folder: Path) -> list[Film]:
    """The films of one video. Those that the folder lacks are made; for that the video is decoded once.

    Raises SourceError if the video cannot be read. Then nothing is left in the folder.
    """
    if missing := [take for take in takes if not _is_there(folder / f"{take.name}.mp4")]:
        _make(footage, missing, folder)
    return [_film(footage, take, folder.name) for take in takes]


def _is_there(film: Path) -> bool:
    """True if a film is there, with its picture. It counts as new again, so that no other run removes it."""
    for path in (film, film.with_suffix(".jpg")):
        with suppress(OSError):  # a single picture has no film; or it is a colleague's
            os.utime(path)
    return film.with_suffix(".jpg").exists()


def _film(footage: Footage, take: Take, folder: str) -> Film:
    first, last = footage.played[take.numbers[0]], footage.played[take.numbers[-1]]
    path = f"{folder}/{take.name}"
    mp4 = f"{path}.mp4" if len(take.numbers) > 1 else ""
    lasts, start = float(last - first) + 1 / footage.fps, float(footage.played[take.poster] - first)
    height, width = footage.size(WIDTH)
    return Film(mp4, f"{path}.jpg", take.panels * height, width, lasts, start)


def _make(footage: Footage, takes: Sequence[Take], folder: Path) -> None:
    """Make films in one pass over the video. Raises SourceError if it cannot be read, or if it makes no film."""
    import av

    numbers = sorted(set().union(*(take.numbers for take in takes)))
    try:
        with ExitStack() as stack:
            reels = [stack.enter_context(_reel(folder, take, footage)) for take in takes]
            for number, frame in zip(numbers, footage.frames(numbers, WIDTH), strict=True):
                for reel in reels:
                    reel(number, frame)
    except (av.FFmpegError, cv2.error) as error:
        raise SourceError(f"{footage.path}: no film can be made of it ({error_text(error)})") from error


@contextmanager
def _reel(folder: Path, take: Take, footage: Footage) -> Iterator[Callable[[int, np.ndarray], None]]:
    """A function that takes all frames of a video with their numbers. It draws on those of one film and writes them."""
    height, width = footage.size(WIDTH)
    draw, shown, scale = take.drawing(), set(take.numbers), width / footage.size()[1]
    times = footage.played - footage.played[take.numbers[0]]
    rate = len(take.numbers) / (times[take.numbers[-1]] or 1)
    path, poster = folder / f"{take.name}.mp4", b""
    with _encoder(path, take.panels * height, width, rate) if len(shown) > 1 else nullcontext() as encode:

        def add(number: int, frame: np.ndarray) -> None:
            nonlocal poster
            if number not in shown:
                return
            picture = draw(frame, number, scale)
            if encode:
                encode(float(times[number]), picture)
            if number == take.poster:
                quality = [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
                poster = cv2.imencode(".jpg", picture[..., ::-1], quality)[1].tobytes()

        yield add
    # The picture comes last: if it is there, the film is whole.
    with written(path.with_suffix(".jpg")) as partial:
        partial.write_bytes(poster)


@contextmanager
def _encoder(path: Path, height: int, width: int, rate: float) -> Iterator[Callable[[float, np.ndarray], None]]:
    """A function that writes pictures uint8 (height, width, 3) RGB into an MP4 file, each with its time in seconds.

    About `rate` pictures come in a second. There is a key frame every second, so that players can jump to any time.
    """
    import av

    rate = min(max(1, round(rate)), TICKS)
    with written(path) as partial, av.open(str(partial), "w", "mp4", {"movflags": "faststart"}) as file:
        stream: Any = file.add_stream("libx264", rate=rate)
        stream.height, stream.width = height + height % 2, width + width % 2  # 4:2:0 needs even sides
        stream.pix_fmt = "yuv420p"
        stream.codec_context.time_base = Fraction(1, TICKS)
        stream.codec_context.thread_count = 1  # the bytes depend on the number of threads
        stream.options = {"crf": str(QUALITY), "preset": "veryfast", "bf": "0", "g": str(max(KEYED, rate))}

        last = -1

        def encode(seconds: float, picture: np.ndarray) -> None:
            nonlocal last
            if round(seconds * TICKS) <= last:  # a sampled frame may come twice
                return
            last = round(seconds * TICKS)
            even = np.pad(picture, ((0, height % 2), (0, width % 2), (0, 0)), mode="edge")
            frame = av.VideoFrame.from_ndarray(np.ascontiguousarray(even), format="rgb24")
            frame.pts, frame.time_base = last, Fraction(1, TICKS)
            file.mux(stream.encode(frame))

        yield encode
        file.mux(stream.encode())


def embedded(folder: Path, paths: Collection[str]) -> dict[str, bytes]:
    """Path -> content of these files of the folder, to be part of the page; nothing if they are large together."""
    files = {path: folder / Path(path).name for path in paths}
    whole = sum(file.stat().st_size for file in files.values())
    return {path: file.read_bytes() for path, file in files.items()} if whole <= EMBEDDED_BYTES else {}


def remove_others(folder: Path, paths: Collection[str]) -> None:
    """Delete the films and pictures of earlier pages from the folder: all that are not among these files.

    Those of the last day stay. Another run may be making its page of them.
    """
    used = {Path(path).name for path in paths}
    for entry in folder.iterdir() if folder.exists() else ():
        if re.fullmatch(r"[0-9a-f]{32}\.(mp4|jpg)", entry.name) and entry.name not in used:
            with suppress(OSError):  # another run was faster; or it is a colleague's
                if time.time() - entry.stat().st_mtime > LEFT_SECONDS:
                    entry.unlink()


# The persons that a model scores: how films draw them, and when each of them scored how high.


@dataclass(frozen=True)
class ScoredPersons:
    """The persons of all videos, as one model scored them. `source` is always the sha256 of a video."""

    scores: Scores

    @cached_property
    def scale(self) -> tuple[float, float]:
        """The scores at the lowest and at the highest colour, for all videos."""
        return score_scale(self.scores.object_scores())

    def drawing(self, source: str, found: People) -> Draw:
        """Draws the people of a video in the colours of their scores."""
        values = person_scores(found, self.scores.objects(source), self.scores.ids(source))
        return skeletons(found, values, self.scale)

    def timelines(self, source: str) -> list[Timeline]:
        """The scores of each person of a video who has an id."""
        objects, ids = self.scores.objects(source), self.scores.ids(source)
        order = np.lexsort((objects[:, 0], ids))
        order = order[ids[order] != NOBODY]
        objects, ids = objects[order], ids[order]
        if len(ids) == 0:
            return []
        persons, starts = np.unique(ids, return_index=True)
        parts = zip(persons.tolist(), np.split(objects, starts[1:]), strict=True)
        return [Timeline(person, rows[:, 0].astype(np.int64), rows[:, 5]) for person, rows in parts]
