"""torchvision's MobileNetV2: 1280 numbers a picture, fast on a CPU (Sandler et al., CVPR 2018)."""

from collections.abc import Mapping
from typing import Any, ClassVar

from features.extract.clips.network import Embed, NetworkRecipe
from features.recipe import Weights

PUBLISHED = "mobilenet_v2_imagenet.pt"


class MobileNetRecipe(NetworkRecipe):
    """torchvision's mobilenet_v2 without its classifier. The vector of a clip is the mean of its pictures' vectors."""

    backend: ClassVar[str] = "mobilenet"
    published: ClassVar[Mapping[str, str]] = {"weights": PUBLISHED}
    width: ClassVar[int] = 1280

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The network up to the mean over its last maps."""
        from features.extract.runtime.accelerate import accelerated
        from features.extract.runtime.networks import Running, loaded, over_pictures

        network = loaded(mobilenet, self.weights, self.seed, "torchvision's mobilenet_v2", parameters_of_file)
        return {"rgb": Running(over_pictures(accelerated(network.to(device))), device)}


def mobilenet() -> Any:
    """torchvision's network, with random parameters, without its classifier."""
    from torch import nn

    from features.extract.runtime.torchvision_shim import torchvision

    network = torchvision("torchvision.models").mobilenet_v2()
    network.classifier = nn.Identity()
    return network


def parameters_of_file(weights: Weights) -> dict[str, Any]:
    """The parameters of a file under torchvision's names of today, less those of a classifier.

    Older files have the same parameters in the same order, but number the layers of a block one by one.
    """
    from features.extract.pretrained.weights import load_torch

    found = {name: value for name, value in load_torch(weights).items() if not name.startswith("classifier.")}
    old = "features.1.conv.0.weight" in found
    return dict(zip(mobilenet().state_dict(), found.values(), strict=False)) if old else found
