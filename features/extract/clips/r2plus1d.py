"""The `r2plus1d` backend: R(2+1)D-18, with 512-dimensional clip embeddings (Tran et al., CVPR 2018)."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.networks.base import Embed, NetworkRecipe
from features.extract.runtime.precision import Float32Precision


class R2Plus1dRecipe(NetworkRecipe):
    """torchvision's r2plus1d_18. The embedding is the global average of the last feature maps.

    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "r2plus1d"
    segmentable: ClassVar[bool] = True
    published: ClassVar[Mapping[str, str]] = {"weights": "r2plus1d_18-91a641e6.pth"}
    width: ClassVar[int] = 512

    precision: Float32Precision = "auto"

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network without its classifier."""
        from torch import nn

        from features.extract.runtime.accelerate import optimize_for_inference
        from features.extract.runtime.networks import NumpyRunner, build_network
        from features.extract.runtime.torchvision_shim import import_torchvision

        build = import_torchvision("torchvision.models.video").r2plus1d_18
        network = build_network(build, self.weights, self.seed, "torchvision's r2plus1d_18")
        layers = nn.Sequential(network.stem, network.layer1, network.layer2, network.layer3, network.layer4)
        maps = optimize_for_inference(layers.to(device))
        return {"rgb": NumpyRunner(lambda clips: maps(clips).mean((2, 3, 4)), device, self.precision)}
