"""Temporary optical flow cache for `match`, covering only the first frames of each video."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np

from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.preprocessing.clip_indices import split_into_clips
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import Extractor, Machine, VideoInput
from features.extract.flow.recipe import FlowRecipe
from features.extract.runtime.precision import in_float32
from features.store.artifact import Artifact
from features.store.digest import artifact_key, digest
from features.store.store import Store
from features.video.sampling import sampled_frames

LOGGER = logging.getLogger(__name__)


@dataclass(frozen=True)
class TruncatedVideo(VideoInput):
    """A video truncated to its first `most` frames."""

    most: int

    @cached_property
    def numbers(self) -> np.ndarray:
        """The source indices of the retained sampled frames, int64 (frames,)."""
        return sampled_frames(self.index, self.sampling)[: self.most]

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        """Yield the retained RGB frames as uint8 (up to `rows`, height, width, 3)."""
        left = self.frames
        for block in super().blocks(rows):
            yield block[:left]
            left -= len(block)
            if left <= 0:
                return


class FlowCache:
    """A temporary store of flow artifacts."""

    def __init__(self, folder: Path, machine: Machine) -> None:
        self._store, self._machine = Store(folder, create=True), machine
        self._loaded: dict[str, Extractor] = {}

    def of(self, video: VideoInput, recipe: FlowRecipe, frames: int) -> Artifact:
        """Return the flow of a video's first `frames` frames, computing it on first use.

        Raises SourceError if the video cannot be decoded.
        """
        key = artifact_key(recipe.digest, [digest("beginning", [video.index.digest, frames])])
        if not self._store.has("flow", key):
            LOGGER.info("%s: computing %s flow for %d frames", video.names[0], recipe.backend, frames)
            first = TruncatedVideo(video.video, video.index, recipe.frames.sampling, {}, None, frames)
            with self._store.create("flow", key, recipe=recipe, inputs={}) as out:
                self._extractor(recipe).extract(first, out, lambda done: None)
        return self._store.open("flow", key)

    def _extractor(self, recipe: FlowRecipe) -> Extractor:
        """Return the cached extractor of a flow recipe."""
        if recipe.digest not in self._loaded:
            self._loaded[recipe.digest] = in_float32(recipe).load(self._machine)
        return self._loaded[recipe.digest]


def frames_needed(recipe: ClipsRecipe, video: VideoInput, clips: int | None) -> int:
    """Return the number of frames in a video's first clips, plus one because flow needs the next frame.

    Raises SourceError if the video is too short for a clip.
    """
    assert isinstance(recipe.source, NetworkRecipe)
    cuts = split_into_clips(recipe.source.view, video)
    last = len(cuts) if clips is None else min(clips, len(cuts))
    return min(video.frames, int(cuts.frames(last - 1)[-1]) + 2)


@contextmanager
def temporary_flow_cache(machine: Machine) -> Iterator[FlowCache]:
    """Create a flow cache that is deleted when the context exits."""
    with TemporaryDirectory(prefix="features-flow-") as folder:
        yield FlowCache(Path(folder), machine)
