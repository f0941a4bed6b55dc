"""The `mobilenet` backend: 1280-dimensional frame embeddings, fast on a CPU (Sandler et al., CVPR 2018)."""

from collections.abc import Mapping
from typing import Any, ClassVar

from features.extract.clips.network import Embed, NetworkRecipe
from features.recipe import Weights

PUBLISHED = "mobilenet_v2_imagenet.pt"


class MobileNetRecipe(NetworkRecipe):
    """torchvision's mobilenet_v2 without its classifier. A clip's embedding is the mean over its frames."""

    backend: ClassVar[str] = "mobilenet"
    published: ClassVar[Mapping[str, str]] = {"weights": PUBLISHED}
    width: ClassVar[int] = 1280

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network up to its global average pool."""
        from features.extract.runtime.accelerate import accelerated
        from features.extract.runtime.networks import Running, loaded, over_pictures

        network = loaded(mobilenet, self.weights, self.seed, "torchvision's mobilenet_v2", parameters_of_file)
        return {"rgb": Running(over_pictures(accelerated(network.to(device))), device)}


def mobilenet() -> Any:
    """Build a randomly initialised torchvision MobileNetV2 without its classifier."""
    from torch import nn

    from features.extract.runtime.torchvision_shim import torchvision

    network = torchvision("torchvision.models").mobilenet_v2()
    network.classifier = nn.Identity()
    return network


def parameters_of_file(weights: Weights) -> dict[str, Any]:
    """Load a checkpoint under torchvision's current parameter names, without the classifier.

    Older checkpoints have the same parameters in the same order, but number a block's layers consecutively.
    """
    from features.extract.pretrained.weights import load_torch

    parameters = {name: value for name, value in load_torch(weights).items() if not name.startswith("classifier.")}
    legacy_names = "features.1.conv.0.weight" in parameters
    return dict(zip(mobilenet().state_dict(), parameters.values(), strict=False)) if legacy_names else parameters
