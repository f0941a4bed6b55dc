"""The index of a source: what is known of it after one read."""

from dataclasses import asdict, dataclass, replace
from functools import cached_property
from typing import Any, Literal, NamedTuple

import numpy as np

from features.store.digest import digest
from features.utils.formatting import clock, count, duration
from features.utils.run_lengths import runs, unrolled
from features.utils.safe_read import from_record
from features.video.display import SQUARE, Display
from features.video.rate import gaps_of, steady_rate, without_gaps

Clock = Literal["timestamps", "frame rate", "none"]
MOST_NAMED = 3


class StoredReading(NamedTuple):
    """The digest and the frame size of a source without the adjustments of its `Display`."""

    digest: str
    height: int
    width: int


@dataclass(frozen=True)
class Index:
    """What a source holds, and which reader reads it correctly.

    digest      sha256 (64 hex digits) of the source, see `features.video.source.source_digest` and `corrected`
    reader      `pyav` or `images`; earlier versions also wrote `decord`
    frames      the number of good frames, counted by decoding them (the number that a file states can be wrong)
    height, width   pixels of a frame, after rotation and `display`
    rotation    degrees clockwise by which stored frames are turned
    seconds     when each frame is shown, the first at 0
    key_frames  numbers of the frames from which decoding can start
    problem     why decoding stopped before the end of the file; "" if nothing is wrong
    clock       where `seconds` come from. `timestamps`: from the frames. `frame rate`: from the steps in which they are
                decoded, because timestamps are missing or run backwards. `none`: a folder of images, 25 per second
    time_base   seconds per tick of the clock, as (numerator, denominator)
    damaged     numbers of the frames that the decoder could only repair in part; they count as frames
    mirrored    True if left and right are swapped after the rotation
    missing     numbers, in the whole video, of frames that are not there or could not be decoded. `frames` does not
                count them, and `seconds` keeps their time free
    correction  what earlier versions got wrong, if anything; then `digest` is another one than theirs
    display     the EXIF orientation, pixel aspect ratio and 16-bit range that are applied, if any
    stored      what the index would say without `display`; None if that adjusts nothing
    """

    digest: str
    reader: str
    frames: int
    height: int
    width: int
    rotation: int
    seconds: tuple[float, ...]
    key_frames: tuple[int, ...]
    problem: str = ""
    clock: Clock = "timestamps"
    time_base: tuple[int, int] = (1, 1_000_000)
    damaged: tuple[int, ...] = ()
    mirrored: bool = False
    missing: tuple[int, ...] = ()
    correction: str = ""
    display: Display = Display()  # noqa: RUF009 - it is frozen
    stored: StoredReading | None = None

    def with_display(self, display: Display, height: int, width: int) -> "Index":
        """Return the index of the adjusted frames, which have this size and a digest of their own."""
        if not display:
            return self
        return replace(
            self,
            digest=displayed(self.digest),
            height=height,
            width=width,
            correction=self.correction or display.correction,
            display=display,
            stored=StoredReading(self.digest, self.height, self.width),
        )

    def as_stored(self) -> "Index":
        """Return the index of the frames without `display`, as reference implementations read them."""
        if self.stored is None:
            return self
        correction = "" if self.correction == self.display.correction else self.correction
        return replace(self, **self.stored._asdict(), correction=correction, display=Display(), stored=None)

    def unstretched(self) -> "Index":
        """Return an index that reads the frames with their stored pixel aspect ratio, and is otherwise the same."""
        height, width = self.unstretched_size
        return replace(self, height=height, width=width, display=replace(self.display, aspect=SQUARE))

    @property
    def unstretched_size(self) -> tuple[int, int]:
        """(height, width) of the upright frame before its pixels are made square. Other tools' coordinates use it."""
        if self.stored is None or self.display.aspect == SQUARE:
            return self.height, self.width
        return self.stored.height, self.stored.width

    @cached_property
    def gaps(self) -> list[int]:
        """Numbers of the frames after which nothing was recorded for long, or a clock was set.

        A time lapse has none: its frames are as far apart as they should be.
        """
        return list(map(int, gaps_of(np.asarray(self.seconds))))

    @cached_property
    def length(self) -> float:
        """Seconds from the first frame to the last, without gaps."""
        seconds = without_gaps(np.asarray(self.seconds)) if self.gaps else self.seconds
        return float(seconds[-1] - seconds[0]) if len(seconds) else 0.0

    @property
    def fps(self) -> float:
        """Mean number of frames per second. 25 for folders of images and for single frames, which have no clock."""
        return (self.frames - 1) / self.length if self.length > 0 else 25.0

    @cached_property
    def rate(self) -> float:
        """See `steady_rate`."""
        numerator, denominator = self.time_base
        return steady_rate(np.rint(np.asarray(self.seconds) * denominator / numerator), self.time_base)

    @cached_property
    def whole(self) -> np.ndarray:
        """int64 (frames,): the number of each frame in the whole video, in which no frame is missing."""
        return np.delete(np.arange(self.frames + len(self.missing)), self.missing)

    def places(self, count: int) -> np.ndarray | None:
        """int64 (frames,): which of `count` labels or masks belong to the frames; None if the number fits no way.

        Some people count the frames that can be decoded, others those of the whole video. It may have been cut short
        since.
        """
        if count == self.frames:
            return np.arange(count)
        fits = count == self.frames + len(self.missing) or (self.problem and count > self.whole[-1])
        return self.whole if fits else None

    def to_json(self) -> dict[str, Any]:
        """The index as JSON. Timestamps and key frames become runs of equal steps, which are short for most videos."""
        numerator, denominator = self.time_base
        ticks = [round(second * denominator / numerator) for second in self.seconds]
        exact = [seconds_of(tick, self.time_base) for tick in ticks] == list(self.seconds)
        # Earlier versions may share the store. They know no sources that have these fields, and refuse the fields.
        later: dict[str, Any] = {
            "mirrored": self.mirrored,
            "missing": runs(self.missing),
            "correction": self.correction,
        }
        # These never enter the scan cache, see `features.video.scan_lines`.
        later |= {"display": self.display and self.display.to_json(), "stored": self.stored and list(self.stored)}
        return {
            **{name: value for name, value in asdict(self).items() if name not in later},
            **{name: value for name, value in later.items() if value},
            "seconds": {"runs": runs(ticks)} if exact else {"values": list(self.seconds)},
            "key_frames": runs(self.key_frames),
            "time_base": list(self.time_base),
            "damaged": list(self.damaged),
        }

    @classmethod
    def from_json(cls, value: dict[str, Any]) -> "Index":
        """The index that `to_json` wrote, exactly."""
        base = (int(value["time_base"][0]), int(value["time_base"][1]))
        stored = value["seconds"]
        ticks = unrolled(stored["runs"]) if "runs" in stored else []
        seconds = tuple(seconds_of(tick, base) for tick in ticks) if "runs" in stored else tuple(stored["values"])
        frames = {"key_frames": tuple(unrolled(value["key_frames"])), "damaged": tuple(value["damaged"])}
        frames["missing"] = tuple(unrolled(value.get("missing", [])))
        display = {
            "display": Display.from_json(value.get("display", {})),
            "stored": StoredReading(*value["stored"]) if "stored" in value else None,
        }
        return from_record(cls, {**value, **frames, **display, "seconds": seconds, "time_base": base})


def corrected(content: str) -> str:
    """The digest of a source that earlier versions read wrongly: with other frames, another picture, or other times.

    `content` is the digest of its bytes. So its features get new keys, and all other sources keep theirs.
    """
    return digest("corrected reading", content)


def displayed(stored: str) -> str:
    """Return the digest of a source whose frames are adjusted by a `Display`, from that of its stored reading."""
    return digest("displayed reading", stored)


def seconds_of(tick: int, time_base: tuple[int, int]) -> float:
    """The time of a clock tick in seconds, rounded once."""
    return tick * time_base[0] / time_base[1]


def shortfall(index: Index) -> str:
    """What is wrong with a source that can be used only in part; "" if nothing is wrong."""
    parts = []
    if index.problem:
        parts.append(f"used in part, {index.frames} good frames: {index.problem}")
    if index.missing:
        behind = np.searchsorted(index.whole, index.missing) - 1
        places = dict.fromkeys(clock(index.seconds[max(number, 0)]) for number in behind.tolist())
        parts.append(f"{count(len(index.missing), 'frame')} missing, {_listed('after', list(places))}")
    if index.damaged:
        parts.append(f"{len(index.damaged)} frames are damaged and were patched up by the decoder")
    return "; ".join(parts)


def interruptions(index: Index) -> str:
    """Where nothing was recorded for long, or the clock was set; "" if that is nowhere."""
    found = [
        f"{clock(index.seconds[number])} ({duration(index.seconds[number + 1] - index.seconds[number])})"
        for number in index.gaps
    ]
    return f"{count(len(found), 'gap')}, {_listed('after', found)}" if found else ""


def _listed(word: str, places: list[str]) -> str:
    more = f" and {len(places) - MOST_NAMED} more places" if len(places) > MOST_NAMED else ""
    return f"{word} {', '.join(places[:MOST_NAMED])}{more}"
