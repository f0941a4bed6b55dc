"""Two small datasets with a planted signal in their poses: one person raises a hand exactly in the abnormal frames.

Between them they have what the steps must adapt to: the native rate and `fps: 10`, frames narrower and wider than
ShanghaiTech's, an abnormal training video, training tracks shorter than the usual windows, and a first test video of
six frames. The events are long, because the repositories smooth their scores over dozens of frames.
"""

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from bench.support.trainers.scenes import Scene, SceneVideo
from features.datasets.formats import pose_format
from features.datasets.people import People, make_people

WRIST = 9
# x and y of the 17 joints, relative to the middle of the body.
BODY = np.column_stack([np.resize([-6.0, 5.0], 17), np.linspace(-15, 20, 17)])


@dataclass(frozen=True)
class PoseScene(Scene):
    """A scene with imported poses. A person in a training video gets a new ID after `training_track` sampled frames."""

    channels: int = 0
    clips: tuple[tuple[str, Any], ...] = ()
    training_track: int = 1000

    def write(self, project: Path) -> None:
        super().write(project)
        config = json.loads((project / "config.yaml").read_text())
        (project / "config.yaml").write_text(json.dumps(config | {"published": {"poses": "poses"}}, indent=1))

    def write_features(self, project: Path) -> dict[str, Any]:
        for video in self.videos:
            pose_format("tracked-person").write(self.people(video), project / "poses" / f"{video.id}.json")
        return {"poses": "import", "tracks": "import"}

    def people(self, video: SceneVideo) -> People:
        """Return a person at the right edge, who has the signal, and a bystander in the first fifth of the video."""
        labels = self.labels(video)
        frames = np.r_[: len(labels), : len(labels) // 5]
        is_bystander = np.arange(len(frames)) >= len(labels)
        random = np.random.default_rng(list(video.id.encode()))
        points = BODY + random.normal(0, 0.3, (len(frames), 17, 2)) + (self.size[0] - 20, 32)
        points[is_bystander, :, 0] -= 40
        points[np.flatnonzero(labels), WRIST, 1] -= 25
        parts = frames // (self.step * self.training_track) if video.id.startswith("train/") else 0
        keypoints = np.dstack([points.round(2), np.ones((len(frames), 17))])
        return make_people(frames, 1 + is_bystander + 2 * parts, keypoints, np.ones(len(frames)))


POSE_SCENES = (
    PoseScene(
        name="native",
        videos=(
            SceneVideo("train/calm", 120),
            SceneVideo("train/slip", 60, "fall", ((20, 40),)),
            SceneVideo("test/corridor", 310),
            SceneVideo("test/fall2", 530, "fall", ((90, 380),)),
            SceneVideo("test/fall10", 750, "fall", ((380, 660),)),
        ),
        rate=25,
        step=1,
        size=(96, 64),
    ),
    PoseScene(
        name="sampled",
        videos=(
            SceneVideo("train/calm1", 70),
            SceneVideo("train/Ped.3", 90),
            SceneVideo("test/aisle", 6),
            SceneVideo("test/fall2", 520, "fall", ((70, 360),)),
            SceneVideo("test/fall10", 690, "fist fight", ((330, 610),)),
            SceneVideo("test/hall", 280),
        ),
        rate=30,
        step=3,
        size=(960, 64),
        training_track=19,
    ),
)
