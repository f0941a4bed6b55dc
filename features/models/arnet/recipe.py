"""The recipe of AR-Net, with the reference settings as defaults."""

from collections.abc import Mapping
from typing import ClassVar, Literal, Self

from pydantic import Field, model_validator

from features.models.base import BagModelRecipe, ScoreContext, Supervision, Workload
from features.recipe import omitted_at_default


class ArNetRecipe(BagModelRecipe):
    """Hyperparameters of AR-Net. Defaults follow the reference code: options.py @82e18e1.

    network      `single` scores each clip independently, as in the paper; `mean` and `sequence` use temporal
                 convolutions over 1, 3 and 5 clips
    dropout      dropout rate before the classifier
    loss         loss on each video's top scores: `ce` (cross-entropy) or `mse` (mean squared error)
    k            the loss uses the top ceil(n / k) scores of a video with n clips
    dmil_weight, centre_weight  weights of the dynamic MIL loss and the centre loss; `--Lambda 1_20` in the reference
                                code
    sample_size  videos per class in each step
    max_seqlen   maximum number of clips per video in a step
    epochs       number of epochs, each with one step per training video (4,760 steps in total for ShanghaiTech)
    skip_padding  train `single` faster by not multiplying a batch's zero padding; rounding differs, so the model gets
                  another key
    """

    backend: ClassVar[str] = "arnet"
    taught: ClassVar[Supervision] = "videos"
    worker: ClassVar[str] = "features.models.arnet.model:ArNet"
    published_schedule: ClassVar[Mapping[str, str]] = {"epochs": "epochs"}
    _retries_cheaply: ClassVar[bool] = True

    network: Literal["single", "mean", "sequence"] = "single"
    dropout: float = Field(0.7, ge=0, lt=1)
    loss: Literal["ce", "mse"] = "ce"
    k: int = Field(4, ge=1)
    dmil_weight: float = Field(1.0, ge=0)
    centre_weight: float = Field(20.0, ge=0)
    sample_size: int = Field(30, ge=1)
    max_seqlen: int = Field(300, ge=2)
    epochs: int = Field(20, ge=1)
    learning_rate: float = Field(1e-4, gt=0)
    weight_decay: float = Field(5e-4, ge=0)
    skip_padding: bool = omitted_at_default(False)

    @model_validator(mode="after")
    def _check_skip_padding(self) -> Self:
        if self.skip_padding and self.network != "single":
            raise ValueError("skip_padding needs 'network: single'; convolutions mix the padding into real clips")
        return self

    @property
    def _context(self) -> ScoreContext:
        """The clip alone, or the five of the widest convolution."""
        return ScoreContext() if self.network == "single" else ScoreContext(2, 2)

    def _training_steps(self, workload: Workload) -> float:
        return self.epochs * len(workload.frames)

    def estimated_training_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds. A batch is padded to its longest video, and Adam updates every parameter."""
        videos = self._videos_per_step(workload)
        lengths = sorted(workload.clips.tolist()) or [0]
        expected_longest = lengths[len(lengths) * videos // (videos + 1)]
        clips_per_step = videos * min(self.max_seqlen, expected_longest)

        update_seconds = 0.002 + 1.4e-8 * self._parameters(workload)
        step_seconds = update_seconds + clips_per_step * self._seconds_per_clip(workload)
        return float(self._training_steps(workload) * step_seconds)

    def estimated_scoring_seconds(self, workload: Workload) -> float:
        """Estimate the CPU seconds of one forward pass over the clips for each snapshot."""
        return max(1, self.snapshots) * int(workload.clips.sum()) * self._seconds_per_clip(workload) / 2

    def _parameters(self, workload: Workload) -> int:
        return workload.channels**2 * (1 if self.network == "single" else 1 + 3 + 5)

    def _seconds_per_clip(self, workload: Workload) -> float:
        return 4.5e-11 * self._parameters(workload) + 1e-8 * workload.channels

    def shorter_schedule(self, fraction: float) -> str:
        """Name fewer epochs."""
        return f"epochs: {max(1, int(self.epochs * fraction))}" if self.epochs > 1 else ""
