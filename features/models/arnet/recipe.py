"""The recipe of AR-Net, with the published settings as defaults."""

from typing import ClassVar, Literal

from pydantic import Field

from features.models.base import BagModelRecipe, Taught


class ArNetRecipe(BagModelRecipe):
    """Training and scoring of AR-Net. Defaults are the published settings: its options.py @82e18e1.

    network      `single`: each clip alone, the network of the paper; `mean`, `sequence`: convolutions in time over 1, 3
                 and 5 clips
    dropout      share of the features that the classifier does not see in training
    loss         of the highest scores of each video: `ce`, cross entropy; `mse`, mean square error
    k            of n clips, the ceil(n / k) highest scores count
    dmil_weight, centre_weight  factors of the two losses, published as `--Lambda 1_20`
    sample_size  videos of each kind in a step
    max_seqlen   most clips of a video that a step sees
    epochs       an epoch has as many steps as there are training videos: 4,760 in all for ShanghaiTech
    """

    backend: ClassVar[str] = "arnet"
    taught: ClassVar[Taught] = "videos"
    worker: ClassVar[str] = "features.models.arnet.model:ArNet"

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
