"""The recipe of `maps`, how a network's maps are computed, and how they are stored."""

from abc import abstractmethod
from collections.abc import Callable, Mapping
from typing import Any, ClassVar, Literal, Self

import numpy as np

from features.extract.feature import Extractor, Machine, Progress, VideoInput
from features.extract.frames.recipe import OnFrames, pixels_of
from features.extract.maps.stored import LEVELS
from features.extract.parameters import checked, entry_of
from features.extract.pretrained.weights import RANDOM, find_weights
from features.recipe import Context, Weights
from features.registry import find
from features.store.arrays import ArraySpec
from features.store.artifact import ArtifactWriter
from features.store.invariants import Invariant

Channels = tuple[float, float, float]
# Maps (n, channels, height / stride, width / stride) of pictures (n, 3, height, width), both float32.
Look = Callable[[np.ndarray], np.ndarray]

CHUNK_ROWS = 8
USUAL_CHANNELS = 256


class MapsRecipe(OnFrames):
    """What all backends share; their recipes add their own parameters.

    stride     pixels from one place of the map to the next: 4, 8, 16 or 32
    mean, std  the network sees (value - mean) / std of values from 0 to 255, in RGB; timm's models state their own
    weights    a file in the folders `weights`, by default the published one; `random`: `seed` draws them
    seed       draws random weights
    """

    kind: ClassVar[str] = "maps"
    memory: ClassVar[int] = 4000
    uses_gpu: ClassVar[bool] = True
    worker: ClassVar[str] = "features.extract.maps.recipe:Maps"

    stride: Literal[4, 8, 16, 32] = 16
    mean: Channels = (123.675, 116.28, 103.53)
    std: Channels = (58.395, 57.12, 57.375)
    weights: Weights | None = None
    seed: int = 0

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> "MapsRecipe":
        """The recipe for a config entry: a backend, or a mapping such as `{backend: timm, model: resnet18.a1_in1k}`."""
        entry = {"backend": "mobilenet", **entry_of("maps", choice, ())}
        backend: type[MapsRecipe] = find("maps", str(entry.pop("backend")))
        return backend.configured(entry | {"frames": pixels_of(context)}, context)

    @classmethod
    def configured(cls, parameters: Mapping[str, Any], context: Context) -> Self:
        """The recipe for the parameters above, with a file's name as `weights`."""
        name = parameters["weights"]
        weights = None if name == RANDOM else find_weights(name, context.weights)
        return checked(cls, f"maps backend {cls.backend!r}", {**parameters, "weights": weights})

    @property
    def untrained(self) -> bool:
        """True if the weights are random."""
        return self.weights is None

    @property
    def invariants(self) -> tuple[Invariant, ...]:
        """Activations are finite."""
        return (Invariant("peaks"),)

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """A byte for each number, less what compression saves: a third."""
        return frames * (height // self.stride) * (width // self.stride) * USUAL_CHANNELS * 2 // 3

    @abstractmethod
    def network(self, device: str) -> Look:
        """The network with its weights, up to the last layer that has this stride."""


class Maps(Extractor):
    """Computes the maps of each frame."""

    def __init__(self, recipe: MapsRecipe, machine: Machine) -> None:
        self.recipe, self.machine = recipe, machine
        self.look = recipe.network(machine.device)

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write `maps` int8 (frames, channels, rows, columns), and `peaks` float32 (frames,): see `read_maps`."""
        mean, std = (np.array(each, np.float32) for each in (self.recipe.mean, self.recipe.std))
        done = 0
        for block in video.blocks(self.machine.batch):
            found = self.look(np.moveaxis((block - mean) / std, -1, 1))
            if not done:
                out.add(ArraySpec("maps", "int8", found.shape[1:], CHUNK_ROWS, ("frame", "channel", "y", "x")))
                out.add(ArraySpec("peaks", "float32", (), 4096, ("frame",)))
            peaks = np.abs(found).max(axis=(1, 2, 3))
            scale = np.divide(LEVELS, peaks, out=np.zeros_like(peaks), where=peaks > 0)
            out.append("maps", np.rint(found * scale[:, None, None, None]).astype(np.int8))
            out.append("peaks", peaks)
            done += len(block)
            progress(done)
