"""What people have called normal: a place in the picture of a camera, and how much is usual there. Plain data.

Places are shares of the picture's width and height. So a mark also fits pictures of another size.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Annotated, Any

import numpy as np
from pydantic import Field

from features.extract.parameters import Part
from features.utils.formatting import clock

GRID = 20  # places in a row and in a column
MORE = 1.1  # nothing passes twice at exactly the same speed
PERSONS = ("are as fast", "move like this", "stand like this")  # in the order of `persons.REASONS`

Area = tuple[Annotated[float, Field(ge=0, allow_inf_nan=False)], ...]


class Mark(Part):
    """What was normal at one moment.

    camera   sha256 of a video of this camera from which the model has learned
    speeds   x1, y1, x2, y2, and the speed that is usual there, in shorter sides of the picture per second
    persons  x1, y1, x2, y2 of their feet, and how much of each of `persons.REASONS` is usual there

    The others are for people alone, and change no number:

    name     the video, or the alarm
    since, until  seconds in this video; 0 for an alarm, whose name says when it was
    times    how many times the usual speed there was
    """

    camera: str
    speeds: tuple[Annotated[Area, Field(min_length=5, max_length=5)], ...] = ()
    persons: tuple[Annotated[Area, Field(min_length=7, max_length=7)], ...] = ()
    name: str = Field(default="", exclude=True)
    since: float = Field(default=0.0, exclude=True)
    until: float = Field(default=0.0, exclude=True)
    times: float = Field(default=0.0, exclude=True)

    @property
    def moment(self) -> str:
        """When that was, as the page and the terminal show it."""
        return f"{self.name}  {clock(self.since)} to {clock(self.until)}" if self.until else self.name

    def is_of(self, video: str, seconds: float) -> bool:
        """Whether this was said of that time in a video, which may be named as a file or with its data set."""
        named = self.name in (video, video.rpartition(".")[0]) or video.endswith(f"/{self.name}")
        return named and self.since - 1 <= seconds <= self.until + 1

    def data(self) -> dict[str, Any]:
        """The mark as JSON, for a config."""
        return {name: _plain(value) for name in Mark.model_fields if (value := getattr(self, name))}


def joined(marks: Sequence[Mark]) -> Mark:
    """One mark that says as much as several of one camera."""
    return marks[0].model_copy(
        update={
            "speeds": _joined([area for mark in marks for area in mark.speeds], 1),
            "persons": _joined([area for mark in marks for area in mark.persons], 3),
            "times": max(mark.times for mark in marks),
        }
    )


@dataclass(frozen=True)
class Normal:
    """What people have called normal before one camera: `speeds` and `persons` as in `Mark`."""

    speeds: tuple[Area, ...] = ()
    persons: tuple[Area, ...] = ()

    @classmethod
    def before(cls, sources: Collection[str], marks: Iterable[Mark]) -> "Normal":
        """What holds for the camera that has made these videos (sha256)."""
        ours = [mark for mark in marks if mark.camera in sources]
        return cls(tuple(a for mark in ours for a in mark.speeds), tuple(a for mark in ours for a in mark.persons))

    def times(self, times: np.ndarray, speeds: np.ndarray) -> np.ndarray:
        """The same `times` the usual speed, (n, rows, columns); 1 or less where `speeds` have been called normal."""
        if not self.speeds:
            return times
        rows, columns = speeds.shape[1:]
        x, y = (np.arange(columns) + 0.5) / columns, (np.arange(rows) + 0.5) / rows
        usual = _amounts(self.speeds, x[None, :], y[:, None], 1)[..., 0] * MORE
        return np.where(speeds <= usual, np.minimum(times, 1), times)

    def rarity(self, rarity: np.ndarray, feet: np.ndarray) -> np.ndarray:
        """The same `rarity` of persons, (n, reasons); 0 where so much has been called normal at their `feet` (n, 2)."""
        if not self.persons:
            return rarity
        usual = _amounts(self.persons, feet[:, 0], feet[:, 1], rarity.shape[1]) * MORE
        return np.where(rarity <= usual, 0, rarity).astype(rarity.dtype)


def areas(places: np.ndarray, amounts: np.ndarray) -> tuple[Area, ...]:
    """Few rectangles around `places` (n, 2) and what is next to them, each with the highest `amounts` (n, k) in it."""
    from scipy.ndimage import maximum_filter

    grid = np.zeros((GRID, GRID, amounts.shape[1]))
    column, row = np.clip(places * GRID, 0, GRID - 1).astype(np.int64).T
    np.maximum.at(grid, (row, column), amounts)
    return tuple(_rectangles(maximum_filter(grid, (3, 3, 1))))


def _rectangles(grid: np.ndarray) -> Iterator[Area]:
    """One for each run of filled places in a row: how fast things seem depends on the row."""
    for row, places in enumerate(grid):
        for filled, run in groupby(range(GRID), lambda column: bool(places[column].any())):  # noqa: B023
            columns = list(run)
            if filled:
                most = np.ceil(places[columns].max(axis=0) * 1000) / 1000
                sides = (columns[0], row, columns[-1] + 1, row + 1)
                yield (*(side / GRID for side in sides), *most.tolist())


def _joined(found: Sequence[Area], count: int) -> tuple[Area, ...]:
    middle = (np.arange(GRID) + 0.5) / GRID
    return tuple(_rectangles(_amounts(found, middle[None, :], middle[:, None], count)))


def _amounts(found: Iterable[Area], x: np.ndarray, y: np.ndarray, count: int) -> np.ndarray:
    """float64 (..., count): the highest amounts of the areas that hold each place; 0 outside of all."""
    x, y = (np.clip(side, 0, 1 - 1e-6) for side in np.broadcast_arrays(x, y))  # feet may be below the picture
    most = np.zeros((*x.shape, count))
    for x1, y1, x2, y2, *amounts in found:
        inside = (x >= x1) & (x < x2) & (y >= y1) & (y < y2)
        most[inside] = np.maximum(most[inside], amounts)
    return most


def _plain(value: Any) -> Any:
    return [_plain(entry) for entry in value] if isinstance(value, tuple) else value


def words(mark: Mark) -> str:
    """What a mark calls normal, and where in the picture."""
    found = [f"up to {mark.times:.1f} times the usual speed"] if mark.speeds else []
    if mark.persons:
        most = np.array(mark.persons)[:, 4:].max(axis=0)
        how = [name for name, amount in zip(PERSONS, most, strict=True) if amount >= most.max() / 2]
        found.append(f"persons who {' or '.join(how)}")
    sides = np.array([area[:4] for area in (*mark.speeds, *mark.persons)])
    x1, y1, x2, y2 = (f"{100 * side:.0f}%" for side in (*sides[:, :2].min(axis=0), *sides[:, 2:].max(axis=0)))
    return f"{', '.join(found)}; from {x1},{y1} to {x2},{y2} of the picture"
