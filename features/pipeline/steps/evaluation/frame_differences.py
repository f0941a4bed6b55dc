"""Differences between consecutive frames, for the baseline of runs that have no optical flow.

Feature jobs note them in the work folder while they read a test video, so the evaluation need not decode it again. It
reads only the frames that no job has seen, and the first frame of each later segment, to check the seek that led there.
Noting needs every frame, even of a feature that skips most, so the survey lists the videos that the baseline scores.
"""

import json
import shutil
import zlib
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, fields
from itertools import compress
from pathlib import Path

import numpy as np

from features.datasets.files import write_array
from features.errors import Transient
from features.evaluate.baselines.pixels import has_motion_baseline
from features.extract.feature import VideoInput, frames_per_block
from features.extract.frames.recipe import FramesRecipe
from features.pipeline.state.plan import Plan
from features.pipeline.state.run import Run
from features.store.digest import digest
from features.utils.files.atomic import write_text
from features.utils.run_lengths import find_runs
from features.video.pixels.display import DisplayAdjustments
from features.video.scan_cache.signature import FileWatch

CACHE_FOLDER = "frame-differences"  # in the work folder
VIDEO_LIST = "differenced.json"  # in a plan's folder
MIN_GRID_SIDE = 64  # frames are compared on a regular grid with at least this many pixels on its shorter side
DIFFERENCE, CHECKSUM = 0, 1  # the columns of a measurement


def write_differenced_videos(plan: Plan, run: Run) -> None:
    """List the videos whose differences the evaluation will read, so that feature jobs need not load any labels."""
    decodes = any(recipe.decodes and name in plan.batches for name, recipe in run.stages.features.items())
    if not decodes or has_motion_baseline(run.stages.features):
        return
    usable = compress(run.videos, run.videos.usable)
    test = [video for video in usable if video.split == "test"]
    if labelled := [video for video in test if video.annotation or run.dataset.labels_for(video.id, 0) is not None]:
        scored = labelled if run.stages.models else test  # without a model, the report plots every video's baselines
        write_text(plan.folder / VIDEO_LIST, json.dumps([video.id for video in scored]))


def read_differenced_videos(plan: Plan) -> set[str]:
    """Return the IDs that `write_differenced_videos` has listed, if any."""
    file = plan.folder / VIDEO_LIST
    return set(json.loads(file.read_bytes())) if file.exists() else set()


@dataclass(frozen=True)
class DifferencedVideo(VideoInput):
    """A video that saves the differences of its frames in `folder` whenever it is read.

    display  the adjustments of the baseline's frames. A reference preset reads without some, and so notes nothing
    """

    folder: Path = field(kw_only=True)
    display: DisplayAdjustments = field(kw_only=True)

    @classmethod
    def of(cls, video: VideoInput, frames: FramesRecipe, work: Path) -> DifferencedVideo:
        """Wrap a whole video whose pixels are those of the recipe `frames`."""
        name = digest("frame differences", [video.index.digest, video.index.frames, frames.pixels().digest])
        values = {each.name: getattr(video, each.name) for each in fields(VideoInput)}
        return cls(**values, folder=work / CACHE_FOLDER / name, display=video.index.display)

    def differences(self) -> np.ndarray:
        """Return each frame's mean absolute difference from the one before, float64 (frames,). The first is NaN."""
        measured = self._load()
        gaps = find_runs(np.isnan(measured[1:, DIFFERENCE])) + 1
        can_seek = self.stored is not None or self.index.seekable
        for start, stop in gaps.tolist():
            fresh = self._measure(start - 1, stop) if can_seek else None
            noted = measured[start - 1 : stop, CHECKSUM]
            if fresh is None or not (np.isnan(noted) | (noted == fresh[:, CHECKSUM])).all():
                return self._measure(0, self.frames)[:, DIFFERENCE]
            measured[start:stop] = fresh[1:]
        return measured[:, DIFFERENCE]

    @property
    def reads_source(self) -> bool:
        """Whether `differences` decodes the video's own file."""
        return self.stored is None and bool(np.isnan(self._load()[1:, DIFFERENCE]).any())

    def discard(self) -> None:
        """Delete what the feature jobs have noted."""
        shutil.rmtree(self.folder, ignore_errors=True)

    def discard_if_changed(self, watch: FileWatch) -> None:
        """Delete the notes if the video has changed while it was open, since they may be of other content."""
        try:
            watch.require_unchanged()
        except Transient:
            self.discard()

    @property
    def _can_skip_frames(self) -> bool:
        runs = self.segment.runs if self.segment else [range(self.frames)]
        return not any(self._must_note(run.start, run.stop) for run in runs)

    def _must_note(self, start: int, stop: int) -> bool:
        return self.index.display == self.display and not self._file(start, stop).exists()

    def _file(self, start: int, stop: int) -> Path:
        return self.folder / f"{start}-{stop}.npy"

    def _read_frame_blocks(self, rows: int, start: int, stop: int | None) -> Iterator[np.ndarray]:
        blocks = super()._read_frame_blocks(rows, start, stop)
        stop = self.frames if stop is None else stop
        if not self._must_note(start, stop):
            return blocks
        return _saving_differences(blocks, stop - start, self._file(start, stop))

    def _measure(self, start: int, stop: int) -> np.ndarray:
        blocks = super()._read_frame_blocks(frames_per_block(self.height, self.width, 1), start, stop)
        return np.concatenate([measured for _, measured in _measure_blocks(blocks)])

    def _load(self) -> np.ndarray:
        """Return the noted measurements, (frames, 2). Each read leaves a NaN difference at its first frame."""
        measured = np.full((self.frames, 2), np.nan)
        reads = []
        for file in self.folder.glob("[0-9]*.npy"):
            with suppress(OSError, ValueError, EOFError):  # the frames of an unreadable file are measured again
                start, stop = map(int, file.stem.split("-"))
                measured[start:stop] = values = np.load(file)
                reads.append((start, values[0]))
        for start, first in reads:
            measured[start] = first
        return measured


def _saving_differences(blocks: Iterable[np.ndarray], frames: int, file: Path) -> Iterator[np.ndarray]:
    """Yield the blocks unchanged. The file is written before the last one, after which a reader may not return."""
    parts, done = [], 0
    for block, measured in _measure_blocks(blocks):
        parts.append(measured)
        if (done := done + len(block)) == frames:
            write_array(file, np.concatenate(parts))
        yield block


def _measure_blocks(blocks: Iterable[np.ndarray]) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield each block, uint8 (n, h, w, 3), with the difference and checksum of its frames, float64 (n, 2)."""
    previous = None
    for block in blocks:
        step = max(1, min(block.shape[1:3]) // MIN_GRID_SIDE)
        measured = np.full((len(block), 2), np.nan)
        for row, grid in enumerate(block[:, ::step, ::step].astype(np.int16, order="C")):
            measured[row, CHECKSUM] = zlib.crc32(grid.data)
            if previous is not None:
                measured[row, DIFFERENCE] = np.abs(grid - previous).mean()
            previous = grid
        yield block, measured
