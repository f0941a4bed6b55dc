"""Verification of weights files against reference features of a sample video.

The reference features were computed on a GPU by the authors of v-iashin/video_features, and were in that repository
before commit b21f330.
"""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from features.datasets.base import Video
from features.errors import ConfigError
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import concatenate_rows
from features.extract.feature import Machine, VideoInput
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.precision import in_float32
from features.recipe import Context
from features.registry import did_you_mean
from features.video.reading import make_index

SAMPLE_VIDEO = "v_GGSY1Qvo990.mp4"
# Two of the authors' runs agree to 2e-6, or to about 1e-3 with and without TF32. Different resizing exceeds 1e-2.
MAX_DIFFERENCE, MIN_COSINE = 1e-2, 0.9999


@dataclass(frozen=True)
class ReferenceFeatures:
    """Reference features of the sample video.

    weights  name of the weights file that produced them
    choice   the config entry that reproduces them, without weights
    file     name of the file that holds them, in the array named by `array`
    """

    weights: str
    choice: dict[str, Any]
    file: str
    array: str = "rgb"


REFERENCES = {
    "i3d_rgb": ReferenceFeatures(
        "i3d_rgb.pt", {"preset": "video_features"}, "i3d__v_GGSY1Qvo990_rgb_raft_None_None_None.npz"
    ),
    "r2plus1d": ReferenceFeatures(
        "r2plus1d_18-91a641e6.pth",
        {"preset": "r2plus1d"},
        "r21d__v_GGSY1Qvo990_r2plus1d_18_16_kinetics_None_None_None.npz",
        "r21d",
    ),
    "clip": ReferenceFeatures("ViT-B-32.pt", {"preset": "clip"}, "clip__v_GGSY1Qvo990_ViT-B_32_1_None.npz", "clip"),
}


@dataclass(frozen=True)
class ReferenceComparison:
    """The result of comparing computed features with reference features.

    clips    number of computed clips and of reference clips
    cosine   minimum cosine similarity to the reference; NaN if the clip or channel counts differ
    largest  maximum absolute difference, or NaN
    scale    mean absolute value of the reference
    """

    name: str
    clips: tuple[int, int]
    cosine: float
    largest: float
    scale: float

    @property
    def same(self) -> bool:
        """Whether the features match the reference, up to numerical differences between machines."""
        return self.cosine >= MIN_COSINE and self.largest <= MAX_DIFFERENCE


def verify_weights(name: str, weights: Path, reference: Path, machine: Machine) -> ReferenceComparison:
    """Compute the sample video's features with the files in `weights` and compare them with those in `reference`.

    Raises ConfigError if the name or the directory has no reference, and WeightsError if the weights are missing.
    """
    if name not in REFERENCES:
        available = ", ".join(REFERENCES)
        raise ConfigError(f"no reference for weights {name!r}{did_you_mean(name, REFERENCES)}; available: {available}")
    entry = REFERENCES[name]
    recipe = reference_recipe(entry, weights)
    for path in (reference / SAMPLE_VIDEO, reference / entry.file):
        if not path.is_file():
            raise ConfigError(f"{path} does not exist; pass the directory of the reference features with --reference")
    with np.load(reference / entry.file, allow_pickle=False) as arrays:
        expected = np.asarray(arrays[entry.array], np.float64)
    return compare_features(
        name, compute_features(reference / SAMPLE_VIDEO, recipe, machine).astype(np.float64), expected
    )


def compute_features(path: Path, recipe: ClipsRecipe, machine: Machine) -> np.ndarray:
    """Compute the first crop's float32 (clips, channels) features of a video file, without a store."""
    video = VideoInput(Video(path.name, path, "test"), make_index(path), recipe.frames.sampling, {}, None)
    backend = in_float32(recipe.source).load(machine)  # so that one tolerance serves every device
    return concatenate_rows(list(backend.clips(video, lambda frames: None))).features[:, 0]


def reference_recipe(reference: ReferenceFeatures, weights: Path) -> ClipsRecipe:
    """Return the recipe that reproduces the reference features."""
    context = Context("reference", (weights,), {"frames": FramesRecipe.resolve("native")})
    return ClipsRecipe.resolve({**reference.choice, "weights": reference.weights}, context)


def compare_features(name: str, found: np.ndarray, expected: np.ndarray) -> ReferenceComparison:
    """Compare computed features (clips, channels) with reference features of the same layout."""
    clips = (len(found), len(expected))
    scale = float(np.abs(expected).mean())
    if found.shape != expected.shape:
        return ReferenceComparison(name, clips, float("nan"), float("nan"), scale)
    norms = np.linalg.norm(found, axis=1) * np.linalg.norm(expected, axis=1)
    cosines = (found * expected).sum(axis=1) / np.maximum(norms, np.finfo(np.float64).tiny)
    return ReferenceComparison(name, clips, float(cosines.min()), float(np.abs(found - expected).max()), scale)
