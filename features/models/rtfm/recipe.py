"""The recipe of RTFM, with the published settings as defaults."""

from typing import ClassVar

from pydantic import Field, model_validator

from features.models.base import BagModelRecipe, Taught


class RtfmRecipe(BagModelRecipe):
    """Training and scoring of RTFM. Defaults are the published settings: its main.py and train.py @cf938f4.

    segments     averages of neighbouring clips that a training video becomes; a scored video keeps its clips
    k            segments that stand for the video: the longest ones
    margin       length that abnormal features are drawn to
    magnitude_weight, smooth_weight, sparsity_weight  of the losses beside cross entropy
    dropout      of features in training, and of the segments among which the longest are looked for
    sample_size  videos of each kind in a step (`batch_size` as published)
    steps        of the training
    """

    backend: ClassVar[str] = "rtfm"
    taught: ClassVar[Taught] = "videos"
    worker: ClassVar[str] = "features.models.rtfm.model:Rtfm"

    segments: int = Field(32, ge=2)
    k: int = Field(3, ge=1)
    margin: float = Field(100.0, ge=0)
    magnitude_weight: float = Field(1e-4, ge=0)
    smooth_weight: float = Field(8e-4, ge=0)
    sparsity_weight: float = Field(8e-3, ge=0)
    dropout: float = Field(0.7, ge=0, lt=1)
    sample_size: int = Field(32, ge=1)
    steps: int = Field(15_000, ge=1)
    learning_rate: float = Field(1e-3, gt=0)
    weight_decay: float = Field(5e-3, ge=0)

    @model_validator(mode="after")
    def _fitting(self) -> "RtfmRecipe":
        if self.k > self.segments:
            raise ValueError(f"k: {self.k} of {self.segments} segments cannot be chosen; lower k")
        return self
