"""torchvision's S3D: 1024 numbers for each clip (Xie et al., ECCV 2018)."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.network import Embed, NetworkRecipe, advised


class S3dRecipe(NetworkRecipe):
    """torchvision's s3d.

    Its vector is the average of 2 x 7 x 7 positions, then the mean over time, as in v-iashin/video_features @a2f61b7.
    """

    backend: ClassVar[str] = "s3d"
    published: ClassVar[Mapping[str, str]] = {"weights": "s3d-d76dad2f.pth"}
    width: ClassVar[int] = 1024

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The network. It raises SourceError for too short clips, and for pictures of a size that it refuses."""
        from features.extract.clips.inception import pooled
        from features.extract.runtime.accelerate import accelerated
        from features.extract.runtime.networks import Running, loaded
        from features.extract.runtime.torchvision_shim import torchvision

        make = torchvision("torchvision.models.video").s3d
        network = loaded(make, self.weights, self.seed, "torchvision's s3d")
        maps = accelerated(network.features.to(device))
        embed = Running(lambda clips: pooled(maps(clips), "window").mean(1), device)
        return {"rgb": advised(embed, "show 16 frames or more of 224 x 224")}
