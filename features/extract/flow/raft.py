"""RAFT, small and large, with torchvision's or the authors' weights."""

from collections.abc import Mapping
from typing import Any, ClassVar, Literal, Self

from pydantic import Field

from features.extract.flow.recipe import FlowRecipe
from features.extract.pretrained.weights import find_weights
from features.recipe import Context, Weights

# The files that are used if the config names none: the authors' small network, torchvision's large one.
DEFAULT_WEIGHTS = {"small": "raft-small.pth", "large": "raft_large_C_T_SKHT_V2-ff5fadd5.pth"}


class RaftRecipe(FlowRecipe):
    """A RAFT network.

    model       `large` (5.3 M parameters) or `small` (1.0 M)
    iterations  updates of the flow; 12 as in the published default and in torchvision (the authors' demo: 20)
    colour      order of the colours: `rgb` as the network was trained, `bgr` as published systems show it
    weights     a file in the folders `weights`, by default the published one of this `model`
    """

    backend: ClassVar[str] = "raft"
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.flow.raft_network:RaftBackend"

    model: Literal["small", "large"] = "large"
    iterations: int = Field(12, ge=1, le=100)
    colour: Literal["rgb", "bgr"] = "rgb"
    weights: Weights

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for the parameters above, with a file's name as `weights`, and for those of all flow backends."""
        name = parameters.get("weights") or DEFAULT_WEIGHTS.get(str(parameters.get("model", "large")))
        # For an unknown model there is no file to look for. The check below reports the model.
        weights = find_weights(name, context.weights) if name else None
        return super().configured({**parameters, "weights": weights}, context)
