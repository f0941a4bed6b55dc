"""FlowNet2, the flow of LBR-SPR and HF2-VAD."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from features.extract.flow.recipe import FlowRecipe
from features.extract.pretrained.weights import RANDOM, find_weights
from features.extract.runtime.devices import Precision
from features.recipe import Context, Weights

PUBLISHED = "FlowNet2_checkpoint.pth.tar"


class FlowNet2Recipe(FlowRecipe):
    """A FlowNet2 network.

    colour         order of the colours: `rgb` as the network was trained, `bgr` as published systems show it
    align_corners  how flow is enlarged between its networks: True as in torch 0.3, for which it was written; False as
                   in later versions
    precision      of the layers' products: `float32`; `float16` is for GPUs, and gives other numbers
    weights        a file in the folders `weights`, by default the published one; `random`: `seed` draws them, and the
                   flow means nothing
    seed           draws random weights
    """

    backend: ClassVar[str] = "flownet2"
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.flow.flownet2_network:FlowNet2Backend"

    colour: Literal["rgb", "bgr"] = "rgb"
    align_corners: bool = True
    precision: Precision = "float32"
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for the parameters above, with a file's name as `weights`, and for those of all flow backends."""
        name = parameters.get("weights") or PUBLISHED
        weights = None if name == RANDOM else find_weights(name, context.weights)
        return super().configured({**parameters, "weights": weights}, context)

    @property
    def untrained(self) -> bool:
        """True if the weights are random."""
        return self.weights is None
