"""Features that are computed once for each frame of a stream, and kept in memory while they are context."""

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

import numpy as np

from features.extract.feature import Machine
from features.live.scorer import LiveScorer, create_chunk_artifact, placeholder_key
from features.live.window.frames import FrameBuffer
from features.models.base import ScoreContext
from features.store.arrays.excerpt import ragged_arrays
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter
from features.store.store import Store


class MemoryFormat:
    """Takes the place of a file format for an `ArtifactWriter`, to save compressing rows and reading them back."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.specs: dict[str, ArraySpec] = {}
        self.statistics: dict[str, Any] = {}
        self._blocks: dict[str, list[np.ndarray]] = {}

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the arrays."""
        return tuple(self.specs)

    def add(self, spec: ArraySpec) -> None:
        """Declare an array."""
        self.specs[spec.name] = spec
        self._blocks[spec.name] = [np.empty((0, *spec.row_shape), spec.dtype)]

    def write(self, name: str, start: int, rows: np.ndarray) -> None:
        """Append stored rows. The extractor may reuse its array."""
        self._blocks[name].append(rows.copy())

    def close(self, metadata: Mapping[str, Any]) -> None:
        """Keep the extractor's own statistics."""
        self.statistics = {name: fact for name, fact in metadata["statistics"].items() if name != "arrays"}

    def take(self) -> dict[str, np.ndarray]:
        """Return each array, and release its blocks."""
        return {name: np.concatenate(self._blocks.pop(name)) for name in self.specs}


class KeptFeature(ABC):
    """The final results of one feature. `upstream` holds the features that it reads.

    done  the number of frames that can be written
    """

    def __init__(self, kind: str, scorer: LiveScorer, frames: FrameBuffer, upstream: Sequence[KeptFeature]) -> None:
        self.done = 0
        self.upstream = upstream
        self._recipe = scorer.recipes[kind]
        self._scorer = scorer
        self._frames = frames
        self._specs: dict[str, ArraySpec] = {}
        self._statistics: Mapping[str, Any] = {}

    @abstractmethod
    def advance(self, available: int, ended: bool) -> None:
        """Compute what is final, given the inputs of the frames before `available`."""

    @property
    @abstractmethod
    def needs_from(self) -> int:
        """The first frame whose inputs later results need."""

    @abstractmethod
    def scorable(self, context: ScoreContext) -> int:
        """Return the number of frames whose later context is complete."""

    @abstractmethod
    def context_start(self, frame: int, context: ScoreContext) -> int:
        """Return the frame at which the context of this and all later frames starts."""

    @abstractmethod
    def release(self, before: int) -> None:
        """Forget the results for earlier frames."""

    @abstractmethod
    def _arrays(self, frames: range, as_video: bool) -> Mapping[str, Sequence[np.ndarray]]:
        """Return the blocks of each array for `write`."""

    def write(self, store: Store, frames: range, as_video: bool = False) -> None:
        """Write the artifact of some frames. `as_video` omits what a video of them lacks: the flow from its end."""
        with create_chunk_artifact(store, self._recipe) as out:
            for name, blocks in self._arrays(frames, as_video).items():
                out.add(self._specs[name])
                for block in filter(len, blocks):
                    out.append(name, block)
            out.note(**self._statistics)

    def _compute(self, frames: range, clips: Any = None) -> MemoryFormat:
        """Run the extractor on some frames."""
        result = MemoryFormat(self._recipe.kind)
        out = ArtifactWriter(cast(Any, result), placeholder_key(0), result.kind, {"software": {}})
        with self._scorer.scratch_store() as store:
            for feature in self.upstream:
                feature.write(store, frames)
            self._scorer.extract_to(out, replace(self._frames.video(frames), clips=clips), store)
        out.close()
        self._specs |= result.specs
        self._statistics = result.statistics
        return result


class FrameRows(KeptFeature):
    """A feature whose arrays have one row per frame, or belong to its ragged table."""

    def __init__(self, kind: str, scorer: LiveScorer, frames: FrameBuffer, upstream: Sequence[KeptFeature]) -> None:
        super().__init__(kind, scorer, frames, upstream)
        self._cuts = self._recipe.cuts(frames.video(range(frames.count)), Machine())
        self._rows: dict[int, dict[str, np.ndarray]] = {}  # frame -> array -> the frame's stored rows
        self._offsets = ""
        self._ragged: tuple[str, ...] = ()
        self._between_frames: set[str] = set()  # the arrays without a row for a video's last frame

    def advance(self, available: int, ended: bool) -> None:
        """Compute the new frames with their overlap, as for a segment of a long video."""
        stop = available if ended else available - self._cuts.after
        if stop <= self.done:
            return
        frames = range(self.needs_from, available)
        result = self._compute(frames)
        self._offsets, self._ragged = ragged_arrays(cast(Artifact, result))
        arrays = result.take()
        offsets = arrays.pop(self._offsets, np.empty(0))
        self._between_frames = {name for name in arrays.keys() - self._ragged if len(arrays[name]) < len(frames)}
        for name, values in arrays.items():
            blocks = np.split(values, offsets[1:-1] if name in self._ragged else range(1, len(frames)))
            for frame in range(self.done, stop):
                self._rows.setdefault(frame, {})[name] = blocks[frame - frames.start]
        self.done = stop

    @property
    def needs_from(self) -> int:
        """The start of the overlap. A velocity is measured from the previous distinct image."""
        return max(0, self._frames.original(self.done) - self._cuts.before) if self._cuts.before else self.done

    def scorable(self, context: ScoreContext) -> int:
        """Return the number of frames whose later context is complete."""
        return self.done - context.after

    def context_start(self, frame: int, context: ScoreContext) -> int:
        """Return the first frame of the context."""
        return frame - context.before

    def release(self, before: int) -> None:
        """Forget the rows of earlier frames."""
        self._rows = {frame: rows for frame, rows in self._rows.items() if frame >= before}

    def _arrays(self, frames: range, as_video: bool) -> Mapping[str, Sequence[np.ndarray]]:
        rows = [self._rows[frame] for frame in frames]
        arrays = {name: [row[name] for row in rows if name in row] for name in self._specs}
        if self._offsets:
            arrays[self._offsets] = [np.cumsum([0, *map(len, arrays[self._ragged[0]])])]
        if self._recipe.kind == "frames":  # each part has counted from its own start
            video = self._frames.video(frames)
            arrays |= {"frame_numbers": [video.numbers], "seconds": [np.array(video.index.seconds)]}
        if as_video:
            arrays |= {name: arrays[name][:-1] for name in self._between_frames}
        return arrays
