"""What leads from an exported table back to its video: each row's time and source frame, and both frame sizes.

Features count the sampled frames. Source frames are numbered as in `events.csv`, so missing frames count too.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from features.config.schema import Config
from features.datasets.base import Video
from features.errors import FeaturesError, NotStored
from features.exchange.export.tables import Columns
from features.exchange.view.videos import listed_videos
from features.pipeline.state.dataset.sources import cached_index
from features.store.library import Library
from features.store.lookup.video_metadata import VideoMetadata
from features.utils.text.layout import and_more
from features.video.index import VideoIndex
from features.video.sampling import Sampling, frame_size, sampled_frames
from features.video.scan import open_scan_cache

TIME_TOLERANCE = 1e-5  # seconds; a manifest may round timestamps to microseconds


class StoredRun(NamedTuple):
    """What a manifest records about a video's frames. Published and early manifests lack either part."""

    metadata: VideoMetadata | None = None
    sampling: Sampling | None = None


class SourceColumns:
    """Adds `seconds` and `source_frame` to the tables of one export, and collects notes on them.

    `config` is only called if the store lacks a video's index, as it does for a dataset without video files.
    """

    def __init__(self, library: Library, config: Callable[[], Config] | None = None) -> None:
        self._library = library
        self._config = config
        self._scans = open_scan_cache(library.store)
        self._listed: dict[str, Mapping[str, Video]] = {}
        self._videos_by_note: dict[str, list[str]] = defaultdict(list)

    def append(self, table: Columns, dataset: str, video: str, kind: str, recipe: Mapping[str, Any]) -> Columns:
        """Return the table of a feature or of `scores` with the columns last. A column of the same name is kept."""
        run = self._stored_run(dataset, video, kind)
        sampling = find_sampling(recipe) or run.sampling
        index = self._index(dataset, video)
        if index and sampling and kind != "scores":  # those have no pixels
            self._note_resizing(video, index, sampling)
        if "frame" not in table:
            return table

        added = select_rows(columns_by_frame(run.metadata, index, sampling), table["frame"])
        absent = [name for name in ("seconds", "source_frame") if name not in added and name not in table]
        if absent:
            self.note(video, f"no {' or '.join(absent)}, because the store has no index that fits these frames")
        elif index and index.missing:
            self.note(video, "source_frame also counts the missing frames, which exported labels leave out")
        return {**table, **{name: values for name, values in added.items() if name not in table}}

    def require_index(
        self, dataset: str, video: str, kind: str, recipe: Mapping[str, Any]
    ) -> tuple[VideoIndex, Sampling]:
        """Return the index and the sampling that give a feature's frames. Raises NotStored if they are unknown."""
        run = self._stored_run(dataset, video, kind)
        sampling = find_sampling(recipe) or run.sampling
        index = self._index(dataset, video)
        if index and sampling and "source_frame" in columns_by_frame(run.metadata, index, sampling):
            return index, sampling
        raise NotStored(
            f"the store has no index that fits the frames of {dataset}/{video}; "
            "run its config again and pass it as --config-file, or pass --format csv"
        )

    def notes(self) -> Iterator[str]:
        """Yield each note once, with the videos that it concerns."""
        for note, videos in self._videos_by_note.items():
            yield f"  {videos[0]}{and_more(videos, 1)}: {note}"

    def note(self, video: str, note: str) -> None:
        """Add a note on a video."""
        self._videos_by_note[note].append(video)

    def _note_resizing(self, video: str, index: VideoIndex, sampling: Sampling) -> None:
        height, width, _ = frame_size(index, sampling)
        source_height, source_width = index.unstretched_size
        if (height, width) != (source_height, source_width):
            sizes = f"from {source_width} x {source_height} to {width} x {height}"
            self.note(video, f"frames were resized {sizes}; exported pixels refer to the resized frames")

    def _stored_run(self, dataset: str, video: str, kind: str) -> StoredRun:
        """Read the manifest that supplies this kind. The project's other configs may sample other frames."""
        for listing in self._library.listings.of(dataset):
            row = listing.rows_by_content.get(video)
            has_video = row is not None if kind == "scores" else listing.manifest.key(listing.dataset, video, kind)
            if has_video and listing.supplies(kind):
                metadata = VideoMetadata.from_row(video, row) if row else None
                return StoredRun(metadata, find_sampling(listing.stored.frozen.get("features")))
        return StoredRun()

    def _index(self, dataset: str, video: str) -> VideoIndex | None:
        source = self._library.source(dataset, video)
        index = self._scans.index_by_digest(source) if source else None
        if index is None and (listed := self._listed_videos(dataset).get(video)):
            index = cached_index(self._scans, listed)
        return index if index and index.digest == source else None

    def _listed_videos(self, dataset: str) -> Mapping[str, Video]:
        if dataset not in self._listed:
            self._listed[dataset] = {}
            if self._config:
                with suppress(FeaturesError):  # an export needs no config, and a note names what is then left out
                    self._listed[dataset] = listed_videos(self._config(), dataset)
        return self._listed[dataset]


def find_sampling(recipes: Any) -> Sampling | None:
    """Return the sampling of the `frames` recipe within serialised recipes, at any depth; None if there is none."""
    if isinstance(recipes, Mapping):
        if recipes.get("kind") == "frames":
            return Sampling.from_parameters(recipes["parameters"])
        recipes = list(recipes.values())
    if not isinstance(recipes, list):
        return None
    return next(filter(None, map(find_sampling, recipes)), None)


def columns_by_frame(metadata: VideoMetadata | None, index: VideoIndex | None, sampling: Sampling | None) -> Columns:
    """Return `seconds` and `source_frame` of each sampled frame, as far as they are known."""
    recorded = {"seconds": metadata.seconds} if metadata else {}
    if index is None or sampling is None:
        return recorded

    numbers = sampled_frames(index, sampling)
    seconds = index.times[numbers]
    if metadata and not _are_same_times(metadata.seconds, seconds):  # early releases chose other frames for `fps`
        return recorded
    return {"seconds": seconds, **recorded, "source_frame": index.whole[numbers]}


def _are_same_times(one: np.ndarray, other: np.ndarray) -> bool:
    return len(one) == len(other) and np.allclose(one, other, rtol=0, atol=TIME_TOLERANCE)


def select_rows(columns: Columns, frames: np.ndarray) -> Columns:
    """Return the columns' values at `frames`; nothing if those are not frame indices, as a plug-in's may not be."""
    return {
        name: values[frames.astype(np.int64)]
        for name, values in columns.items()
        if np.isin(frames, np.arange(len(values))).all()
    }
