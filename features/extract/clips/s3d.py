"""The `s3d` backend: torchvision's S3D, with 1024-dimensional clip embeddings (Xie et al., ECCV 2018)."""

from collections.abc import Mapping
from typing import ClassVar

from features.extract.clips.networks.base import Embed, NetworkRecipe, with_shape_advice
from features.extract.runtime.precision import Float32Precision


class S3dRecipe(NetworkRecipe):
    """torchvision's s3d.

    The embedding is a 2 x 7 x 7 average pool followed by the mean over time, as in v-iashin/video_features @a2f61b7.

    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "s3d"
    segmentable: ClassVar[bool] = True
    published: ClassVar[Mapping[str, str]] = {"weights": "s3d-d76dad2f.pth"}
    width: ClassVar[int] = 1024

    precision: Float32Precision = "auto"

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network. It raises SourceError for clips that are too short or of an unsupported size."""
        from features.extract.clips.networks.inception import average_pool
        from features.extract.runtime.accelerate import optimize_for_inference
        from features.extract.runtime.networks import NumpyRunner, build_network
        from features.extract.runtime.torchvision_shim import import_torchvision

        build = import_torchvision("torchvision.models.video").s3d
        network = build_network(build, self.weights, self.seed, "torchvision's s3d")
        maps = optimize_for_inference(network.features.to(device))
        embed = NumpyRunner(lambda clips: average_pool(maps(clips), "window").mean(1), device, self.precision)
        return {"rgb": with_shape_advice(embed, "use at least 16 frames of 224 x 224")}
