"""The table of a run's videos: what each is called, and what was found when it was read.

It is made from the scan cache when a run is planned. Jobs read it from the plan's folder, since a network file system
may show late what another machine wrote to the cache:

    known.zip           what was known when the run was planned
    found/<batch>.json  what one job of `index` found
    videos.zip          both together, written by the survey and read by all later jobs
"""

import json
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.base import Video
from features.errors import ConfigError, StoreError
from features.pipeline.plan import PART, Plan
from features.utils.atomic import write_text, written
from features.video.index import Index

# The columns of numbers.
NUMBERS = {"frames": np.int64, "heights": np.int64, "widths": np.int64, "rates": np.float64}


@dataclass(frozen=True, eq=False)
class Videos:
    """Videos, and what is known of them. Each column has one row for each video.

    listed    as the data set lists them
    digests   of each source, "" if it was never scanned
    problems  why a source cannot be used, "" if it can or is not known
    frames, heights, widths   int64 (n,): of the source, 0 if not known
    rates     float64 (n,): see `features.video.rate.steady_rate`
    files     role -> digest of each video's published files of that role, "" if one was never scanned
    indexes   row -> index, as JSON, of the videos that were read in this run
    gapped    rows of the videos with recording gaps; complete only if a feature `splits_at_gaps`
    """

    listed: Sequence[Video]
    digests: list[str]
    problems: list[str]
    frames: np.ndarray
    heights: np.ndarray
    widths: np.ndarray
    rates: np.ndarray
    files: Mapping[str, list[str]] = field(default_factory=dict)
    indexes: dict[int, Mapping[str, Any]] = field(default_factory=dict)
    gapped: set[int] = field(default_factory=set)

    def __len__(self) -> int:
        """Number of videos."""
        return len(self.listed)

    def __getitem__(self, row: int) -> Video:
        """One video."""
        return self.listed[row]

    def __iter__(self) -> Iterator[Video]:
        """The videos, in order."""
        return iter(self.listed)

    @property
    def known(self) -> np.ndarray:
        """bool (n,): True if the video and all its published files were read, even if it cannot be decoded."""
        return complete(self.digests, *self.files.values())

    @property
    def usable(self) -> np.ndarray:
        """bool (n,): True if nothing is known that speaks against using the video."""
        return np.fromiter((not problem for problem in self.problems), bool, len(self))

    def untried(self) -> "Videos":
        """The same, but videos with a problem count as never scanned."""
        digests = ["" if problem else found for found, problem in zip(self.digests, self.problems, strict=True)]
        return replace(self, digests=digests, problems=[""] * len(digests))

    def refuse_doubles(self) -> None:
        """Set a problem for a video whose content is that of an earlier one, if their published files differ.

        Artifacts are found by the content of the video. So the two would have the same name, but other content.
        """
        first: dict[str, int] = {}
        for row, digest in enumerate(self.digests if self.files else []):
            found = first.setdefault(digest, row) if digest else row
            for role, listed in self.files.items():
                if listed[found] and listed[row] and listed[found] != listed[row]:
                    self.problems[row] = (
                        f"{self[row].id} has the same content as {self[found].id} and other published {role}; "
                        "keep one of the two videos"
                    )


def complete(*columns: Sequence[str]) -> np.ndarray:
    """bool (n,): True if no column has an empty text in this row."""
    found: np.ndarray = np.all([np.fromiter(map(bool, column), bool, len(column)) for column in columns], axis=0)
    return found


@dataclass(frozen=True)
class Found:
    """What `index` found of one video.

    digest   of the source; "" if it could not be read
    index    None if the video cannot be used
    problem  why not; "" if it can
    files    role -> digest of the video's published files of that role
    """

    digest: str
    index: Index | None
    problem: str = ""
    files: Mapping[str, str] = field(default_factory=dict)


def write_known(plan: Plan, videos: Videos) -> None:
    """Write what is known when a run is planned."""
    _write(plan.folder / "known.zip", videos)


def write_found(plan: Plan, batch: str, found: Mapping[int, Found]) -> None:
    """Write what a job of `index` found: row in the data set -> what was found."""
    rows = {
        row: [one.digest, one.index.to_json() if one.index else None, one.problem, dict(one.files)]
        for row, one in found.items()
    }
    write_text(_found(plan, batch), json.dumps(rows))


def gather(plan: Plan) -> None:
    """Join what was known with what the jobs of `index` found, and write it for all later jobs.

    Raises StoreError if a video was neither read nor refused.
    """
    videos = _read(plan.folder / "known.zip", dict(enumerate(plan.videos())))
    for batch in plan.batches.get("index", ()):
        for row, found in json.loads(_found(plan, batch.id).read_bytes()).items():
            _put(videos, int(row), *found)
    videos.refuse_doubles()
    lost = np.flatnonzero(videos.usable & ~videos.known)
    if len(lost):
        others = f" and {len(lost) - 1} more" if len(lost) > 1 else ""
        raise StoreError(f"{videos[lost[0]].id}{others}: neither read nor refused by `index`; start snakemake again")
    _write(plan.folder / "videos.zip", videos)


def _put(
    videos: Videos, row: int, digest: str, index: Mapping[str, Any] | None, problem: str, files: Mapping[str, str]
) -> None:
    """Set what `index` found of one video."""
    videos.digests[row], videos.problems[row] = digest, problem
    for role, found in files.items():
        videos.files[role][row] = found
    if index:
        videos.indexes[row] = index
        videos.frames[row], videos.heights[row], videos.widths[row] = index["frames"], index["height"], index["width"]
        parsed = Index.from_json(dict(index))
        videos.rates[row] = parsed.rate
        (videos.gapped.add if parsed.gaps else videos.gapped.discard)(row)


def read_videos(plan: Plan, members: Mapping[int, Video] | None = None) -> Videos:
    """What this run knows of all its videos, or of some of them: row in the data set -> video."""
    listed = dict(enumerate(plan.videos())) if members is None else members
    return _read(plan.folder / ("videos.zip" if plan.batches.get("survey") else "known.zip"), listed)


def _found(plan: Plan, batch: str) -> Path:
    return plan.folder / "found" / f"{batch}.json"


def _write(path: Path, videos: Videos) -> None:
    # To compress digests takes longer than all else here, and only halves them. Indexes get far smaller.
    method = zipfile.ZIP_DEFLATED if videos.indexes else zipfile.ZIP_STORED
    with written(path) as partial, zipfile.ZipFile(partial, "w", method, compresslevel=1) as out:
        for first in range(0, len(videos), PART):
            rows = slice(first, first + PART)
            part = {
                "digests": videos.digests[rows],
                "problems": videos.problems[rows],
                **{name: getattr(videos, name)[rows].tolist() for name in NUMBERS},
                "files": {role: listed[rows] for role, listed in videos.files.items()},
                "indexes": [videos.indexes.get(row) for row in range(*rows.indices(len(videos)))],
                "gapped": [row - first for row in videos.gapped if first <= row < first + PART],
            }
            out.writestr(f"{first // PART}.json", json.dumps(part))


def _read(path: Path, listed: Mapping[int, Video]) -> Videos:
    """The table of some videos: row in the data set -> video."""
    try:
        with zipfile.ZipFile(path) as file:
            parts = {number: json.loads(file.read(f"{number}.json")) for number in {row // PART for row in listed}}
    except (FileNotFoundError, zipfile.BadZipFile):
        raise ConfigError(f"no {path.name} in {path.parent}; start snakemake again, it makes a new plan") from None
    places = [(parts[row // PART], row % PART) for row in listed]
    roles = places[0][0]["files"] if places else {}
    return Videos(
        [*listed.values()],
        [part["digests"][place] for part, place in places],
        [part["problems"][place] for part, place in places],
        **{name: np.array([part[name][place] for part, place in places], kind) for name, kind in NUMBERS.items()},
        files={role: [part["files"][role][place] for part, place in places] for role in roles},
        indexes={row: part["indexes"][place] for row, (part, place) in enumerate(places) if part["indexes"][place]},
        gapped={row for row, (part, place) in enumerate(places) if place in part.get("gapped", ())},
    )
