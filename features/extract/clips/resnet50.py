"""The `resnet50-i3d` backend: 2048-dimensional clip embeddings, from the authors' Caffe2 weights or torch weights."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.networks.base import Embed, NetworkRecipe
from features.extract.runtime.precision import AutocastPrecision


class ResNet50Recipe(NetworkRecipe):
    """ResNet-50 I3D. The embedding is the global average of the last feature maps, for any input size.

    non_local  include the five non-local blocks, which need their own weights
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32`, `tf32`, `float16` or `bfloat16`
    """

    backend: ClassVar[str] = "resnet50-i3d"
    segmentable: ClassVar[bool] = True
    width: ClassVar[int] = 2048
    shared: ClassVar[int] = 16

    non_local: bool = False
    precision: AutocastPrecision = "auto"

    @property
    def published(self) -> Mapping[str, str]:
        """The authors' pretrained file, with or without non-local blocks."""
        return {"weights": f"i3d_{'nonlocal' if self.non_local else 'baseline'}_32x2_IN_pretrain_400k.pkl"}

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network without its classifier."""
        from features.extract.clips.networks.resnet3d import ResNet3d
        from features.extract.clips.networks.resnet3d_weights import read_parameters
        from features.extract.runtime.accelerate import optimize_for_inference
        from features.extract.runtime.networks import NumpyRunner, build_network

        label = f"a ResNet-50 I3D network {'with' if self.non_local else 'without'} non-local blocks"
        network = build_network(lambda: ResNet3d(self.non_local), self.weights, self.seed, label, read_parameters)
        maps = optimize_for_inference(network.layers().to(device), self.precision)
        return {"rgb": NumpyRunner(lambda clips: maps(clips).float().mean((2, 3, 4)), device, self.precision)}
