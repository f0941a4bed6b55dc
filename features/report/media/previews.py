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
from functools import cached_property, lru_cache
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from features.datasets.people import NO_TRACK_ID, People
from features.errors import SourceError
from features.evaluate.scores import Scores, person_scores
from features.report.colours import score_range
from features.report.data import PersonTimeline, Preview
from features.report.media.footage import Footage
from features.report.media.overlays import Overlay, rows_between, skeletons_overlay
from features.store.digest import digest
from features.utils.files.atomic import ABANDONED_SECONDS, atomic_write
from features.utils.readers.safe_read import error_text

PREVIEW_WIDTH = 400  # pixels; about the width of a card
H264_CRF = 30  # H.264 constant rate factor: 0 is lossless, 51 is the worst
JPEG_QUALITY = 75
MIN_KEYFRAME_INTERVAL = 5  # minimum number of frames between keyframes
TICKS_PER_SECOND = 1000  # time base of a preview, in ticks per second
_SKELETON_BLOCK_FRAMES = 500  # frames whose poses are read at a time

_FrameWriter = Callable[[int, np.ndarray], None]


@dataclass(frozen=True)
class PreviewSpec:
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
    drawing: Callable[[], Overlay]
    panels: int = 1


def make_previews(footage: Footage, takes: Sequence[PreviewSpec], folder: Path) -> list[Preview]:
    """Return the previews of one video, encoding those missing from `folder` in a single decoding pass.

    Raises SourceError if the video cannot be read. No partial files are left behind.
    """
    if missing := [spec for spec in takes if not _is_cached(spec, folder)]:
        _encode_previews(footage, missing, folder)
    return [_preview_record(footage, spec, folder.name) for spec in takes]


def join_previews(parts: Sequence[Preview], peak: Preview, folder: Path) -> Preview:
    """Join the clips of consecutive videos into one with the poster and size of `peak`, which is among them.

    Raises SourceError if a clip cannot be read.
    """
    import av

    parts = [part for part in parts if part.mp4]
    path = folder / f"{digest('joined', [[part.mp4 for part in parts], peak.jpeg])[:32]}.mp4"
    starts = np.cumsum([0.0, *(part.seconds for part in parts)]).tolist()
    if peak not in parts or len(parts) < 2:
        return peak
    _touch_cached(path)
    try:
        if not path.exists():
            _encode_joined([folder / Path(part.mp4).name for part in parts], starts, path, (peak.height, peak.width))
    except av.FFmpegError as error:
        raise SourceError(f"cannot join the previews ({error_text(error)})") from error
    start = starts[parts.index(peak)] + peak.start
    return replace(peak, mp4=f"{folder.name}/{path.name}", seconds=starts[-1], start=start)


def _encode_joined(clips: Sequence[Path], starts: Sequence[float], path: Path, size: tuple[int, int]) -> None:
    """Encode clips one after another, each from its time in `starts`. Their sizes and frame rates may differ."""
    import av

    height, width = size
    with av.open(str(clips[0].absolute())) as first:
        rate = float(first.streams.video[0].average_rate or 1)
    with _encoder(path, height, width, rate) as encode:
        for clip, start in zip(clips, starts, strict=False):
            with av.open(str(clip.absolute())) as file:
                for frame in file.decode(video=0):
                    encode(start + (frame.time or 0.0), frame.to_ndarray(width=width, height=height, format="rgb24"))


def _is_cached(spec: PreviewSpec, folder: Path) -> bool:
    """Return whether a preview has its poster and, unless it is a single frame, its clip."""
    clip = folder / f"{spec.name}.mp4"
    return _touch_cached(clip) and (len(spec.numbers) == 1 or clip.exists())


def _touch_cached(clip: Path) -> bool:
    """Return whether a preview is cached, and update its mtime so that concurrent runs do not delete it."""
    for path in (clip, clip.with_suffix(".jpg")):
        with suppress(OSError):  # a poster may have no clip, or the file may belong to another user
            os.utime(path)
    return clip.with_suffix(".jpg").exists()


def _preview_record(footage: Footage, spec: PreviewSpec, folder: str) -> Preview:
    """Build the `Preview` that describes a specification's files, timing and size."""
    first, last = footage.played[spec.numbers[0]], footage.played[spec.numbers[-1]]
    path = f"{folder}/{spec.name}"
    mp4 = f"{path}.mp4" if len(spec.numbers) > 1 else ""
    duration = float(last - first) + 1 / footage.fps
    start = float(footage.played[spec.poster] - first)
    height, width = footage.size(PREVIEW_WIDTH)
    return Preview(mp4, f"{path}.jpg", spec.panels * height, width, duration, start)


def _encode_previews(footage: Footage, specs: Sequence[PreviewSpec], folder: Path) -> None:
    """Encode previews in one pass over the video. Raises SourceError if decoding or encoding fails."""
    import av

    numbers = sorted(set().union(*(spec.numbers for spec in specs)))
    try:
        with ExitStack() as stack:
            writers = [_preview_writer(folder, spec, footage, stack.enter_context(ExitStack())) for spec in specs]
            for number, frame in zip(numbers, footage.frames(numbers, PREVIEW_WIDTH), strict=True):
                for writer in writers:
                    writer(number, frame)
    except (av.FFmpegError, cv2.error) as error:
        raise SourceError(f"{footage.path}: cannot create a preview ({error_text(error)})") from error


def _preview_writer(folder: Path, spec: PreviewSpec, footage: Footage, stack: ExitStack) -> _FrameWriter:
    """Return a function that receives every (number, frame). It holds an encoder only from its first to its last frame.

    `stack` must be this preview's own. It discards the preview if it is closed by an error.
    """
    opened: list[_FrameWriter] = []

    def add(number: int, frame: np.ndarray) -> None:
        if number == spec.numbers[0]:
            opened.append(stack.enter_context(_open_preview(folder, spec, footage)))
        if opened:
            opened[0](number, frame)
        if number == spec.numbers[-1]:
            opened.clear()
            stack.close()

    return add


@contextmanager
def _open_preview(folder: Path, spec: PreviewSpec, footage: Footage) -> Iterator[_FrameWriter]:
    """Yield a function that receives every (number, frame), and draws and writes those that belong to one preview."""
    height, width = footage.size(PREVIEW_WIDTH)
    draw, shown, scale = spec.drawing(), set(spec.numbers), width / footage.size()[1]
    times = footage.played - footage.played[spec.numbers[0]]
    rate = len(spec.numbers) / (times[spec.numbers[-1]] or 1)
    path, poster = folder / f"{spec.name}.mp4", b""
    with _encoder(path, spec.panels * height, width, rate) if len(shown) > 1 else nullcontext() as encode:

        def add(number: int, frame: np.ndarray) -> None:
            """Draw the overlay on a selected frame, then encode it, and keep it if it is the poster frame."""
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
    with atomic_write(path.with_suffix(".jpg")) as partial:
        partial.write_bytes(poster)


@contextmanager
def _encoder(path: Path, height: int, width: int, rate: float) -> Iterator[Callable[[float, np.ndarray], None]]:
    """Yield a function that appends an RGB frame, uint8 (height, width, 3), to an MP4 file at a time in seconds.

    `rate` is the approximate frame rate. One keyframe per second lets players seek to any time.
    """
    import av

    rate = min(max(1, round(rate)), TICKS_PER_SECOND)
    with atomic_write(path) as partial, av.open(str(partial.absolute()), "w", "mp4", {"movflags": "faststart"}) as file:
        stream: Any = file.add_stream("libx264", rate=rate)
        stream.height, stream.width = height + height % 2, width + width % 2  # 4:2:0 needs even sides
        stream.pix_fmt = "yuv420p"
        stream.codec_context.time_base = Fraction(1, TICKS_PER_SECOND)
        stream.codec_context.thread_count = 1  # the output bytes depend on the thread count
        stream.options = {
            "crf": str(H264_CRF),
            "preset": "veryfast",
            "bf": "0",
            "g": str(max(MIN_KEYFRAME_INTERVAL, rate)),
        }

        last = -1

        def encode(seconds: float, image: np.ndarray) -> None:
            nonlocal last
            if round(seconds * TICKS_PER_SECOND) <= last:  # sampling may repeat a frame
                return
            last = round(seconds * TICKS_PER_SECOND)
            even = (
                np.pad(image, ((0, height % 2), (0, width % 2), (0, 0)), "edge") if height % 2 or width % 2 else image
            )
            frame = av.VideoFrame.from_ndarray(np.ascontiguousarray(even), format="rgb24")
            frame.pts, frame.time_base = last, Fraction(1, TICKS_PER_SECOND)
            file.mux(stream.encode(frame))

        yield encode
        file.mux(stream.encode())


def remove_unused_previews(folder: Path, paths: Collection[str]) -> None:
    """Delete the previews and images in the folder that are not in `paths`.

    Files from the last day are kept, because a concurrent run may be using them.
    """
    if not folder.exists():
        return

    used = {Path(path).name for path in paths}
    for entry in folder.iterdir():
        if re.fullmatch(r"[0-9a-f]{32}\.(mp4|jpg)", entry.name) and entry.name not in used:
            with suppress(OSError):  # another run deleted it first, or it belongs to another user
                if time.time() - entry.stat().st_mtime > ABANDONED_SECONDS:
                    entry.unlink()


@dataclass(frozen=True)
class PersonTimelines:
    """One model's per-person scores for all videos. `source` is the sha256 of a video."""

    scores: Scores

    @cached_property
    def scale(self) -> tuple[float, float]:
        """The score range of the colour map, shared by all videos."""
        return score_range(self.scores.object_scores())

    def drawing_in_blocks(self, source: str, read: Callable[[int, int], People]) -> Overlay:
        """Like `drawing`, but with few poses in memory. `read` returns the people from one frame up to another."""
        objects, ids = self.scores.objects(source), self.scores.ids(source)

        @lru_cache(maxsize=1)
        def overlay_of(block: int) -> Overlay:
            start = block * _SKELETON_BLOCK_FRAMES
            stop = start + _SKELETON_BLOCK_FRAMES
            people = read(start, stop)
            rows = rows_between(objects, start, stop)
            return skeletons_overlay(people, person_scores(people, objects[rows], ids[rows]), self.scale)

        return lambda image, number, scale: overlay_of(number // _SKELETON_BLOCK_FRAMES)(image, number, scale)

    def timelines(self, source: str) -> list[PersonTimeline]:
        """Return the score timeline of each tracked person in a video."""
        objects = self.scores.objects(source)
        ids = self.scores.ids(source)
        order = np.lexsort((objects[:, 0], ids))
        order = order[ids[order] != NO_TRACK_ID]
        objects, ids = objects[order], ids[order]
        if len(ids) == 0:
            return []
        persons, starts = np.unique(ids, return_index=True)
        parts = zip(persons.tolist(), np.split(objects, starts[1:]), strict=True)
        return [PersonTimeline(person, rows[:, 0].astype(np.int64), rows[:, 5]) for person, rows in parts]
