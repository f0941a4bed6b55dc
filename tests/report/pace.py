"""A training-free mock model that scores persons by speed and records everything a person model can."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, ClassVar

import numpy as np

from features.evaluate.baselines.catalogue import body_centres
from features.extract.feature import Machine
from features.extract.poses.table import read_people
from features.models.base import Features, Model, ModelRecipe
from features.models.scores import ScoresWriter
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact, ArtifactWriter


class PaceRecipe(ModelRecipe):
    """No parameters."""

    backend: ClassVar[str] = "pace"

    @property
    def reads(self) -> tuple[str, ...]:
        return ("poses", "tracks")

    def load(self, machine: Machine) -> Pace:
        return Pace(self, machine)


class EmptyRecipe(ModelRecipe):
    """Has no parameters and reads only poses."""

    backend: ClassVar[str] = "empty"

    @property
    def reads(self) -> tuple[str, ...]:
        return ("poses",)

    def load(self, machine: Machine) -> Empty:
        return Empty(self, machine)


class Pace(Model[Any]):
    """Scores the displacement of a person's centre from the previous frame."""

    def train(
        self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Callable[[str], None]
    ) -> None:
        out.add(ArraySpec("nothing", "float32", (), 16))
        out.append("nothing", np.zeros(1, np.float32))
        out.note(rule="sound", differences=["every step counts", "gaps end a track"])

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Callable[[str], None]
    ) -> None:
        writer = ScoresWriter(out, identified=True)
        for video in videos:
            frames, objects, ids = _paces(video)
            writer.video(video.source, frames, objects, ids)
        writer.close()
        out.note(threshold={"quantile": 0.99, "value": 2.5})


class Empty(Pace):
    """Scores no persons."""

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Callable[[str], None]
    ) -> None:
        writer = ScoresWriter(out, identified=True)
        for video in videos:
            writer.video(video.source, np.zeros(video.frames))
        writer.close()


def _paces(video: Features) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    with video.open("poses") as poses, video.open("tracks") as tracks:
        people = read_people(poses, tracks)
    order = np.lexsort((people.frames, people.ids))
    numbers, ids, centres = people.frames[order], people.ids[order], body_centres(people.keypoints[order])
    follows = (np.diff(ids) == 0) & (np.diff(numbers) == 1) & np.isfinite(np.diff(centres, axis=0)).all(axis=1)
    pace = np.hypot(*np.diff(centres, axis=0).T)[follows]
    later = np.flatnonzero(follows) + 1
    joints = people.keypoints[order][later][..., :2]
    boxes = np.concatenate([joints.min(axis=1), joints.max(axis=1)], axis=1)
    frames = np.zeros(video.frames)
    np.maximum.at(frames, numbers[later], pace)
    by_frame = np.argsort(numbers[later], kind="stable")
    objects = np.column_stack([numbers[later], boxes, pace])
    return frames, objects[by_frame], ids[later][by_frame]
