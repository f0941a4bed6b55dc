"""Feature maps from any timm model that exposes them, such as ResNet-18 or VGG-16."""

from collections.abc import Mapping
from typing import Any, ClassVar, Self

from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import timm_models
from features.extract.costs import weights_megabytes
from features.extract.maps.recipe import MapsNetwork, MapsRecipe
from features.extract.runtime.precision import Float32Precision
from features.recipe import Context

# CPU seconds per megabyte of weights and megapixel. Within a factor of two for ResNet-18 and VGG16.
_MAPS_SECONDS = 0.02


class TimmMapsRecipe(MapsRecipe):
    """Feature maps from a timm model.

    model      timm model name, optionally with a weights tag, e.g. `resnet18.a1_in1k`, or a directory saved by timm
               as safetensors
    arguments  architecture arguments from config.json
    release    unused; it keeps the keys that once held timm's version
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    backend: ClassVar[str] = "timm"

    model: str
    arguments: Mapping[str, Any] = Field(default_factory=dict)
    release: str
    precision: Float32Precision = "auto"

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe for `model`, using the model's own mean and std."""
        fields, preprocessing = timm_models.resolve_timm_model("maps backend 'timm'", parameters, context)
        if preprocessing.get("fixed_input_size"):
            raise ConfigError(f"maps: {fields['model']} has a fixed input size; choose a CNN, e.g. resnet18.a1_in1k")
        return super().configured(fields, context)

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame from the sizes of the network and the frame."""
        return _MAPS_SECONDS * weights_megabytes(self) * height * width / 1e6

    def network(self, device: str) -> MapsNetwork:
        """Load the network and return its last intermediate feature map with this stride."""
        from features.extract.runtime.networks import NumpyRunner

        network = timm_models.build_timm_model(self.model, self.arguments, self.weights, self.seed)
        strides = [layer["reduction"] for layer in getattr(network, "feature_info", ())]
        if self.stride not in strides or not hasattr(network, "forward_intermediates"):
            raise ConfigError(f"maps: {self.model} has no maps of stride {self.stride}; available: {strides or 'none'}")
        last = len(strides) - 1 - strides[::-1].index(self.stride)
        network = network.to(device)
        return NumpyRunner(
            lambda images: network.forward_intermediates(images, indices=[last], intermediates_only=True)[0],
            device,
            self.precision,
        )
