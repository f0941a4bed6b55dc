"""A network whose features are simple means of its input, so that expected values are easy to derive."""

from collections.abc import Mapping
from typing import ClassVar, Literal

import numpy as np

from features.extract.clips.networks.base import Embed, NetworkRecipe

VIEW = {"length": 4, "stride": 4, "tail": "drop", "resize": {"rule": "none"}, "crops": "whole", "side": None}


class TinyRecipe(NetworkRecipe):
    backend: ClassVar[str] = "tiny"
    segmentable: ClassVar[bool] = True
    streams: ClassVar[tuple[str, ...]] = ("rgb", "flow")
    step: ClassVar[int] = 2
    width: ClassVar[int] = 9  # for RGB input

    pooling: Literal["mean", "steps"] = "mean"

    def networks(self, device: str) -> Mapping[str, Embed]:
        return dict.fromkeys(self.view.streams, Tiny(self).embed)


class Tiny:
    """Per-channel means of the whole clip, its left half and its first frame."""

    def __init__(self, recipe: TinyRecipe) -> None:
        self.recipe = recipe

    def seen(self, clips: np.ndarray) -> None:
        """Receive the network input; tests patch this hook."""

    def embed(self, clips: np.ndarray) -> np.ndarray:
        assert clips.dtype == np.float32 and clips.flags.c_contiguous
        self.seen(clips)
        wide = clips.astype(np.float64)
        if self.recipe.pooling == "steps":
            step = self.recipe.step
            starts = range(0, clips.shape[2] - 2, step)
            return np.stack([means(wide[:, :, start : start + 2 * step]) for start in starts], axis=1)
        return means(wide)


def means(clips: np.ndarray) -> np.ndarray:
    half = clips.shape[4] // 2
    parts = [clips.mean(axis=(2, 3, 4)), clips[..., :half].mean(axis=(2, 3, 4)), clips[:, :, 0].mean(axis=(2, 3))]
    return np.concatenate(parts, axis=1, dtype=np.float32)
