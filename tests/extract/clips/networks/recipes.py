"""Recipes and inputs for the tests of clip networks."""

from pathlib import Path
from typing import Any

import numpy as np

from features.extract.clips.recipe import ClipsRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.clips.networks.closed_form import clip

WIDTHS = {
    "urdmu": ("i3d", 1024, (16, 224, 224)),
    "deepmind": ("i3d", 400, (16, 224, 224)),
    "mist": ("i3d", 1024, (16, 64, 85)),
    "rtfm": ("resnet50-i3d", 2048, (16, 64, 64)),
    "r2plus1d": ("r2plus1d", 512, (16, 48, 48)),
    "s3d": ("s3d", 1024, (16, 224, 224)),
    "clip": ("clip", 512, (1, 224, 224)),
    "mobilenet": ("mobilenet", 1280, (1, 224, 224)),
}


def recipe(choice: Any, folder: Path | None = None) -> ClipsRecipe:
    return ClipsRecipe.resolve(choice, Context("plaza", (folder,) if folder else (), {"frames": FramesRecipe()}))


def make_input(size: tuple[int, int, int], channels: int = 3) -> np.ndarray:
    return clip(channels, *size).numpy()
