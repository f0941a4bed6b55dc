"""Example network backends: torchvision's ResNet-18 for `maps` and for `clips`.

He et al., "Deep Residual Learning for Image Recognition" (CVPR 2016).
"""

from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Self

import numpy as np

from features.plugin import Context, Embed, MapsNetwork, MapsRecipe, NetworkRecipe, Weights, weights_path

PRETRAINED_WEIGHTS = "resnet18-f37072fd.pth"
# Stride -> number of layers up to and including the last one with that stride.
LAYERS_BY_STRIDE = {4: 5, 8: 6, 16: 7, 32: 8}
# The fields of a `View` that prepare frames as in the network's training.
IMAGENET_VIEW = {
    "resize": {"rule": "shorter", "size": 256},
    "mean": (123.675, 116.28, 103.53),
    "std": (58.395, 57.12, 57.375),
}


class ResNetMapsRecipe(MapsRecipe):
    """ResNet-18 feature maps, with 64, 128, 256 or 512 channels at a stride of 4, 8, 16 or 32 pixels."""

    backend: ClassVar[str] = "resnet18"

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, defaulting to the pretrained weights."""
        return super().configured({"weights": PRETRAINED_WEIGHTS, **parameters}, context)

    def network(self, device: str) -> MapsNetwork:
        """Load the network up to the last layer with this stride."""
        return load_resnet(self.weights, self.seed, self.stride, device)


class ResNetClipsRecipe(NetworkRecipe):
    """The mean of ResNet-18's last feature maps over a clip."""

    backend: ClassVar[str] = "resnet18"
    published: ClassVar[Mapping[str, str]] = {"weights": PRETRAINED_WEIGHTS}
    width: ClassVar[int] = 512

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, defaulting to the preprocessing of ImageNet."""
        return super().configured({**IMAGENET_VIEW, **parameters}, context)

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the function from clips (n, 3, length, height, width) to embeddings (n, 512)."""
        network = load_resnet(self.weights, self.seed, 32, device)

        def embed(clips: np.ndarray) -> np.ndarray:
            return np.stack([network(clip.swapaxes(0, 1)).mean(axis=(0, 2, 3)) for clip in clips])

        return {"rgb": embed}


def load_resnet(weights: Weights | None, seed: int, stride: int, device: str) -> Callable[[np.ndarray], np.ndarray]:
    """Load the function from normalised images (n, 3, height, width) to their feature maps at a stride.

    Without `weights`, as for `weights: random`, the network is initialised from `seed`.
    """
    import torch  # only here, because planning imports this module
    from torchvision.models import resnet18

    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        resnet = resnet18()
    if weights:
        resnet.load_state_dict(torch.load(weights_path(weights), map_location="cpu", weights_only=True))
    layers = torch.nn.Sequential(*list(resnet.children())[: LAYERS_BY_STRIDE[stride]]).eval().to(device)

    def compute_maps(images: np.ndarray) -> np.ndarray:
        with torch.inference_mode():
            maps: np.ndarray = layers(torch.tensor(images, device=device)).cpu().numpy()
        return maps

    return compute_maps
