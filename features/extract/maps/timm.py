"""Maps of any network of timm that can give them, e.g. ResNet-18 and VGG-16."""

from collections.abc import Mapping
from typing import Any, ClassVar, Self

from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import timm_models
from features.extract.maps.recipe import Look, MapsRecipe
from features.recipe import Context


class TimmMapsRecipe(MapsRecipe):
    """A network of timm.

    model      timm's name of the network, also with its weights, as `resnet18.a1_in1k`; or a folder that timm has
               written
    arguments  of the architecture, as config.json states them
    release    timm's version: another may build another network under the same name
    """

    backend: ClassVar[str] = "timm"

    model: str
    arguments: Mapping[str, Any] = Field(default_factory=dict)
    release: str

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `model`, and for the parameters of all backends of maps. Mean and std are the model's own."""
        fields, rule = timm_models.described("maps backend 'timm'", parameters, context)
        if rule.get("fixed_input_size"):
            raise ConfigError(
                f"maps: {fields['model']} takes pictures of one size only; choose a CNN, e.g. resnet18.a1_in1k"
            )
        return super().configured(fields, context)

    def network(self, device: str) -> Look:
        """The network up to the last of its published layers that has this stride."""
        from features.extract.runtime.networks import Running

        network = timm_models.built(self.model, self.arguments, self.weights, self.seed, self.release)
        strides = [layer["reduction"] for layer in getattr(network, "feature_info", ())]
        if self.stride not in strides or not hasattr(network, "forward_intermediates"):
            raise ConfigError(f"maps: {self.model} has no maps of stride {self.stride}; it has: {strides or 'none'}")
        last = len(strides) - 1 - strides[::-1].index(self.stride)
        network = network.to(device)
        return Running(
            lambda pictures: network.forward_intermediates(pictures, indices=[last], intermediates_only=True)[0], device
        )
