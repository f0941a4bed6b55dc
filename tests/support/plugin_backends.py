"""A plugin package with a backend for each feature, unknown to the conformance tests."""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import ClassVar

import numpy as np

from features.plugin import (
    DETECTOR,
    BoxBackend,
    BoxBackendRecipe,
    ClipBackend,
    ClipBackendRecipe,
    ClipRows,
    Detections,
    FrameBlock,
    FramePoses,
    Machine,
    PoseBackend,
    PoseBackendRecipe,
    Progress,
    TrackBackend,
    TrackBackendRecipe,
    TrackingResult,
    VideoInput,
    canonical_order,
    has_area,
    pose_rows,
    unscored_rows,
)

BACKENDS = {
    "features.flow": {
        "newcomer": "examples.extending.farneback:FarnebackRecipe",
        "newcomer-that-errs": "tests.test_registry:StillRecipe",
    },
    "features.boxes": {"newcomer": "tests.support.plugin_backends:BrightRecipe"},
    "features.poses": {"newcomer": "tests.support.plugin_backends:BrightestRecipe"},
    "features.tracks": {"newcomer": "tests.support.plugin_backends:RankedRecipe"},
    "features.clips": {"newcomer": "tests.support.plugin_backends:ColourRecipe"},
}


def install(folder: Path, groups: Mapping[str, Mapping[str, str]]) -> Path:
    """Write the dist-info of a package with these entry points. `folder` must be on `sys.path`."""
    package = folder / "newcomers-1.0.dist-info"
    package.mkdir(parents=True)
    (package / "METADATA").write_text("Metadata-Version: 2.1\nName: newcomers\nVersion: 1.0\n")
    with (package / "entry_points.txt").open("w") as file:
        for group, entries in groups.items():
            file.writelines([f"[{group}]\n", *(f"{name} = {value}\n" for name, value in entries.items())])
    return folder


class BrightRecipe(BoxBackendRecipe):
    backend: ClassVar[str] = "newcomer"
    origin: ClassVar[int] = DETECTOR

    def load(self, machine: Machine) -> Bright:
        return Bright()


class Bright(BoxBackend):
    """A detector that returns one box around all bright pixels."""

    def boxes(self, block: FrameBlock, found: Sequence[np.ndarray]) -> list[np.ndarray]:
        return [unscored_rows(corners(frame.max(axis=2) > 100)) for frame in block.frames]


def corners(bright: np.ndarray) -> np.ndarray:
    y, x = np.nonzero(bright)
    return np.array([[x.min(), y.min(), x.max() + 1, y.max() + 1]] if len(x) else np.empty((0, 4)), np.float32)


class BrightestRecipe(PoseBackendRecipe):
    backend: ClassVar[str] = "newcomer"

    def load(self, machine: Machine) -> Brightest:
        return Brightest(self, machine)


class Brightest(PoseBackend):
    """A pose estimator that puts all joints of one person at the brightest pixel."""

    def poses(self, video: VideoInput) -> Iterator[FramePoses]:
        for block in video.blocks(4):
            for frame in block:
                y, x = np.unravel_index(frame.max(axis=2).argmax(), frame.shape[:2])
                persons = int(frame.max() > 128)
                box = np.array([[x - 10, y - 20, x + 10, y + 20, 1]])[:persons]
                yield pose_rows(box, np.tile([x, y, 1.0], (persons, 17, 1))), None


class RankedRecipe(TrackBackendRecipe):
    backend: ClassVar[str] = "newcomer"

    def load(self, machine: Machine) -> Ranked:
        return Ranked()


class Ranked(TrackBackend):
    """A tracker that numbers the detections of each frame from left to right."""

    def track(self, video: VideoInput, detections: Detections, progress: Progress) -> TrackingResult:
        order = canonical_order(detections)
        order = order[has_area(detections.boxes)[order]]
        frames = detections.frames[order]
        ids = np.full(len(detections.boxes), -1, np.int64)
        ids[order] = np.arange(len(order)) - np.searchsorted(frames, frames)
        return TrackingResult(ids)


class ColourRecipe(ClipBackendRecipe):
    backend: ClassVar[str] = "newcomer"
    crops: ClassVar[int] = 1
    channels: ClassVar[int] = 3

    def load(self, machine: Machine) -> Colour:
        return Colour()


class Colour(ClipBackend):
    """A clip feature: the mean color of 16 frames."""

    def clips(self, video: VideoInput, progress: Progress) -> Iterator[ClipRows]:
        first = 0
        for block in video.blocks(16):
            mean = block.mean(axis=(0, 1, 2), dtype=np.float32)[None, None]
            yield ClipRows(mean, np.array([first]), np.array([first + len(block)]), np.array([len(block)]))
            first += len(block)
