"""A model: a frame is as abnormal as its speed is far from the usual speed. It reads the feature `speed`."""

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
    """The usual speed.

    margin  pixels per frame that are added to the standard deviation, so that it is never 0
    """

    backend: ClassVar[str] = "usual"
    reads: ClassVar[tuple[str, ...]] = ("speed",)
    uses_gpu: ClassVar[bool] = False
    worker: ClassVar[str] = "examples.extending.usual:Usual"

    margin: float = Field(1e-6, gt=0)


class Usual(Model[UsualRecipe]):
    """Mean and standard deviation of the speed in the training videos."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: ProgressCallback) -> None:
        """Write `usual` float64 (2,): mean and standard deviation. It takes no time, so it is never resumed."""
        speeds = np.concatenate([video.open("speed")["speed"][:] for video in videos]).astype(np.float64)
        if len(speeds) == 0:
            raise DatasetError("usual: nothing to learn from: no training video has two frames")
        out.add(ArraySpec("usual", "float64", row_shape=()))
        out.append("usual", np.array([speeds.mean(), speeds.std() + self.recipe.margin]))

    def score(
        self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: ProgressCallback
    ) -> None:
        """How many standard deviations each frame is from the mean."""
        mean, deviation = model["usual"][:]
        scores = ScoresWriter(out)
        for video in videos:
            # Flow leads from each frame to the next. So the last frame has no row, and gets the score before it. The
            # only frame of a video has none before it, and counts as usual.
            speeds = video.open("speed")["speed"][:] if video.frames > 1 else np.array([mean])
            rows = np.minimum(np.arange(video.frames), len(speeds) - 1)
            scores.video(video.source, np.abs(speeds - mean)[rows] / deviation)
        scores.close()
