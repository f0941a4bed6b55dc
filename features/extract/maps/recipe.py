"""The `maps` recipe and the extractor that computes and quantises feature maps."""

from abc import abstractmethod
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, ClassVar, Literal, Self

import numpy as np

from features.extract.feature import Extractor, Machine, Progress, VideoInput
from features.extract.frames.recipe import FrameBasedRecipe, input_frames_recipe
from features.extract.maps.stored import LEVELS
from features.extract.parameters import parse_entry, validate_options
from features.extract.pretrained.weights import RANDOM_WEIGHTS, find_weights
from features.extract.runtime.packed import PackedBatch, accepts_packed, normalise
from features.recipe import Context, Weights
from features.registry import find
from features.store.arrays.invariants import Invariant
from features.store.arrays.specs import ArraySpec
from features.store.artifact import ArtifactWriter

Channels = tuple[float, float, float]
# Maps float32 images (n, 3, height, width) to float32 feature maps (n, channels, height / stride, width / stride).
MapsNetwork = Callable[[np.ndarray], np.ndarray]

CHUNK_ROWS = 8
TYPICAL_CHANNELS = 256


class MapsRecipe(FrameBasedRecipe):
    """Convolutional feature maps of each frame.

    This is the base class of the backends' recipes.

    stride     spacing of the feature map's cells in pixels: 4, 8, 16 or 32
    mean, std  input normalisation, (value - mean) / std, for RGB values from 0 to 255; timm models default to theirs
    weights    a file in the `weights` directories, by default the pretrained weights; `random` initialises them from
               `seed`
    seed       seed for random weights
    """

    kind: ClassVar[str] = "maps"
    image_arrays: ClassVar[tuple[str, ...]] = ()
    memory: ClassVar[int] = 4000
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.maps.recipe:MapsExtractor"

    stride: Literal[4, 8, 16, 32] = 16
    mean: Channels = (123.675, 116.28, 103.53)
    std: Channels = (58.395, 57.12, 57.375)
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def _expand_name(cls, name: str) -> dict[str, Any]:
        return parse_entry("maps", name, ())

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> MapsRecipe:
        """Build the recipe from a backend name or a mapping such as `{backend: timm, model: resnet18.a1_in1k}`."""
        entry = {"backend": "mobilenet", **parse_entry("maps", choice, ())}
        backend: type[MapsRecipe] = find("maps", str(entry.pop("backend")))
        return backend.configured(entry | {"frames": input_frames_recipe(context)}, context)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """Build the recipe, looking up the `weights` file by name."""
        name = parameters["weights"]
        weights = None if name == RANDOM_WEIGHTS else find_weights(name, context.weights)
        return validate_options(cls, f"maps backend {cls.backend!r}", {**parameters, "weights": weights})

    @property
    def untrained(self) -> bool:
        """Whether the weights are random."""
        return self.weights is None

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Activations must be finite."""
        return (Invariant("peaks"),) if self.checks_values else ()

    @property
    def _incremental(self) -> bool:
        """True: each frame is computed alone."""
        return True

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size as one byte per value, of which compression saves a third."""
        return frames * (height // self.stride) * (width // self.stride) * TYPICAL_CHANNELS * 2 // 3

    @abstractmethod
    def network(self, device: str) -> MapsNetwork:
        """Load the network, truncated after the last layer with this stride."""


class MapsExtractor(Extractor):
    """Computes the feature maps of each frame."""

    def __init__(self, recipe: MapsRecipe, machine: Machine) -> None:
        self.recipe, self.machine = recipe, machine
        self.look = recipe.network(machine.device)

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write int8 `maps` (frames, channels, rows, columns) and float32 `peaks` (frames,); see `read_maps`."""
        done = 0
        for block in video.blocks(self.machine.batch):
            maps = self.look(self._input(block))
            if not done:
                out.add(ArraySpec("maps", "int8", maps.shape[1:], CHUNK_ROWS, ("frame", "channel", "y", "x")))
                out.add(ArraySpec("peaks", "float32", (), 4096, ("frame",)))
            peaks = np.abs(maps).max(axis=(1, 2, 3))
            scale = np.divide(LEVELS, peaks, out=np.zeros_like(peaks), where=peaks > 0)
            out.append("maps", np.rint(maps * scale[:, None, None, None]).astype(np.int8))
            out.append("peaks", peaks)
            done += len(block)
            progress(done)

    def _input(self, block: np.ndarray) -> Any:
        """Return uint8 frames as the network's input (n, 3, height, width), normalised on its device if possible."""
        mean, std = (np.array(each, np.float32)[:, None, None] for each in (self.recipe.mean, self.recipe.std))
        images = np.moveaxis(block, -1, 1)
        if not accepts_packed(self.look):
            return (images - mean) / std
        return PackedBatch(np.array(images, order="C"), partial(normalise, mean=mean, std=std), images.shape)
