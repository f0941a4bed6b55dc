"""Example model: the anomaly score is the absolute z-score of a frame's `speed` feature."""

from collections.abc import Sequence
from pathlib import Path
from typing import ClassVar

import numpy as np
from pydantic import Field

from features.errors import DatasetError
from features.plugin import (
    ArraySpec,
    Artifact,
    ArtifactWriter,
    Features,
    Model,
    ModelRecipe,
    ProgressCallback,
    ScoresWriter,
)


class UsualRecipe(ModelRecipe):
    """A Gaussian model of normal speed.

    margin  added to the standard deviation to keep it positive, in pixels per frame
    """

    backend: ClassVar[str] = "usual"
    reads: ClassVar[tuple[str, ...]] = ("speed",)
    uses_gpu: ClassVar[bool] = False
    worker: ClassVar[str] = "examples.extending.usual:Usual"

    margin: float = Field(1e-6, gt=0)


class Usual(Model[UsualRecipe]):
    """The mean and standard deviation of the speed in the training videos."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Write `usual`, float64 (2,): mean and standard deviation. Fitting is instant, so `resume` is unused."""
        speeds = np.concatenate([video.open("speed")["speed"][:] for video in videos]).astype(np.float64)
        if len(speeds) == 0:
            raise DatasetError("usual: cannot fit the model: no training video has two frames")
        out.add(ArraySpec("usual", "float64", row_shape=()))
        out.append("usual", np.array([speeds.mean(), speeds.std() + self.recipe.margin]))

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """Score each frame by its distance from the mean, in standard deviations."""
        mean, deviation = model["usual"][:]
        scores = ScoresWriter(out)
        for video in videos:
            # Flow goes from each frame to the next, so the last frame has no row and repeats the previous score. A
            # single-frame video has no flow and scores 0.
            speeds = video.open("speed")["speed"][:] if video.frames > 1 else np.array([mean])
            rows = np.minimum(np.arange(video.frames), len(speeds) - 1)
            scores.video(video.source, np.abs(speeds - mean)[rows] / deviation)
        scores.close()
