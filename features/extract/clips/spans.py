"""Mapping of the rows of a precomputed feature file to frame ranges of the video."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from features.errors import SourceError
from features.extract.clips.segments import SEGMENT_RULES, SEGMENTS
from features.video.windows import TailPolicy, clip_count, clip_windows

SegmentRule = Literal["even", "linspace", "sultani", "arnet"]
# Tail rules used by precomputed features, in the order that `auto` tries them.
TAILS: tuple[TailPolicy, ...] = ("drop", "repeat", "repeat-extra", "drop-last", "one-more")
# Default tail rule of the clips that each segment rule averages.
SEGMENT_TAILS: dict[SegmentRule, TailPolicy] = {"linspace": "drop", "sultani": "drop", "arnet": "drop-last"}


@dataclass(frozen=True)
class FrameSpans:
    """The source frame range of each row, and the rule that produced it.

    start, stop, valid  int64 (rows,): see `features.extract.clips.table.ClipRows`
    """

    start: np.ndarray
    stop: np.ndarray
    valid: np.ndarray
    rule: str


@dataclass(frozen=True)
class ClipRule:
    """How a video was divided into clips: `length` frames every `stride` frames, with a `tail` rule for the end."""

    length: int
    stride: int
    tail: TailPolicy | Literal["auto"]

    def __str__(self) -> str:
        return f"{self.length} frames, one every {self.stride}"


def clip_spans(name: str, rows: int, frames: int, cut: ClipRule, spread: bool) -> FrameSpans:
    """Return the frame ranges of `rows` clips in a video of `frames` frames. `name` is the file name for errors.

    With tail `auto`, the first rule in `TAILS` that gives this clip count is used. If none does and `spread` is set,
    the clips are distributed evenly over the video.

    Raises SourceError if the count does not match, listing the count that each rule gives.
    """
    counts = {tail: clip_count(frames, cut.length, cut.stride, tail) for tail in _tails(cut)}
    matching = [tail for tail, count in counts.items() if count == rows]
    for tail in matching:
        if cut.tail in ("auto", tail):
            clips = clip_windows(frames, cut.length, cut.stride, tail)
            return FrameSpans(clips.start, clips.stop, clips.valid, tail)
    if spread:
        return even_spans(rows, frames)
    expected = "" if cut.tail == "auto" else f"tail {cut.tail!r} gives {counts[cut.tail]}; "
    advice = _advice(rows, counts, matching)
    raise SourceError(f"{name} has {rows} clips, but the video has {frames} frames ({cut}): {expected}{advice}")


def reject_transposed(name: str, shape: tuple[int, int, int], frames: int, cut: ClipRule, spread: bool) -> None:
    """Raise SourceError if a file of (clips, crops, channels) has more clips than the video has frames.

    Unless `spread` is set, so does a file of which only the last axis fits, since `clip_spans` would advise that.
    """
    rows, crops, channels = shape
    counts = {clip_count(frames, cut.length, cut.stride, tail) for tail in _tails(cut)}
    is_swapped = channels in counts and channels < rows and not spread
    if rows not in counts and (rows > frames or is_swapped):
        found = (rows, channels) if crops == 1 else shape
        raise SourceError(
            f"{name} has {rows} clips, but the video has {frames} frames; its shape is {found}, so save it transposed "
            "if its last axis counts the clips, or else check that it belongs to this video"
        )


def segment_spans(name: str, rows: int, frames: int, cut: ClipRule, rule: SegmentRule) -> FrameSpans:
    """Return the frame ranges of segments. `even` divides the frames; the other rules divide the clips.

    Raises SourceError if the video is too short for a clip.
    """
    if rule == "even":
        return even_spans(rows, frames)
    tail = SEGMENT_TAILS[rule] if cut.tail == "auto" else cut.tail
    clips = clip_windows(frames, cut.length, cut.stride, tail)
    if not len(clips):
        raise SourceError(f"{name}: a video of {frames} frames has no clips ({cut}, tail {tail!r}); set rule: even")
    first, after = SEGMENT_RULES[rule](len(clips), rows)
    start, stop = clips.start[first], clips.stop[after - 1]
    return FrameSpans(start, stop, stop - start, rule)


def even_spans(rows: int, frames: int) -> FrameSpans:
    """Assign row i the frames floor(i * frames / rows) to floor((i + 1) * frames / rows), at least one."""
    edges = np.arange(rows + 1, dtype=np.int64) * frames // rows
    start = np.minimum(edges[:-1], frames - 1)
    stop = np.maximum(edges[1:], start + 1)
    return FrameSpans(start, stop, stop - start, "even")


def to_sampled_spans(places: FrameSpans, numbers: np.ndarray) -> FrameSpans:
    """Convert source frame ranges to non-empty ranges of sampled frames. `numbers` are their sorted indices."""
    start = np.minimum(np.searchsorted(numbers, places.start), len(numbers) - 1)
    stop = np.maximum(np.searchsorted(numbers, places.stop), start + 1)
    return FrameSpans(start, stop, places.valid, places.rule)


def _tails(cut: ClipRule) -> tuple[TailPolicy, ...]:
    """Return the tail rules whose clip counts are compared with a file's."""
    return TAILS if cut.tail == "auto" or cut.tail in TAILS else (cut.tail, *TAILS)


def _advice(rows: int, counts: Mapping[TailPolicy, int], matching: Sequence[TailPolicy]) -> str:
    """Return the remedy for a row count that does not match the tail rule."""
    if matching:
        others = " or ".join(map(repr, matching))
        return f"{others} gives {rows}; set the tail rule that produced the clips, or tail: auto"
    listed = ", ".join(f"{tail} {count}" for tail, count in counts.items())
    hint = " (for 32 segments, set layout: segments)" if rows == SEGMENTS else ""
    return (
        f"no tail rule gives {rows} ({listed}); set length: N and stride: N to the frames that the extractor used, "
        f"check whether the video is different, trimmed or re-timed, or set counts: spread to stretch the clips "
        f"over it{hint}"
    )
