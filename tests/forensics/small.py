"""A small network with its recipes, presets and weights, and test videos."""

from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar

import numpy as np
import torch
from PIL import Image

from features.errors import WeightsError
from features.extract.clips import presets
from features.extract.clips.networks.base import WEIGHTS_FIELDS, Embed, NetworkRecipe
from features.extract.clips.presets import ClipPreset
from features.extract.pretrained.weights import load_state_dict
from features.recipe import Weights
from tests.forensics.synthetic import CHANNELS, Network, Settings, synthetic_video

PLANES = {"rgb": 3, "flow": 2}
VIEW = {"length": 16, "stride": 16, "tail": "drop", "resize": {"rule": "none"}, "crops": "torchvision", "side": 20}
PRESETS = {
    "ours": ClipPreset("small", "here", "", VIEW | {"mean": (114.75,) * 3, "std": (57.375,) * 3}),
    "theirs": ClipPreset("small", "there", "", VIEW | {"crops": "gowtham", "tail": "repeat"}),
    "one-view": ClipPreset("small", "there", "", VIEW | {"crops": "centre"}),
    "wide": ClipPreset("wide", "there", "", VIEW),
    "lost": ClipPreset("small", "nowhere", "", missing="needs a network that nobody has"),
}


MOVING = ClipPreset(
    "moving",
    "there",
    "",
    VIEW | {"crops": "centre", "tail": "drop-last", "flow": {"at": "source", "bound": 4}},
    vectors={"backend": "dis"},
)


class SmallRecipe(NetworkRecipe):
    """`synthetic.Network` with weights loaded from a file."""

    backend: ClassVar[str] = "small"
    width: ClassVar[int] = CHANNELS

    def networks(self, device: str) -> Mapping[str, Embed]:
        return {stream: embed_of(stream, getattr(self, WEIGHTS_FIELDS[stream])) for stream in self.view.streams}


def embed_of(stream: str, weights: Weights) -> Embed:
    network = Network(Settings(), PLANES[stream])
    try:
        network.load_state_dict(load_state_dict(weights))
    except RuntimeError:
        raise WeightsError(f"{weights.name} is of the other stream") from None

    def embed(clips: np.ndarray) -> np.ndarray:
        embeddings: np.ndarray = network(torch.from_numpy(clips)).numpy()
        return embeddings

    return embed


class MovingRecipe(SmallRecipe):
    """A two-stream variant, with one network for RGB and one for flow."""

    backend: ClassVar[str] = "moving"
    streams: ClassVar[tuple[str, ...]] = ("rgb", "flow")


class WideRecipe(SmallRecipe):
    """A variant with a different feature dimension."""

    backend: ClassVar[str] = "wide"
    width: ClassVar[int] = 300


def known_presets() -> dict[str, ClipPreset]:
    """Return the presets that replace the built-in ones."""
    assert presets.PRESETS.keys().isdisjoint(PRESETS)
    return PRESETS


def write_weights(path: Path, checkpoint: int = 0, stream: str = "rgb") -> Path:
    torch.save(Network(Settings(checkpoint=checkpoint), PLANES[stream]).state_dict(), path)
    return path


def write_frames(folder: Path, seed: int, frames: int) -> Path:
    """Write a synthetic video as a folder of PNG files."""
    folder.mkdir(parents=True)
    for number, image in enumerate(synthetic_video(seed, frames)):
        Image.fromarray(image).save(folder / f"{number:04}.png")
    return folder


FRAMES = {"a": 100, "b": 133, "c": 192}
