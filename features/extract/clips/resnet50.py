"""ResNet-50 I3D: 2048 numbers for each clip, with the authors' Caffe2 weights or torch's."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.network import Embed, NetworkRecipe


class ResNet50Recipe(NetworkRecipe):
    """A ResNet-50 for clips. Its vector is the mean of all positions of the last maps, for pictures of any size.

    non_local  with the five non-local blocks, which have weights of their own
    """

    backend: ClassVar[str] = "resnet50-i3d"
    width: ClassVar[int] = 2048
    shared: ClassVar[int] = 16

    non_local: bool = False

    @property
    def published(self) -> Mapping[str, str]:
        """The authors' file, with or without non-local blocks."""
        return {"weights": f"i3d_{'nonlocal' if self.non_local else 'baseline'}_32x2_IN_pretrain_400k.pkl"}

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The network without its classifier."""
        from features.extract.clips.resnet3d import ResNet3d, read_parameters
        from features.extract.runtime.accelerate import accelerated
        from features.extract.runtime.networks import Running, loaded

        what = f"a ResNet-50 I3D network {'with' if self.non_local else 'without'} non-local blocks"
        network = loaded(lambda: ResNet3d(self.non_local), self.weights, self.seed, what, read_parameters)
        maps = accelerated(network.layers().to(device))
        return {"rgb": Running(lambda clips: maps(clips).mean((2, 3, 4)), device)}
