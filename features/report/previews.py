"""Preview clips for the report: small MP4 files with model output drawn on the frames.

Previews are cached in a folder next to the page and named by a digest of their content, so each is encoded only once.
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
TALLEST = 4  # maximum height / width: H.264 limits the frame size, and very narrow previews are useless


@dataclass(frozen=True)
class Footage:
    """The sampled frames of a video from which its features were computed.

    Frames are decoded again from the source, on `threads` threads. A source without images (its index has the reader
    `none`) yields blank frames of the recorded size.
    """

    path: Path
    index: Index
    sampling: Sampling
    threads: int = 1

    @cached_property
    def sampled(self) -> np.ndarray:
        """The indices of the sampled frames in the video, int64 (count,)."""
        return sampled_frames(self.index, self.sampling)

    @property
    def source_numbers(self) -> np.ndarray:
        """The frame numbers shown to users, int64 (count,). They count frames that are missing from the source."""
        return np.asarray(self.index.whole[self.sampled])

    @property
    def count(self) -> int:
        """The number of sampled frames."""
        return len(self.sampled)

    @property
    def fps(self) -> float:
        """Sampled frames per second."""
        return self.index.fps * self.count / self.index.frames

    @cached_property
    def times(self) -> np.ndarray:
        """The timestamps of the sampled frames in seconds, float64 (count,)."""
        return np.take(self.index.seconds, self.sampled)

    @cached_property
    def played(self) -> np.ndarray:
        """The timestamps with recording gaps removed, as played in a preview."""
        return without_gaps(self.times)

    def size(self, width: int | None = None) -> tuple[int, int]:
        """Return the frames' height and width, scaled down to fit `width` and the maximum aspect ratio."""
        height, full_width, _ = frame_size(self.index, self.sampling)
        if width is None or (full_width <= width and height <= TALLEST * width):
            return height, full_width
        if height > TALLEST * full_width:
            return TALLEST * width, max(1, round(TALLEST * width * full_width / height))
        return max(1, round(height * width / full_width)), width

    def frames(self, numbers: Sequence[int], width: int | None = None) -> Iterator[np.ndarray]:
        """Yield the sampled frames with these ascending indices as RGB uint8 (h, w, 3), resized as by `size`."""
        size = self.size(width)
        if self.index.reader == "none":
            return (np.full((*size, 3), PLAIN, np.uint8) for _ in numbers)
        limits = replace(LIMITS, threads=self.threads)
        chosen = self.sampled[list(numbers)]
        return read_chosen(self.path, self.index, chosen, size, quick=width is not None, limits=limits)


WIDTH = 400  # pixels; about the width of a card
QUALITY = 30  # H.264 constant rate factor: 0 is lossless, 51 is the worst
JPEG_QUALITY = 75
KEYED = 5  # minimum number of frames between keyframes
TICKS = 1000  # time base of a preview, in ticks per second
EMBEDDED_BYTES = 30_000_000  # total size above which media files are linked instead of embedded


@dataclass(frozen=True)
class Take:
    """The specification of a preview. Frame numbers are indices of sampled frames.

    name     file stem: a digest of the content
    numbers  frames to show, ascending; a single frame gives only a poster image
    poster   frame to use as the poster image
    drawing  factory for the overlay; called only if the preview is not cached
    panels   number of vertically stacked images that the overlay produces per frame
    """

    name: str
    numbers: Sequence[int]
    poster: int
    drawing: Callable[[], Draw]
    panels: int = 1


def shoot(footage: Footage, takes: Sequence[Take], folder: Path) -> list[Film]:
    """Return the previews of one video, encoding those missing from `folder` in a single decoding pass.

    Raises SourceError if the video cannot be read. No partial files are left behind.
    """
    if missing := [spec for spec in takes if not _touch_cached(folder / f"{spec.name}.mp4")]:
        _encode_previews(footage, missing, folder)
    return [_preview_record(footage, spec, folder.name) for spec in takes]


def _touch_cached(clip: Path) -> bool:
    """Return whether a preview is cached, and update its mtime so that concurrent runs do not delete it."""
    for path in (clip, clip.with_suffix(".jpg")):
        with suppress(OSError):  # a poster may have no clip, or the file may belong to another user
            os.utime(path)
    return clip.with_suffix(".jpg").exists()


def _preview_record(footage: Footage, spec: Take, folder: str) -> Film:
    first, last = footage.played[spec.numbers[0]], footage.played[spec.numbers[-1]]
    path = f"{folder}/{spec.name}"
    mp4 = f"{path}.mp4" if len(spec.numbers) > 1 else ""
    duration, start = float(last - first) + 1 / footage.fps, float(footage.played[spec.poster] - first)
    height, width = footage.size(WIDTH)
    return Film(mp4, f"{path}.jpg", spec.panels * height, width, duration, start)


def _encode_previews(footage: Footage, specs: Sequence[Take], folder: Path) -> None:
    """Encode previews in one pass over the video. Raises SourceError if decoding or encoding fails."""
    import av

    numbers = sorted(set().union(*(spec.numbers for spec in specs)))
    try:
        with ExitStack() as stack:
            writers = [stack.enter_context(_preview_writer(folder, spec, footage)) for spec in specs]
            for number, frame in zip(numbers, footage.frames(numbers, WIDTH), strict=True):
                for writer in writers:
                    writer(number, frame)
    except (av.FFmpegError, cv2.error) as error:
        raise SourceError(f"{footage.path}: cannot create a preview ({error_text(error)})") from error


@contextmanager
def _preview_writer(folder: Path, spec: Take, footage: Footage) -> Iterator[Callable[[int, np.ndarray], None]]:
    """Yield a function that receives every (number, frame), and draws and writes those that belong to one preview."""
    height, width = footage.size(WIDTH)
    draw, shown, scale = spec.drawing(), set(spec.numbers), width / footage.size()[1]
    times = footage.played - footage.played[spec.numbers[0]]
    rate = len(spec.numbers) / (times[spec.numbers[-1]] or 1)
    path, poster = folder / f"{spec.name}.mp4", b""
    with _encoder(path, spec.panels * height, width, rate) if len(shown) > 1 else nullcontext() as encode:

        def add(number: int, frame: np.ndarray) -> None:
            nonlocal poster
            if number not in shown:
                return
            image = draw(frame, number, scale)
            if encode:
                encode(float(times[number]), image)
            if number == spec.poster:
                quality = [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY]
                poster = cv2.imencode(".jpg", image[..., ::-1], quality)[1].tobytes()

        yield add
    # Write the poster last, so that its presence implies a complete preview.
    with written(path.with_suffix(".jpg")) as partial:
        partial.write_bytes(poster)


@contextmanager
def _encoder(path: Path, height: int, width: int, rate: float) -> Iterator[Callable[[float, np.ndarray], None]]:
    """Yield a function that appends an RGB frame, uint8 (height, width, 3), to an MP4 file at a time in seconds.

    `rate` is the approximate frame rate. One keyframe per second lets players seek to any time.
    """
    import av

    rate = min(max(1, round(rate)), TICKS)
    with written(path) as partial, av.open(str(partial), "w", "mp4", {"movflags": "faststart"}) as file:
        stream: Any = file.add_stream("libx264", rate=rate)
        stream.height, stream.width = height + height % 2, width + width % 2  # 4:2:0 needs even sides
        stream.pix_fmt = "yuv420p"
        stream.codec_context.time_base = Fraction(1, TICKS)
        stream.codec_context.thread_count = 1  # the output bytes depend on the thread count
        stream.options = {"crf": str(QUALITY), "preset": "veryfast", "bf": "0", "g": str(max(KEYED, rate))}

        last = -1

        def encode(seconds: float, image: np.ndarray) -> None:
            nonlocal last
            if round(seconds * TICKS) <= last:  # sampling may repeat a frame
                return
            last = round(seconds * TICKS)
            even = np.pad(image, ((0, height % 2), (0, width % 2), (0, 0)), mode="edge")
            frame = av.VideoFrame.from_ndarray(np.ascontiguousarray(even), format="rgb24")
            frame.pts, frame.time_base = last, Fraction(1, TICKS)
            file.mux(stream.encode(frame))

        yield encode
        file.mux(stream.encode())


def embedded(folder: Path, paths: Collection[str]) -> dict[str, bytes]:
    """Read media files for embedding in the page, by path. Returns nothing if their total size is too large."""
    files = {path: folder / Path(path).name for path in paths}
    total_bytes = sum(file.stat().st_size for file in files.values())
    return {path: file.read_bytes() for path, file in files.items()} if total_bytes <= EMBEDDED_BYTES else {}


def remove_others(folder: Path, paths: Collection[str]) -> None:
    """Delete the previews and images in the folder that are not in `paths`.

    Files from the last day are kept, because a concurrent run may be using them.
    """
    used = {Path(path).name for path in paths}
    for entry in folder.iterdir() if folder.exists() else ():
        if re.fullmatch(r"[0-9a-f]{32}\.(mp4|jpg)", entry.name) and entry.name not in used:
            with suppress(OSError):  # another run deleted it first, or it belongs to another user
                if time.time() - entry.stat().st_mtime > LEFT_SECONDS:
                    entry.unlink()


@dataclass(frozen=True)
class ScoredPersons:
    """One model's per-person scores for all videos. `source` is the sha256 of a video."""

    scores: Scores

    @cached_property
    def scale(self) -> tuple[float, float]:
        """The score range of the colour map, shared by all videos."""
        return score_scale(self.scores.object_scores())

    def drawing(self, source: str, found: People) -> Draw:
        """Return an overlay of a video's skeletons, coloured by score."""
        values = person_scores(found, self.scores.objects(source), self.scores.ids(source))
        return skeletons(found, values, self.scale)

    def timelines(self, source: str) -> list[Timeline]:
        """Return the score timeline of each tracked person in a video."""
        objects, ids = self.scores.objects(source), self.scores.ids(source)
        order = np.lexsort((objects[:, 0], ids))
        order = order[ids[order] != NOBODY]
        objects, ids = objects[order], ids[order]
        if len(ids) == 0:
            return []
        persons, starts = np.unique(ids, return_index=True)
        parts = zip(persons.tolist(), np.split(objects, starts[1:]), strict=True)
        return [Timeline(person, rows[:, 0].astype(np.int64), rows[:, 5]) for person, rows in parts]
