"""The frames that an export counts, and their labels: label k belongs to the frame that the features call k.

A dataset's labels count the original frames. Features leave out the missing ones, and may sample the rest.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path

import numpy as np

from features.config.resolve import resolve
from features.config.schema import Config
from features.datasets.base import Dataset, Video
from features.errors import SourceError, Transient
from features.pipeline.state.dataset.ground_truth import of_decodable_frames
from features.pipeline.state.dataset.sources import cached_index, recording_index
from features.store.artifact import Artifact
from features.store.layout import is_store_folder
from features.video.index import VideoIndex
from features.video.raw_streams.readings import reading_with_digest
from features.video.reading import make_index
from features.video.sampling import Sampling
from features.video.scan import ScanCache
from features.video.source import list_frames, source_digest

REMOVE_SAMPLING = "remove 'every' and 'fps' from 'frames'"
SAMPLED_NOTE = f"  features and labels count the sampled frames; for all frames, {REMOVE_SAMPLING}"


@dataclass(frozen=True, eq=False)
class ExportedFrames:
    """The frames of one video in an export.

    index    returns the video's index; raises SourceError if the video cannot be read
    numbers  int64 (exported frames,): the position of each among the decodable frames; None for all of them
    """

    video: Video
    index: Callable[[], VideoIndex]
    numbers: np.ndarray | None = None

    def original_length(self) -> int:
        """Return the number of frames that the dataset's labels count, which includes the missing ones."""
        return self.video.recording.frames if self.video.recording else self.index().original_length

    @property
    def is_renumbered(self) -> bool:
        """Whether these are other frames than those that the dataset's labels count."""
        if self.numbers is not None or self.video.recording:
            return self.numbers is not None
        try:
            return bool(self.index().missing or self.index().problem)
        except SourceError as error:
            if isinstance(error, Transient) and self.video.path.exists():
                raise
            return False  # labels can be exported without their video

    def labels(self, dataset: Dataset) -> np.ndarray | None:
        """Return int8 (exported frames,) labels, or None. Open-ended labels stop where the dataset's do."""
        labels = dataset._complete_labels(self.video.id, self.original_length)
        if labels is None or not self.is_renumbered:
            return labels
        length = max(len(labels), self.original_length()) if dataset.open_ended else len(labels)
        positions = of_decodable_frames(np.arange(length), self.index())
        if len(positions) != self.index().frames:
            counts = f"{self.original_length()} frames but its labels have {len(labels)}"
            raise SourceError(f"{self.video.id} has {counts}; check the video and its labels")
        positions = positions if self.numbers is None else positions[self.numbers]
        return np.asarray(labels[positions[positions < len(labels)]])


def decodable_frames(scans: ScanCache | None, video: Video, source: str | None = None) -> ExportedFrames:
    """Return all frames of a video that can be decoded. `source` is its digest in the store."""
    return ExportedFrames(video, cache(partial(load_video_index, scans, video, source)))


def load_video_index(scans: ScanCache | None, video: Video, source: str | None) -> VideoIndex:
    """Return the index of the stored digest `source`, or else the current one. Decodes only if `scans` lacks it."""
    if scans and source and (index := scans.index_by_digest(source)):
        return index
    index = cached_index(scans, video) if scans else None
    if video.recording:
        return index or recording_index(source_digest(video.path), video.recording)

    index = index or make_index(video.path)
    stored = reading_with_digest(video.path, index, source) if source else None
    return stored or index


def sampling_of(artifact: Artifact) -> Sampling:
    """Return which frames of its video an artifact covers, from the recipe in its metadata."""
    return Sampling.from_parameters(artifact.meta["recipe"]["parameters"]["frames"]["parameters"])


def sampling_in(config: Config, dataset: Dataset) -> Sampling | None:
    """Return how a config samples frames, or None if it takes them all. Its other features need not be valid.

    No store is created. Raises FeaturesError for invalid `frames`, or if the model of `learned` is not available.
    """
    if config.learned and not is_store_folder(config.store[0]):
        return None
    frames = {kind: choice for kind, choice in config.features.items() if kind == "frames"}
    sampling = resolve(config.model_copy(update={"features": frames, "models": ()}), dataset.name).sampling
    return None if sampling.policy == "native" else sampling


def image_names(folder: Path, index: VideoIndex) -> list[str]:
    """Return the file name of each decodable frame of an image folder; [] if the folder no longer has them all."""
    with suppress(SourceError, OSError, KeyError):
        names = list_frames(folder).numbered()
        return [names[number] for number in index.whole.tolist()]
    return []
