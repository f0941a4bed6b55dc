"""The `patches` recipe and extractor. They read the thumbnails of `motion`, so the video is not decoded again."""

from collections.abc import Mapping
from functools import cache
from typing import Any, ClassVar

import cv2
import numpy as np
from pydantic import Field

from features.errors import ConfigError
from features.extract.adapters import huggingface
from features.extract.costs import PATCHES_SECONDS
from features.extract.feature import Extractor, FeatureRecipe, Machine, Progress, VideoInput
from features.extract.motion.recipe import MotionRecipe
from features.extract.motion.thumbnails import CLOCK_TOLERANCE, read_thumbnails
from features.extract.parameters import option_names, validate_options
from features.extract.patches.stored import PATCHES, START, quantise
from features.extract.pretrained.weights import is_placeholder
from features.extract.runtime.precision import Float32Precision
from features.recipe import Context, Weights
from features.store.arrays.specs import ArraySpec
from features.store.artifact import ArtifactWriter
from features.validation import require_known
from features.video.sampling import exact_seconds

DEFAULT_MODEL = "facebook/dinov2-small"
MODEL_TYPES = ("dinov2", "dinov2_with_registers")
GRID = (12, 16)  # rows and columns of patches; frames of any aspect ratio are squeezed to it
MEAN, STD = np.array([123.675, 116.28, 103.53], np.float32), np.array([58.395, 57.12, 57.375], np.float32)
CHUNK_ROWS = 16
FRAMES_PER_READ = 256


class PatchesRecipe(FeatureRecipe):
    """DINOv2 patch tokens (Oquab et al., TMLR 2024) of one thumbnail per second.

    model     a DINOv2 model: OWNER/NAME on the Hugging Face Hub, or a folder in a `weights` directory
    weights   defaults to the model's pretrained weights; `random` initialises them randomly, for tests only
    seed      seed for random weights
    channels  maximum values per token; a fixed random projection shortens longer tokens and roughly keeps their angles
    precision  `auto` is `tf32` on a GPU, and `float32` on a CPU; or `float32` or `tf32`
    """

    kind: ClassVar[str] = PATCHES
    backend: ClassVar[str] = "dinov2"
    image_arrays: ClassVar[tuple[str, ...]] = ()
    uses_gpu: ClassVar[bool] = True
    decodes: ClassVar[bool] = False
    reads: ClassVar[tuple[str, ...]] = ("motion",)
    worker: ClassVar[str] = "features.extract.patches.recipe:PatchExtractor"

    motion: MotionRecipe
    model: Weights
    weights: Weights | None = None
    seed: int = 0
    channels: int = Field(128, ge=8, le=4096)
    precision: Float32Precision = "auto"

    @classmethod
    def _expand_name(cls, name: str) -> dict[str, Any]:
        require_known(PATCHES, [name], [cls.backend], "preset")
        return {}

    @classmethod
    def resolve(cls, choice: str | Mapping[str, Any], context: Context) -> PatchesRecipe:
        """Build the recipe from `dinov2` or a mapping such as `{model: facebook/dinov2-base}`."""
        entry = {"model": DEFAULT_MODEL, **(cls._expand_name(choice) if isinstance(choice, str) else choice)}
        require_known(PATCHES, entry, option_names(cls))
        motion = context.recipes.get("motion")
        if not isinstance(motion, MotionRecipe) or not motion.thumbnails:
            raise ConfigError(
                "the feature 'patches' needs the thumbnails of 'motion'; set 'motion: {backend: dis, thumbnails: 120}'"
            )
        fields = huggingface.resolve_hub_model(PATCHES, entry, context.weights)
        model = fields["model"]
        if not is_placeholder(model) and huggingface.read_model_config(model).get("model_type") not in MODEL_TYPES:
            raise ConfigError(f"patches: {model.name} is not a DINOv2 model; choose one such as {DEFAULT_MODEL}")
        return validate_options(cls, PATCHES, {**entry, **fields, "motion": motion})

    @property
    def untrained(self) -> bool:
        """Whether the weights are random."""
        return self.weights is None

    def estimated_seconds(self, height: int, width: int) -> float:
        """Estimate the CPU seconds per frame: one image per second is embedded."""
        return PATCHES_SECONDS / (self.motion.frames.fps or 25)

    def estimated_frame_seconds(self, height: int, width: int, speedup: float = 1.0) -> float:
        """Estimate the time of the network alone, which reads stored thumbnails."""
        return self.estimated_seconds(height, width) / speedup

    def estimated_bytes(self, frames: int, height: int, width: int) -> int:
        """Estimate the size as one byte per value."""
        return int(np.ceil(frames / (self.motion.frames.fps or 25)) * np.prod(GRID) * self.channels)


class PatchExtractor(Extractor):
    """Embeds the patches of one thumbnail per second."""

    def __init__(self, recipe: PatchesRecipe, machine: Machine) -> None:
        from features.extract.runtime.networks import NumpyRunner

        network = huggingface.build_hub_model("AutoModel", recipe.model, recipe.weights, recipe.seed).to(machine.device)
        self.recipe, self.size = recipe, [network.config.patch_size * count for count in GRID[::-1]]
        self.channels = min(recipe.channels, network.config.hidden_size)
        # The class token and any registers come first.
        self.network = NumpyRunner(
            lambda images: network(pixel_values=images).last_hidden_state[:, -GRID[0] * GRID[1] :],
            machine.device,
            recipe.precision,
        )

    def extract(self, video: VideoInput, out: ArtifactWriter, progress: Progress) -> None:
        """Write int8 `patches` (images, 12, 16, channels) and `start` (images,), their frames; see `read_patches`."""
        out.add(ArraySpec(PATCHES, "int8", (*GRID, self.channels), CHUNK_ROWS, ("image", "row", "column", "channel")))
        out.add(ArraySpec(START, "int64", (), 4096, ("image",)))
        clock = exact_seconds(video.index)[video.numbers] + CLOCK_TOLERANCE
        # A chunk of a stream that begins late in a second leaves that second to the chunk before it.
        seconds, previous = np.floor(clock), np.floor(clock[0] - 0.5)
        for start in range(0, video.frames, FRAMES_PER_READ):
            stop = min(start + FRAMES_PER_READ, video.frames)
            for frame, image in zip(*read_thumbnails(video.upstream["motion"], slice(start, stop)), strict=True):
                if seconds[frame] > previous:
                    previous = seconds[frame]
                    out.append(PATCHES, self._embed(image)[None])
                    out.append(START, np.array([frame], np.int64))
            progress(stop)

    def _embed(self, image: np.ndarray) -> np.ndarray:
        """Return the quantised tokens of an RGB image. It is a batch of its own, so its neighbours cannot affect it."""
        pixels = (cv2.resize(image, self.size, interpolation=cv2.INTER_CUBIC) - MEAN) / STD
        tokens = self.network(pixels.transpose(2, 0, 1)[None]).reshape(*GRID, -1)
        if tokens.shape[-1] > self.channels:
            tokens = tokens @ _projection(tokens.shape[-1], self.channels)
        return quantise(tokens)


@cache
def _projection(inputs: int, outputs: int) -> np.ndarray:
    """Return a fixed random matrix (inputs, outputs) with orthonormal columns."""
    # NumPy guarantees the stream of RandomState across versions, but not that of Generator.
    basis, triangle = np.linalg.qr(np.random.RandomState(0).standard_normal((inputs, outputs)))
    return np.asarray(basis * np.sign(np.diag(triangle)), np.float32)
