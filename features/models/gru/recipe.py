"""The recipe of `gru`."""

from typing import ClassVar

from pydantic import Field

from features.extract.runtime.precision import Float32Precision
from features.models.base import ModelRecipe, ScoreContext, Supervision, Workload


class GruRecipe(ModelRecipe):
    """A CNN with spatial attention and a GRU, as described in the README of sudhir5595/Anomaly_Detection @532e52f.

    That repository has no implementation of the network, so the layer sizes and training procedure are ours.

    share    fraction of anomalous pixels at which a cell is labelled anomalous
    frames   length of a training sequence, in frames
    hidden   size of the GRU state and of each location's embedding
    steps    number of training steps
    batch    sequences per step
    learning_rate, weight_decay  Adam hyperparameters
    dropout  dropout rate of the location embeddings
    seed     random seed for initialisation and sequence sampling
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "gru"
    reads: ClassVar[tuple[str, ...]] = ("maps",)
    taught: ClassVar[Supervision] = "pixels"
    worker: ClassVar[str] = "features.models.gru.model:Gru"
    _retries_cheaply: ClassVar[bool] = True

    share: float = Field(0.5, gt=0, le=1)
    frames: int = Field(16, ge=2, le=1000)
    hidden: int = Field(64, ge=4, le=4096)
    steps: int = Field(300, ge=1)
    batch: int = Field(8, ge=1)
    learning_rate: float = Field(1e-3, gt=0)
    weight_decay: float = Field(1e-3, ge=0)
    dropout: float = Field(0.5, ge=0, lt=1)
    seed: int = Field(0, ge=0)
    precision: Float32Precision = "auto"

    @property
    def _context(self) -> ScoreContext:
        """The state depends on all earlier frames, but is trained on short sequences."""
        return ScoreContext(before=4 * self.frames, bounded=False)

    @property
    def _uses_video_order(self) -> bool:
        """Sequences are sampled by their position in the concatenated videos."""
        return True

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds, which depend on the schedule alone."""
        return self.steps * self.batch * self.frames * self._seconds_per_frame

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds of one forward pass over the frames."""
        return int(workload.frames.sum()) * self._seconds_per_frame / 2

    @property
    def _seconds_per_frame(self) -> float:
        """The CPU seconds to train on one map of 1280 x 7 x 7."""
        return 0.0014 * max(1.0, self.hidden / 64)

    def shorter_schedule(self, fraction: float) -> str:
        """Name fewer steps."""
        return f"steps: {max(1, int(self.steps * fraction))}"
