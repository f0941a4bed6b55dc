"""Two small datasets for the trainers of cubes: a square is bright exactly in the abnormal frames.

It is in the bottom right corner, which in the first dataset is beyond 640 x 360. In the second, its box
starts above the frame. Between them they also have the native rate and `fps: 10`, an abnormal training video, and names
that sort differently as text or look like a pattern.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from bench.support.trainers.scenes import Scene, SceneVideo

SIDE = 48
DETECTOR = f"""\
def detect(frames):
    height, width = frames.shape[1:3]
    return [[[width - {SIDE + 4}, height - {SIDE + 4}, width, height, 0.9, 0]] for _ in frames]
"""


@dataclass(frozen=True)
class CubeScene(Scene):
    """A scene with one box in each frame. `preset` names the trainer whose cubes it has."""

    preset: str = ""

    def draw(self, video: SceneVideo) -> Iterable[np.ndarray]:
        random = np.random.default_rng(list(video.id.encode()))
        for is_abnormal in self.labels(video):
            frame = np.full((*self.size[::-1], 3), 40, np.uint8)
            frame[-SIDE:, -SIDE:] = (190 if is_abnormal else 40) + random.integers(20)
            yield frame

    def write_features(self, project: Path) -> dict[str, Any]:
        (project / "corner.py").write_text(DETECTOR)
        flow = {"backend": "dis", "pairing": self.preset, "size": [32, 32], "stored_size": "working"}
        return {"flow": flow, "boxes": {"backend": "corner.py:detect", "clip": False}, "cubes": self.preset}


_LARGE = CubeScene(
    name="native",
    videos=(
        SceneVideo("train/calm", 12),
        SceneVideo("test/corridor", 9),
        SceneVideo("test/fall2", 44, "fall", ((14, 32),)),
        SceneVideo("test/fall10", 52, "fall", ((20, 41),)),
    ),
    rate=25,
    step=1,
    channels=0,
    clips=(),
    size=(720, 432),
)
_SAMPLED = CubeScene(
    name="sampled",
    videos=(
        SceneVideo("train/calm", 10),
        SceneVideo("train/slip", 8, "fall", ((3, 5),)),
        SceneVideo("test/fall2", 50, "fall", ((21, 40),)),
        SceneVideo("test/fall10", 42, "fall", ((13, 31),)),
        SceneVideo("test/hall [1]", 14),
    ),
    rate=30,
    step=3,
    channels=0,
    clips=(),
    size=(64, 48),
)


def cube_scenes(preset: str) -> list[CubeScene]:
    return [replace(scene, preset=preset) for scene in (_LARGE, _SAMPLED)]
