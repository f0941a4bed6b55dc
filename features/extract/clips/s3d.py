"""The `s3d` backend: torchvision's S3D, with 1024-dimensional clip embeddings (Xie et al., ECCV 2018)."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.network import Embed, NetworkRecipe, advised


class S3dRecipe(NetworkRecipe):
    """torchvision's s3d.

    The embedding is a 2 x 7 x 7 average pool followed by the mean over time, as in v-iashin/video_features @a2f61b7.
    """

    backend: ClassVar[str] = "s3d"
    published: ClassVar[Mapping[str, str]] = {"weights": "s3d-d76dad2f.pth"}
    width: ClassVar[int] = 1024

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network. It raises SourceError for clips that are too short or of an unsupported size."""
        from features.extract.clips.inception import pooled
        from features.extract.runtime.accelerate import accelerated
        from features.extract.runtime.networks import Running, loaded
        from features.extract.runtime.torchvision_shim import torchvision

        build = torchvision("torchvision.models.video").s3d
        network = loaded(build, self.weights, self.seed, "torchvision's s3d")
        maps = accelerated(network.features.to(device))
        embed = Running(lambda clips: pooled(maps(clips), "window").mean(1), device)
        return {"rgb": advised(embed, "use at least 16 frames of 224 x 224")}
