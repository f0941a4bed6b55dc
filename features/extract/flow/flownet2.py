"""The recipe for FlowNet2, the optical flow used by LBR-SPR and HF2-VAD."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from features.extract.flow.recipe import FlowRecipe
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights
from features.extract.runtime.precision import AutocastPrecision
from features.recipe import Context, Weights

DEFAULT_WEIGHTS = "FlowNet2_checkpoint.pth.tar"


class FlowNet2Recipe(FlowRecipe):
    """FlowNet2 optical flow.

    colour         channel order of the input: `rgb` as in training, or `bgr` as in the LBR-SPR and HF2-VAD reference
                   code
    align_corners  upsampling between the subnetworks: True matches torch 0.3, for which FlowNet2 was written; False
                   matches later versions
    precision      `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32`, `tf32`, `float16` or `bfloat16`
    weights        file in a `weights` directory; defaults to the official checkpoint. `random` initialises the network
                   randomly, for testing a pipeline only
    seed           seed for random weights
    """

    backend: ClassVar[str] = "flownet2"
    segmentable: ClassVar[bool] = True
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.flow.flownet2_network:FlowNet2Backend"

    colour: Literal["rgb", "bgr"] = "rgb"
    align_corners: bool = True
    precision: AutocastPrecision = "auto"
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, resolving the file name in `weights`."""
        name = parameters.get("weights") or DEFAULT_WEIGHTS
        weights = None if name == RANDOM_WEIGHTS else find_weights(name, context.weights)
        return super().configured({**parameters, "weights": weights}, context)

    @property
    def untrained(self) -> bool:
        """Whether the weights are random."""
        return self.weights is None
