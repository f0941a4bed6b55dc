"""Mock videos and detections for tracker tests: moving person boxes, with or without pixels."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from bench.support.tracking_metrics import Trajectories
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.tracks.backend import Detections
from features.extract.tracks.online import OnlineTrackerRecipe
from features.plaza import Truth
from features.recipe import Context
from features.registry import find
from features.video.index import VideoIndex
from tests.extract.registered import backends

CONTEXT = Context("plaza", (), {"frames": FramesRecipe()})
BACKENDS = {name: {"backend": name} for name in backends("tracks", "import")}
BACKENDS["botsort"]["camera"] = "still"
# Backends from the `trackers` library.
LIBRARY = [name for name in BACKENDS if issubclass(find("tracks", name), OnlineTrackerRecipe)]
TWO_WAY = {f"{name}-two-way": BACKENDS[name] | {"two_way": True} for name in ("bytetrack", "ocsort", "botsort")}


@dataclass
class UndecodableVideo:
    """A mock video that fails if its frames are decoded."""

    frames: int
    fps: float = 25.0
    kept: int = 1
    upstream: Mapping[str, Any] = field(default_factory=dict)
    names: Sequence[str] = ("test/1",)
    height: int = 240
    width: int = 320
    digest: str = "0" * 64

    def __post_init__(self) -> None:
        seconds = tuple((np.arange(self.frames * self.kept) / self.fps).tolist())
        self.index = VideoIndex(self.digest, "pyav", self.frames * self.kept, self.height, self.width, 0, seconds, (0,))

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        raise AssertionError("frames were decoded")


class Pictured(UndecodableVideo):
    """An in-memory video backed by an array."""

    def __init__(self, pixels: np.ndarray, fps: float = 25.0) -> None:
        self.pixels = pixels
        super().__init__(len(pixels), fps, height=pixels.shape[1], width=pixels.shape[2])

    def blocks(self, rows: int) -> Iterator[np.ndarray]:
        for first in range(0, self.frames, rows):
            yield self.pixels[first : first + rows]


def tracker(choice: Mapping[str, Any], context: Context = CONTEXT) -> Any:
    """Load the backend for a config entry."""
    parameters = dict(choice)
    return find("tracks", parameters.pop("backend")).configured(parameters, context).load(Machine())


def ids_of(backend: Any, video: Any, rows: Detections) -> np.ndarray:
    """Run a tracker and return the ID of each row."""
    return backend.track(video, rows, lambda frames: None).ids


def table(frames: Sequence[Sequence[Sequence[float]]]) -> Detections:
    """Build detections from per-frame lists of (x1, y1, x2, y2) and an optional score (default 0.9)."""
    listed = [[*box[:4], box[4] if len(box) > 4 else 0.9] for frame in frames for box in frame]
    values = np.array(listed, np.float64).reshape(-1, 5)
    offsets = np.cumsum([0, *(len(frame) for frame in frames)])
    return Detections(values[:, :4], values[:, 4], offsets)


def walk(frame: float, x: float = 20.0, y: float = 60.0, speed: float = 2.0) -> list[float]:
    """Return the box of a walking person, 20 pixels wide and 60 tall."""
    left = x + speed * frame
    return [left, y, left + 20, y + 60]


@dataclass(frozen=True)
class Noise:
    """Detector noise: miss rate, corner jitter as a fraction of box size, and false positives per frame."""

    missed: float = 0.0
    jitter: float = 0.0
    false: float = 0.0


# The noise level used in docs/benchmarks/features.md.
FAIR = Noise(missed=0.1, jitter=0.03, false=0.2)
MIN_VISIBILITY = 0.3


def filmed(truth: Truth) -> tuple[Trajectories, Pictured]:
    """Return the ground-truth trajectories of people who are at least 30 % visible, and the video."""
    listed, images = [], []
    for frame in range(truth.frames):
        people = [person for person in truth.people(frame) if person.visible >= MIN_VISIBILITY]
        listed += [(frame, person.track, *person.box) for person in people]
        images.append(truth.image(frame))
    values = np.array(listed, np.float64).reshape(-1, 6)
    trajectories = Trajectories(values[:, 0].astype(np.int64), values[:, 1].astype(np.int64), values[:, 2:])
    return trajectories, Pictured(np.stack(images))


def detected(people: Trajectories, frames: int, noise: Noise, seed: int) -> Detections:
    """Simulate a detector on ground-truth boxes. True positives score around 0.8, and false positives lower."""
    rng = np.random.default_rng(seed)
    per_frame: list[list[list[float]]] = []
    for frame in range(frames):
        _, boxes = people.frame(frame)
        kept = boxes[rng.random(len(boxes)) >= noise.missed]
        sides = (kept[:, 2:] - kept[:, :2])[:, [0, 1, 0, 1]]
        scores = np.clip(rng.normal(0.8, 0.1, (len(kept), 1)), 0.3, 1) if noise.jitter else np.ones((len(kept), 1))
        right = np.hstack([kept + rng.normal(0, noise.jitter, kept.shape) * sides, scores])
        corners = rng.random((rng.poisson(noise.false), 2)) * [300, 180]
        false = np.hstack([corners, corners + np.array([20, 50]), rng.uniform(0.2, 0.8, (len(corners), 1))])
        per_frame.append(np.vstack([right, false]).tolist())
    return table(per_frame)
