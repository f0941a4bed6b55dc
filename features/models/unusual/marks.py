"""False-positive feedback. A mark declares a level of activity to be normal in part of a camera's view.

Coordinates are fractions of the frame's width and height, so a mark applies at any resolution.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Annotated, Any

import numpy as np
from pydantic import Field

from features.extract.parameters import RecipePart
from features.recipe import omitted_at_default
from features.utils.text.formatting import format_timestamp

GRID_SIZE = 20  # grid cells per row and per column
TOLERANCE_FACTOR = 1.1  # margin, because an event never repeats at exactly the same speed
PERSON_PHRASES = ("move this fast", "move like this", "stand like this")  # in the order of the model's `REASONS`

Area = tuple[Annotated[float, Field(ge=0, allow_inf_nan=False)], ...]


class Mark(RecipePart):
    """One event that a user marked as normal.

    camera   SHA-256 of one of this camera's training videos
    speeds   areas: x1, y1, x2, y2, and the speed that is normal there, in shorter frame sides per second
    persons  areas of foot positions: x1, y1, x2, y2, and the score that is normal there for each of the three reasons
    cues     for each other cue, its name and areas of box centres: x1, y1, x2, y2, and the measurement that is normal

    The other fields are informational and do not affect scores:

    name     name of the video or alarm
    since, until  start and end in the video, in seconds; 0 for an alarm, whose name includes its time
    times    peak speed, as a multiple of the usual speed
    """

    camera: str
    speeds: tuple[Annotated[Area, Field(min_length=5, max_length=5)], ...] = ()
    persons: tuple[Annotated[Area, Field(min_length=7, max_length=7)], ...] = ()
    cues: tuple[tuple[str, tuple[Annotated[Area, Field(min_length=5, max_length=5)], ...]], ...] = omitted_at_default(
        ()
    )
    name: str = Field(default="", exclude=True)
    since: float = Field(default=0.0, exclude=True)
    until: float = Field(default=0.0, exclude=True)
    times: float = Field(default=0.0, exclude=True)

    @property
    def moment(self) -> str:
        """The event's name and time range, as shown in the report and the terminal."""
        return (
            f"{self.name}  {format_timestamp(self.since)} to {format_timestamp(self.until)}"
            if self.until
            else self.name
        )

    def is_of(self, video: str, seconds: float) -> bool:
        """Return whether the mark covers a time in a video, whose name may include an extension or the dataset."""
        named = self.name in (video, video.rpartition(".")[0]) or video.endswith(f"/{self.name}")
        return named and self.since - 1 <= seconds <= self.until + 1

    def data(self) -> dict[str, Any]:
        """Return the mark as JSON-compatible data for a config."""
        return {name: _to_lists(value) for name in Mark.model_fields if (value := getattr(self, name))}


def merge_marks(marks: Sequence[Mark]) -> Mark:
    """Merge several marks of one camera into one equivalent mark."""
    return marks[0].model_copy(
        update={
            "speeds": _merge_areas([area for mark in marks for area in mark.speeds], 1),
            "persons": _merge_areas([area for mark in marks for area in mark.persons], 3),
            "cues": tuple((cue, _merge_areas(areas, 1)) for cue, areas in _areas_by_cue(marks).items()),
            "times": max(mark.times for mark in marks),
        }
    )


def _areas_by_cue(marks: Iterable[Mark]) -> dict[str, tuple[Area, ...]]:
    areas: dict[str, tuple[Area, ...]] = {}
    for cue, more in sorted(entry for mark in marks for entry in mark.cues):
        areas[cue] = (*areas.get(cue, ()), *more)
    return areas


@dataclass(frozen=True)
class CameraFeedback:
    """All feedback for one camera: `speeds`, `persons` and `cues` as in `Mark`."""

    speeds: tuple[Area, ...] = ()
    persons: tuple[Area, ...] = ()
    cues: Mapping[str, tuple[Area, ...]] = field(default_factory=dict)

    @classmethod
    def before(cls, sources: Collection[str], marks: Iterable[Mark]) -> CameraFeedback:
        """Collect the marks for the camera that recorded the videos `sources` (SHA-256)."""
        matching = [mark for mark in marks if mark.camera in sources]
        speeds = tuple(area for mark in matching for area in mark.speeds)
        return cls(speeds, tuple(area for mark in matching for area in mark.persons), _areas_by_cue(matching))

    def covers(self, cue: str, centres: np.ndarray, amounts: np.ndarray) -> np.ndarray:
        """Return whether a cue's measurements `amounts` (n,) are marked as normal at the positions `centres` (n, 2)."""
        limits = _limits_at(self.cues.get(cue, ()), centres[:, 0], centres[:, 1], 1)[:, 0]
        return np.asarray((limits > 0) & (amounts <= limits * TOLERANCE_FACTOR))

    def times(self, times: np.ndarray, speeds: np.ndarray) -> np.ndarray:
        """Cap the speed ratios `times` (n, rows, columns) at 1 wherever `speeds` are marked as normal."""
        if not self.speeds:
            return times
        rows, columns = speeds.shape[1:]
        x, y = (np.arange(columns) + 0.5) / columns, (np.arange(rows) + 0.5) / rows
        limits = _limits_at(self.speeds, x[None, :], y[:, None], 1)[..., 0] * TOLERANCE_FACTOR
        return np.where(speeds <= limits, np.minimum(times, 1), times)

    def rarity(self, rarity: np.ndarray, feet: np.ndarray) -> np.ndarray:
        """Zero the person scores `rarity` (n, reasons) that are marked as normal at the positions `feet` (n, 2)."""
        if not self.persons:
            return rarity
        limits = _limits_at(self.persons, feet[:, 0], feet[:, 1], rarity.shape[1]) * TOLERANCE_FACTOR
        return np.where(rarity <= limits, 0, rarity).astype(rarity.dtype)


def cover_with_areas(places: np.ndarray, amounts: np.ndarray) -> tuple[Area, ...]:
    """Cover the points `places` (n, 2) and adjacent cells with rectangles, each with its maximum `amounts` (n, k)."""
    from scipy.ndimage import maximum_filter

    grid = np.zeros((GRID_SIZE, GRID_SIZE, amounts.shape[1]))
    column, row = np.clip(places * GRID_SIZE, 0, GRID_SIZE - 1).astype(np.int64).T
    np.maximum.at(grid, (row, column), amounts)
    return tuple(_rectangles(maximum_filter(grid, (3, 3, 1))))


def _rectangles(grid: np.ndarray) -> Iterator[Area]:
    """Yield one rectangle per horizontal run of non-empty cells. Rows stay separate because of perspective."""
    for row, cells in enumerate(grid):
        for filled, run in groupby(range(GRID_SIZE), lambda column: bool(cells[column].any())):  # noqa: B023
            columns = list(run)
            if filled:
                limits = np.ceil(cells[columns].max(axis=0) * 1000) / 1000
                sides = (columns[0], row, columns[-1] + 1, row + 1)
                yield (*(side / GRID_SIZE for side in sides), *limits.tolist())


def _merge_areas(rectangles: Sequence[Area], count: int) -> tuple[Area, ...]:
    """Rasterise areas onto the grid, keeping each cell's maximum limits, and return them as rectangles."""
    centres = (np.arange(GRID_SIZE) + 0.5) / GRID_SIZE
    return tuple(_rectangles(_limits_at(rectangles, centres[None, :], centres[:, None], count)))


def _limits_at(rectangles: Iterable[Area], x: np.ndarray, y: np.ndarray, count: int) -> np.ndarray:
    """Return the maximum limits of the areas that contain each point, float64 (..., count); 0 outside all areas."""
    x, y = (np.clip(side, 0, 1 - 1e-6) for side in np.broadcast_arrays(x, y))  # feet may be below the frame
    limits = np.zeros((*x.shape, count))
    for x1, y1, x2, y2, *amounts in rectangles:
        inside = (x >= x1) & (x < x2) & (y >= y1) & (y < y2)
        limits[inside] = np.maximum(limits[inside], amounts)
    return limits


def _to_lists(value: Any) -> Any:
    return [_to_lists(entry) for entry in value] if isinstance(value, tuple) else value


def summarise_mark(mark: Mark) -> str:
    """Describe what a mark treats as normal, and where in the frame."""
    parts = [f"up to {mark.times:.1f} times the usual speed"] if mark.speeds else []
    if mark.persons:
        maxima = np.array(mark.persons)[:, 4:].max(axis=0)
        behaviours = [name for name, amount in zip(PERSON_PHRASES, maxima, strict=True) if amount >= maxima.max() / 2]
        parts.append(f"people who {' or '.join(behaviours)}")
    parts += [f"'{cue}' events up to this strength" for cue, _ in mark.cues]
    others = (area for _, areas in mark.cues for area in areas)
    sides = np.array([area[:4] for area in (*mark.speeds, *mark.persons, *others)])
    x1, y1, x2, y2 = (f"{100 * side:.0f}%" for side in (*sides[:, :2].min(axis=0), *sides[:, 2:].max(axis=0)))
    return f"{', '.join(parts)}; in the area from {x1},{y1} to {x2},{y2} of the frame"
