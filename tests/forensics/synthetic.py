"""A synthetic video, and its features from a small network under different extraction settings."""

from dataclasses import dataclass, replace

import numpy as np
import torch
from torch import nn

from features.extract.clips.preprocessing.transforms import make_crops
from features.extract.clips.preprocessing.view import CropOrder
from features.forensics.compare.clips import ClipSet
from features.video.windows import TailPolicy, clip_windows

CHANNELS = 256
FRAMES = 16 * 20 + 5


@dataclass(frozen=True)
class Settings:
    """Feature extraction settings.

    checkpoint  seed of the weights
    eps         BatchNorm epsilon
    mean, std   the input is (value - mean) / std
    crops       `whole`, or a ten-crop order
    mirrored    whether frames are flipped horizontally
    frames      indices of the frames to use, in order
    """

    checkpoint: int = 0
    eps: float = 1e-3
    mean: float = 127.5
    std: float = 127.5
    crops: CropOrder = "whole"
    mirrored: bool = False
    frames: tuple[int, ...] = tuple(range(FRAMES))
    tail: TailPolicy = "drop"


def synthetic_video(seed: int = 0, frames: int = FRAMES) -> np.ndarray:
    """Return uint8 (frames, 28, 36, 3): textured patches that fade in and out independently."""
    random = np.random.default_rng(seed)
    ground = random.normal(0, 1, (28, 36, 3))
    patches = np.random.default_rng(99).normal(0, 1, (20, 7, 7, 3))
    steps = random.normal(0, 1, (20, frames + 60))
    weights = np.stack([np.convolve(row, np.hanning(40), "valid")[:frames] / 4 for row in steps])
    video = np.empty((frames, 28, 36, 3), np.uint8)
    for frame in range(frames):
        shown = (weights[:, frame, None, None, None] * patches).reshape(4, 5, 7, 7, 3)
        image = ground + np.pad(shown.transpose(0, 2, 1, 3, 4).reshape(28, 35, 3), ((0, 0), (0, 1), (0, 0)))
        video[frame] = (127 + 40 * image).clip(0, 255)
    return video


class Network(nn.Module):
    """A miniature I3D: two convolutions with BatchNorm and ReLU, then global average pooling."""

    def __init__(self, way: Settings, planes: int = 3) -> None:
        super().__init__()
        torch.manual_seed(way.checkpoint)
        self.layers = nn.Sequential(
            nn.Conv3d(planes, 32, (3, 5, 5), stride=2, padding=(1, 2, 2), bias=False),
            nn.BatchNorm3d(32, eps=way.eps),
            nn.ReLU(),
            nn.Conv3d(32, CHANNELS, 3, stride=2, padding=1, bias=False),
            nn.BatchNorm3d(CHANNELS, eps=way.eps),
            nn.ReLU(),
        )
        for layer in self.layers:
            if isinstance(layer, nn.BatchNorm3d):
                nn.init.uniform_(layer.running_mean, -0.2, 0.2)
                nn.init.uniform_(layer.running_var, 0.05, 0.15)
                nn.init.uniform_(layer.weight, 0.5, 1.5)
                nn.init.uniform_(layer.bias, -0.5, 0.2)
        self.eval()

    @torch.no_grad()
    def forward(self, clips: torch.Tensor) -> torch.Tensor:
        return self.layers(clips).mean(dim=(2, 3, 4))


def features(pixels: np.ndarray, way: Settings | None = None, **changes: object) -> np.ndarray:
    """Return float32 features (clips, crops, channels) of an array (frames, height, width, planes)."""
    way = replace(way or Settings(), **changes)
    seen = ((pixels[list(way.frames)].astype(np.float32) - way.mean) / way.std).transpose(0, 3, 1, 2)
    seen = seen[..., ::-1] if way.mirrored else seen
    network = Network(way, pixels.shape[3])
    cut = clip_windows(len(seen), 16, 16, way.tail)
    parts = make_crops(way.crops, *seen.shape[2:], None if way.crops == "whole" else 20)
    rows = []
    for clip in range(len(cut)):
        shown = np.stack([part.of(seen[cut.frames(clip)]) for part in parts]).swapaxes(1, 2)
        rows.append(network(torch.from_numpy(shown.copy())).numpy())
    return np.stack(rows)


def clip_sets(one: np.ndarray, other: np.ndarray, **known: int) -> tuple[ClipSet, ClipSet]:
    """Wrap two arrays as clip sets named a and b."""
    return ClipSet("a", one, **known), ClipSet("b", other)
