"""The table of a run's videos, with the results of indexing them.

It is built from the scan cache at planning time. Jobs read it from the plan folder, because a network file system may
be slow to show what another machine wrote to the cache:

    known.zip           the table at planning time
    found/<batch>.json  the results of one `index` job
    videos.zip          both merged; written by the survey and read by all later jobs
"""

import json
import zipfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import astuple, dataclass, field, replace
from pathlib import Path
from typing import Any

import numpy as np

from features.config.corrections import Timing
from features.config.keys import VideoFacts
from features.datasets.base import Video
from features.datasets.precomputed.boxes import input_digests
from features.errors import ConfigError, StoreError
from features.extract.motion.bursts import is_stamped_in_bursts
from features.pipeline.state.dataset.recordings import index_rate
from features.pipeline.state.plan import SHARD_SIZE, Plan, deserialise_annotation
from features.utils.files.atomic import atomic_write, write_text
from features.utils.text.layout import and_more
from features.video.index import VideoIndex

# The numeric columns and their dtypes.
NUMERIC_COLUMNS = {"frames": np.int64, "heights": np.int64, "widths": np.int64, "rates": np.float64}
_Location = tuple[dict[str, Any], int]  # a shard of the table, and a video's offset in it


@dataclass(frozen=True, eq=False)
class RunVideos:
    """A columnar table with one row per video.

    listed    the videos as the dataset lists them
    digests   content digest of each source, "" if never scanned
    problems  why a source is unusable; "" if it is usable or not yet scanned
    frames, heights, widths   int64 (n,) of the source, 0 if unknown
    rates     float64 (n,), see `features.video.rate.constant_frame_rate`
    files     role -> digest of each video's precomputed files in that role, "" if one was never scanned
    indexes   row -> index as JSON, for the videos indexed in this run; a recording's is rebuilt instead
    gapped    rows of the videos with recording gaps; complete only if a key depends on them
    in_bursts  likewise, of those whose frames are stamped in bursts
    rate_notes  which rates the image folders and raw streams had at planning time
    stream_notes  those of these notes that concern raw streams
    rate_origins  int8 (n,): the `RateOrigin` of each video; only at planning time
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
    in_bursts: set[int] = field(default_factory=set)
    rate_notes: Sequence[str] = ()
    stream_notes: Sequence[str] = ()
    rate_origins: np.ndarray | None = None

    def __len__(self) -> int:
        """Return the number of videos."""
        return len(self.listed)

    def __getitem__(self, row: int) -> Video:
        """Return the video in a row."""
        return self.listed[row]

    def __iter__(self) -> Iterator[Video]:
        """Iterate over the videos in order."""
        return iter(self.listed)

    def distinct_rates(self, rows: Sequence[int]) -> list[float]:
        """Return the frame rates that some videos' files have, with 0 for a variable one."""
        return list(map(float, np.unique(np.abs(self.rates[list(rows)]))))

    def facts(self, work: Path | None = None) -> VideoFacts:
        """Return what the keys of the videos' features depend on. The `work` folder keeps a cache."""
        rates = self.rates.tolist()
        regular = {rate: Timing(rate) for rate in set(rates)}
        timings = [regular[rate] for rate in rates]
        for row in self.gapped | self.in_bursts:
            timings[row] = Timing(rates[row], row in self.gapped, row in self.in_bursts)
        files = input_digests(self.listed, self.files, work and work / "datasets")
        return VideoFacts(self.digests, files, timings, [video.id for video in self.listed])

    @property
    def known(self) -> np.ndarray:
        """bool (n,): True if the video was scanned, and unless it is unusable, all its precomputed files too."""
        known = complete_rows(self.digests, *self.files.values())
        known |= complete_rows(self.digests) & ~self.usable
        return known

    @property
    def usable(self) -> np.ndarray:
        """bool (n,): True if the video has no known problem."""
        return np.fromiter((not problem for problem in self.problems), bool, len(self))

    def untried(self) -> RunVideos:
        """Return a copy in which videos with a problem count as never scanned."""
        digests = ["" if problem else digest for digest, problem in zip(self.digests, self.problems, strict=True)]
        return replace(self, digests=digests, problems=[""] * len(digests))

    def reject_duplicate_videos(self) -> None:
        """Mark a video as unusable if it duplicates an earlier one but has different precomputed files.

        Artifacts are looked up by video content, so the two would have the same name for different data.
        """
        first: dict[str, int] = {}
        for row, digest in enumerate(self.digests if self.files else []):
            original = first.setdefault(digest, row) if digest else row
            for role, listed in self.files.items():
                if listed[original] and listed[row] and listed[original] != listed[row]:
                    self.problems[row] = (
                        f"{self[row].id} has the same content as {self[original].id} but different precomputed {role}; "
                        "keep one of the two videos"
                    )


def complete_rows(*columns: Sequence[str]) -> np.ndarray:
    """Return bool (n,): True for rows in which no column is an empty string."""
    filled: np.ndarray = np.all([np.fromiter(map(bool, column), bool, len(column)) for column in columns], axis=0)
    return filled


@dataclass(frozen=True)
class IndexResult:
    """The result of indexing one video.

    digest   content digest of the source; "" if it could not be read
    index    None if the video is unusable or a recording
    problem  why it is unusable, or ""
    files    role -> digest of the video's precomputed files in that role
    """

    digest: str
    index: VideoIndex | None
    problem: str = ""
    files: Mapping[str, str] = field(default_factory=dict)


def write_planned_videos(plan: Plan, videos: RunVideos) -> None:
    """Write the table as it is at planning time."""
    _write_video_shards(plan.folder / "known.zip", videos)


def write_index_results(plan: Plan, batch: str, found: Mapping[int, IndexResult]) -> None:
    """Write the results of one `index` job, given as dataset row -> result."""
    rows = {
        row: [one.digest, one.index.to_json() if one.index else None, one.problem, dict(one.files)]
        for row, one in found.items()
    }
    write_text(_results_path(plan, batch), json.dumps(rows))


def merge_index_results(plan: Plan) -> None:
    """Merge the results of the `index` jobs into the planned table, and write it for all later jobs.

    Raises StoreError if a video was neither indexed nor rejected.
    """
    videos = _read(plan.folder / "known.zip", dict(enumerate(plan.videos())))
    for batch in plan.batches.get("index", ()):
        for row, result in json.loads(_results_path(plan, batch.id).read_bytes()).items():
            _set_result(videos, int(row), *result)
    videos.reject_duplicate_videos()
    unindexed = np.flatnonzero(videos.usable & ~videos.known)
    if len(unindexed):
        others = and_more(unindexed, 1)
        raise StoreError(f"indexing did not finish for {videos[unindexed[0]].id}{others}; run snakemake again")
    _write_video_shards(plan.folder / "videos.zip", videos)


def write_relabelled(plan: Plan, videos: RunVideos) -> None:
    """Rewrite the merged table with the videos' annotations, which then replace those of the plan."""
    _write_video_shards(plan.folder / "videos.zip", videos, with_labels=True)


def _relabelled(video: Video, annotation: Sequence[Any] | None, truth: str) -> Video:
    return replace(video, annotation=deserialise_annotation(*annotation) if annotation else None, truth=truth)


def _set_result(
    videos: RunVideos, row: int, digest: str, index: Mapping[str, Any] | None, problem: str, files: Mapping[str, str]
) -> None:
    """Store the index result of one video in the table."""
    videos.digests[row], videos.problems[row] = digest, problem
    for role, file_digest in files.items():
        videos.files[role][row] = file_digest
    if index:
        videos.indexes[row] = index
        videos.frames[row], videos.heights[row], videos.widths[row] = index["frames"], index["height"], index["width"]
        parsed = VideoIndex.from_json(dict(index))
        videos.rates[row] = parsed.rate
        (videos.gapped.add if parsed.gaps else videos.gapped.discard)(row)
        (videos.in_bursts.add if is_stamped_in_bursts(parsed) else videos.in_bursts.discard)(row)
    elif (recording := videos[row].recording) and not problem:
        videos.frames[row], videos.heights[row], videos.widths[row] = (
            recording.frames,
            recording.height,
            recording.width,
        )
        videos.rates[row] = index_rate(recording)


def read_videos(plan: Plan, members: Mapping[int, Video] | None = None) -> RunVideos:
    """Read the table of all videos of a plan, or only of `members` (dataset row -> video)."""
    listed = dict(enumerate(plan.videos())) if members is None else members
    return _read(plan.folder / ("videos.zip" if plan.batches.get("survey") else "known.zip"), listed)


def _results_path(plan: Plan, batch: str) -> Path:
    """Return the path of the JSON file with a batch's indexing results."""
    return plan.folder / "found" / f"{batch}.json"


def _write_video_shards(path: Path, videos: RunVideos, with_labels: bool = False) -> None:
    # Compressing digests would dominate the run time and only halve their size. Indexes compress well.
    method = zipfile.ZIP_DEFLATED if videos.indexes else zipfile.ZIP_STORED
    with atomic_write(path) as partial, zipfile.ZipFile(partial, "w", method, compresslevel=1) as out:
        for first in range(0, len(videos), SHARD_SIZE):
            rows = slice(first, first + SHARD_SIZE)
            part = {
                "digests": videos.digests[rows],
                "problems": videos.problems[rows],
                **{name: getattr(videos, name)[rows].tolist() for name in NUMERIC_COLUMNS},
                "files": {role: listed[rows] for role, listed in videos.files.items()},
                "indexes": [videos.indexes.get(row) for row in range(*rows.indices(len(videos)))],
                "gapped": [row - first for row in videos.gapped if first <= row < first + SHARD_SIZE],
                "in_bursts": [row - first for row in videos.in_bursts if first <= row < first + SHARD_SIZE],
                "rate_notes": videos.rate_notes,
                "stream_notes": videos.stream_notes,
            }
            if with_labels:
                part["labels"] = [
                    [video.annotation and astuple(video.annotation), video.truth] for video in videos.listed[rows]
                ]
            out.writestr(f"{first // SHARD_SIZE}.json", json.dumps(part))


def _read_shards(path: Path, rows: Collection[int]) -> list[_Location]:
    """Return the shard of each of these dataset rows, and its offset there."""
    numbers = {row // SHARD_SIZE for row in rows}
    try:
        with zipfile.ZipFile(path) as file:
            parts = {number: json.loads(file.read(f"{number}.json")) for number in numbers}
    except FileNotFoundError, zipfile.BadZipFile:
        raise ConfigError(
            f"there is no {path.name} in {path.parent}; run snakemake again to create a new plan"
        ) from None
    return [(parts[row // SHARD_SIZE], row % SHARD_SIZE) for row in rows]


def _column(locations: Sequence[_Location], name: str) -> list[Any]:
    return [part[name][offset] for part, offset in locations]


def _read(path: Path, listed: Mapping[int, Video]) -> RunVideos:
    """Read the table for some videos, given as dataset row -> video."""
    locations = _read_shards(path, listed)
    first_part = locations[0][0] if locations else {}
    roles = first_part.get("files", {})
    return RunVideos(
        [
            _relabelled(video, *part["labels"][offset]) if "labels" in part else video
            for video, (part, offset) in zip(listed.values(), locations, strict=True)
        ],
        _column(locations, "digests"),
        _column(locations, "problems"),
        **{name: np.array(_column(locations, name), kind) for name, kind in NUMERIC_COLUMNS.items()},
        files={role: [part["files"][role][offset] for part, offset in locations] for role in roles},
        indexes={row: index for row, index in enumerate(_column(locations, "indexes")) if index},
        gapped={row for row, (part, offset) in enumerate(locations) if offset in part.get("gapped", ())},
        in_bursts={row for row, (part, offset) in enumerate(locations) if offset in part.get("in_bursts", ())},
        rate_notes=first_part.get("rate_notes", ()),
        stream_notes=first_part.get("stream_notes", ()),
    )
