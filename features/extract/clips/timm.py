"""Any image network of timm: pictures one by one, prepared as the model itself states."""

from collections.abc import Mapping
from math import floor
from typing import Any, ClassVar, Self

from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import timm_models
from features.extract.clips.network import Embed, NetworkRecipe
from features.extract.clips.view import View
from features.recipe import Context
from features.validation import only_known

WHAT = "clips backend 'timm'"
FILTERS = {"bicubic": "pil-bicubic", "bilinear": "pil-bilinear", "lanczos": "pil-lanczos"}


class TimmRecipe(NetworkRecipe):
    """An image network without its last layer. The vector of a clip is the mean of its pictures' vectors.

    model      timm's name of the network, also with its weights, as `resnet50.a1_in1k`; or a folder that timm has
               written
    arguments  of the architecture, as config.json states them
    head       the last layer stays: of CLIP's networks it gives the vector that can be compared with texts
    release    timm's version: another may build another network under the same name
    """

    backend: ClassVar[str] = "timm"

    model: str
    arguments: Mapping[str, Any] = Field(default_factory=dict)
    head: bool = False
    release: str

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for `model`, and what else `parameters` say. What they leave out of the view, the model states."""
        only_known(WHAT, parameters, ["preset", "model", "weights", "head", "seed", *View.model_fields])
        fields, rule = timm_models.described(WHAT, parameters, context)
        size = {} if "resize" in parameters else picture_size(rule)
        return super().configured({"length": 1, "stride": 1, **size, **fields}, context)

    def networks(self, device: str) -> Mapping[str, Embed]:
        """The network."""
        from features.extract.runtime.networks import Running, over_pictures

        network = timm_models.built(self.model, self.arguments, self.weights, self.seed, self.release)
        if not self.head:
            network.reset_classifier(0)
        return {"rgb": Running(over_pictures(network.to(device)), device)}


def picture_size(rule: Mapping[str, Any]) -> dict[str, Any]:
    """`resize`, `crops` and `side` of a view that shows what timm's own transform does.

    As in timm 1.0.31, data/transforms_factory.py, transforms_imagenet_eval: the picture is made larger than the input
    by 1 / crop_pct, and its centre cut out.

    Raises ConfigError for a rule that a view cannot express.
    """
    _, height, width = rule["input_size"]
    scaled = [floor(side / rule["crop_pct"]) for side in (height, width)]
    mode, how = rule["crop_mode"], FILTERS.get(rule["interpolation"])
    whole = mode == "squash" and scaled == [height, width]
    if how is None or mode not in ("center", "squash") or (height != width and not whole):
        stated = f"{height} x {width}, crop mode {mode!r}, {rule['interpolation']}"
        raise ConfigError(f"{WHAT} cannot prepare pictures as this model states ({stated}); say resize, crops and side")
    resize = {"rule": "exact", "size": scaled} if mode == "squash" else {"rule": "shorter", "size": scaled[0]}
    crops = {"crops": "whole", "side": None} if whole else {"crops": "centre-rounded", "side": height}
    return {"resize": resize | {"filter": how}, **crops}
