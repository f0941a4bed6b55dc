"""Appearance embeddings of object crops: choice of the network, and preprocessing."""

from collections.abc import Mapping
from typing import Any

import numpy as np

from features.errors import ConfigError, MissingWeights
from features.extract.boxes.recipe import OFF_VALUES
from features.extract.clips.networks.base import NetworkRecipe
from features.extract.clips.preprocessing.transforms import resize_image
from features.extract.clips.preprocessing.view import Resize, ResizeFilter, View
from features.extract.clips.recipe import ClipsRecipe
from features.extract.cubes.crop import crop_bounds
from features.recipe import Context

# Object crops are small, and MobileNetV2 is six times faster at 128 x 128 than at 224 x 224.
MOBILENET = {"preset": "mobilenet", "side": 128}


def resolve_appearance_network(
    choice: Any, context: Context, what: str = "objects", filter_: ResizeFilter = "cv2-bilinear"
) -> NetworkRecipe | None:
    """Build the appearance network's recipe from a `clips` entry, or return None if it is off.

    The entry may also set `side`, the size that crops are resized to. `what` names the feature in error messages.

    Raises ConfigError for a network that takes more than one frame, and WeightsError if a file is missing.
    """
    if choice in OFF_VALUES:
        return None
    entry = dict(choice) if isinstance(choice, Mapping) else {"preset": choice}
    if entry == {"preset": "mobilenet"}:
        entry = MOBILENET
    side = entry.get("side")
    try:
        network = ClipsRecipe.resolve({name: value for name, value in entry.items() if name != "side"}, context).source
    except MissingWeights as error:
        alternative = "; or, to skip appearance embeddings, set look: off" if what == "objects" else ""
        raise MissingWeights(f"{what}, option 'look': {error}{alternative}", error.name) from None
    if not isinstance(network, NetworkRecipe) or network.view.length != 1 or network.view.stream != "rgb":
        raise ConfigError(
            f"{what}: 'look' is {choice!r}, which is not a single-image model; try mobilenet, timm or clip"
        )
    native_size = network.view.resize.size if network.backend == "transformers" else None
    side = side or network.view.side or (native_size[0] if isinstance(native_size, tuple) else 224)
    preprocessing = {"resize": Resize(rule="exact", size=(side, side), filter=filter_), "crops": "whole", "side": None}
    return network.model_copy(update={"view": network.view.model_copy(update=preprocessing)})


def preprocess_crops(frame: np.ndarray, boxes: np.ndarray, view: View) -> np.ndarray:
    """Crop, resize and normalise boxes (n, 4 or more) of a uint8 RGB frame to float32 (n, 3, 1, side, side)."""
    image = frame if view.colour == "rgb" else frame[..., ::-1]
    crops = [
        resize_image(np.ascontiguousarray(image[y1:y2, x1:x2]), view.resize)
        for x1, y1, x2, y2 in crop_bounds(boxes, *frame.shape[:2]).tolist()
    ]
    values = (np.stack(crops) - np.array(view.mean, np.float32)) / np.array(view.std, np.float32)
    return np.ascontiguousarray(values.transpose(0, 3, 1, 2)[:, :, None])
