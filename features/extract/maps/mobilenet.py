"""Feature maps from torchvision's MobileNetV2, which is fast on a CPU (Sandler et al., CVPR 2018)."""

from collections.abc import Mapping
from typing import Any, ClassVar, Self

from features.extract.clips.mobilenet import PRETRAINED_WEIGHTS, build_mobilenet, load_mobilenet_parameters
from features.extract.maps.recipe import MapsNetwork, MapsRecipe
from features.extract.runtime.precision import Float32Precision
from features.recipe import Context

# Stride -> number of blocks up to and including the last one with that stride.
BLOCKS_BY_STRIDE = {4: 4, 8: 7, 16: 14, 32: 18}


class MobileNetMapsRecipe(MapsRecipe):
    """MobileNetV2 feature maps, with 24, 32, 96 or 320 channels at a stride of 4, 8, 16 or 32 pixels.

    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "mobilenet"

    precision: Float32Precision = "auto"

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, defaulting to the pretrained weights."""
        return super().configured({"weights": PRETRAINED_WEIGHTS, **parameters}, context)

    def network(self, device: str) -> MapsNetwork:
        """Load the network, truncated after the last block with this stride."""
        from features.extract.runtime.accelerate import optimize_for_inference
        from features.extract.runtime.networks import NumpyRunner, build_network

        network = build_network(
            build_mobilenet, self.weights, self.seed, "torchvision's mobilenet_v2", load_mobilenet_parameters
        )
        blocks = optimize_for_inference(network.features[: BLOCKS_BY_STRIDE[self.stride]].to(device))
        return NumpyRunner(blocks, device, self.precision)
