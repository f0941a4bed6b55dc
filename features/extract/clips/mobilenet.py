"""The `mobilenet` backend: 1280-dimensional frame embeddings, fast on a CPU (Sandler et al., CVPR 2018)."""

from collections.abc import Mapping
from typing import Any, ClassVar

from features.extract.clips.networks.base import Embed, NetworkRecipe
from features.extract.runtime.precision import Float32Precision
from features.recipe import Weights

PRETRAINED_WEIGHTS = "mobilenet_v2_imagenet.pt"


class MobileNetRecipe(NetworkRecipe):
    """torchvision's mobilenet_v2 without its classifier. A clip's embedding is the mean over its frames.

    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "mobilenet"
    segmentable: ClassVar[bool] = True
    published: ClassVar[Mapping[str, str]] = {"weights": PRETRAINED_WEIGHTS}
    width: ClassVar[int] = 1280

    precision: Float32Precision = "auto"

    def networks(self, device: str) -> Mapping[str, Embed]:
        """Load the network up to its global average pool."""
        from features.extract.runtime.accelerate import optimize_for_inference
        from features.extract.runtime.networks import NumpyRunner, build_network, mean_over_frames

        network = build_network(
            build_mobilenet, self.weights, self.seed, "torchvision's mobilenet_v2", load_mobilenet_parameters
        )
        return {
            "rgb": NumpyRunner(mean_over_frames(optimize_for_inference(network.to(device))), device, self.precision)
        }


def build_mobilenet() -> Any:
    """Build a randomly initialised torchvision MobileNetV2 without its classifier."""
    from torch import nn

    from features.extract.runtime.torchvision_shim import import_torchvision

    network = import_torchvision("torchvision.models").mobilenet_v2()
    network.classifier = nn.Identity()
    return network


def load_mobilenet_parameters(weights: Weights) -> dict[str, Any]:
    """Load a checkpoint under torchvision's current parameter names, without the classifier.

    Older checkpoints have the same parameters in the same order, but number a block's layers consecutively.
    """
    from features.extract.pretrained.weights import load_state_dict

    parameters = {name: value for name, value in load_state_dict(weights).items() if not name.startswith("classifier.")}
    legacy_names = "features.1.conv.0.weight" in parameters
    return dict(zip(build_mobilenet().state_dict(), parameters.values(), strict=False)) if legacy_names else parameters
