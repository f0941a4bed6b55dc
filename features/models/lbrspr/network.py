"""The LBR-SPR autoencoders, with the parameter names and shapes of yuguangnudt/LBR_SPR @420d334, model/cae.py.

One autoencoder reconstructs a cube of five RGB frames. An optional second one predicts the five flow fields from the
same frames. Neither has skip connections; the bottleneck is 4x4 with 256 channels.
"""

import tempfile
from collections import OrderedDict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import numpy as np
import torch
from torch import Tensor, nn

from features.errors import SourceError
from features.extract.runtime.devices import exact
from features.models.base import Features
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.networks import Precision, products
from features.store.artifact import Artifact

PATCH = 32
RGB_CHANNELS = 15
FLOW_CHANNELS = 10


def named(**layers: nn.Module) -> nn.Sequential:
    """Build a `Sequential` with named layers, to match the reference state dict."""
    return nn.Sequential(OrderedDict(layers))


def double_conv(channels_in: int, channels_out: int) -> nn.Sequential:
    """Build two 3x3 convolutions with bias, each followed by batch norm and ReLU."""
    layers: list[nn.Module] = []
    for channels in (channels_in, channels_out):
        layers += [nn.Conv2d(channels, channels_out, 3, padding=1), nn.BatchNorm2d(channels_out), nn.ReLU(inplace=True)]
    return named(conv=nn.Sequential(*layers))


def down(channels: int) -> nn.Sequential:
    """Build an encoder block: 2x max pooling, then a double convolution that doubles the channels."""
    return named(mpconv=nn.Sequential(nn.MaxPool2d(2), double_conv(channels, 2 * channels)))


def up(channels: int) -> nn.Sequential:
    """Build a decoder block: a 2x transposed convolution, then a double convolution that halves the channels."""
    upsample = nn.ConvTranspose2d(channels, channels, 3, stride=2, padding=1, output_padding=1)
    return named(up=upsample, conv=double_conv(channels, channels // 2))


def auto_encoder(channels_out: int, width: int = 32) -> nn.Sequential:
    """Build an autoencoder from (n, 15, 32, 32) to (n, channels_out, 32, 32), with `width` base channels."""
    return nn.Sequential(
        named(conv=double_conv(RGB_CHANNELS, width)),
        *(down(factor * width) for factor in (1, 2, 4)),
        *(up(factor * width) for factor in (8, 4, 2)),
        named(conv=nn.Conv2d(width, channels_out, 1)),
    )


class AutoEncoders(nn.Module):
    """The LBR-SPR network: `raw_ae` reconstructs the frames, and the optional `of_ae` predicts their flow."""

    def __init__(self, use_flow: bool) -> None:
        super().__init__()
        self.use_flow = use_flow
        self.raw_ae = auto_encoder(RGB_CHANNELS)
        if use_flow:
            self.of_ae = auto_encoder(FLOW_CHANNELS)

    def forward(self, frames: Tensor) -> tuple[Tensor, Tensor | None]:
        """Map frames (n, 15, 32, 32) in 0..1 to their reconstruction and the flow (n, 10, 32, 32) or None."""
        return self.raw_ae(frames), self.of_ae(frames) if self.use_flow else None


def cube_errors(out: Tensor, target: Tensor) -> Tensor:
    """Return each cube's sum of squared errors over all channels and pixels, float32 (n,)."""
    return (out - target).square().sum(dim=(1, 2, 3))


Errors = tuple[Tensor, Tensor | None]


class Engine:
    """Runs the network on a device, under autocast if `precision` is `bfloat16`. The network stays in train mode."""

    def __init__(self, network: AutoEncoders, device: torch.device, precision: Precision) -> None:
        self.device = device
        network.to(device)
        # Convolutions are fastest with channels last.
        self.network = cast(AutoEncoders, network.to(memory_format=torch.channels_last)).train()  # type: ignore[call-overload]
        self._precision = precision

    def train_errors(self, frames: Tensor, flow: Tensor | None) -> Errors:
        """Compute the frame and flow errors (n,) with gradients. The flow error is None without `flow`."""
        with products(self._precision, self.device):
            reconstructed = self.network.raw_ae(frames)
            predicted = None if flow is None else self.network.of_ae(frames)
        raw = cube_errors(reconstructed.float(), frames)
        return raw, None if predicted is None or flow is None else cube_errors(predicted.float(), flow)

    @exact()
    @torch.no_grad()
    def eval_errors(self, frames: Tensor, flow: Tensor | None) -> Errors:
        """Compute the frame and flow errors (n,) in eval mode, without gradients."""
        self.network.eval()
        errors = self.train_errors(frames, flow)
        self.network.train()
        return errors


NO_FLOW = -32768
# Cubes are held in memory up to this size. Larger sets go to a memory-mapped temporary file.
MEMORY_BYTES = 4 * 2**30
READ_ROWS = 1024


@dataclass(frozen=True)
class Samples:
    """The cubes of one or more videos, in the channels-last layout of the network input.

    The reference loader transposes every sample in every epoch. Here that is done once, so a batch only needs indexing
    and scaling.

    frames   uint8 (n, 32, 32, 15): channel 3 t + c, with the oldest frame first and c = blue, green, red
    flow     int16 (n, 32, 32, 10) as stored: channel 2 t + c, with c = x, y; None without flow
    factors  float32 (n, 2): x and y scale from stored values to pixels at the flow's working resolution, the unit of
             the reference code
    blocks   int64 (n, 2): row and column of each cube's block
    """

    frames: np.ndarray
    flow: np.ndarray | None
    factors: np.ndarray
    blocks: np.ndarray

    def __len__(self) -> int:
        return len(self.frames)

    def batch(self, rows: np.ndarray, device: torch.device) -> tuple[Tensor, Tensor | None]:
        """Return frames (n, 15, 32, 32) in 0..1 and flow (n, 10, 32, 32), as channels-last float32 tensors."""
        frames = torch.from_numpy(self.frames[rows]).to(device).to(torch.float32).div_(255)
        if self.flow is None:
            return frames.permute(0, 3, 1, 2), None
        flow = torch.from_numpy(self.flow[rows]).to(device).to(torch.float32)
        factors = torch.from_numpy(self.factors[rows]).to(device).repeat(1, FLOW_CHANNELS // 2)
        return frames.permute(0, 3, 1, 2), flow.mul_(factors[:, None, None]).permute(0, 3, 1, 2)

    def rows_of(self, block: tuple[int, int]) -> np.ndarray:
        """Return the indices of the cubes in one block, int64."""
        return np.flatnonzero((self.blocks == block).all(axis=1))


def frame_rows(cubes: np.ndarray) -> np.ndarray:
    """Rearrange RGB cubes, uint8 (n, 5, 32, 32, 3), to stacked BGR channels (n, 32, 32, 15)."""
    bgr = cubes[..., ::-1].transpose(0, 2, 3, 1, 4)
    return np.ascontiguousarray(bgr).reshape(len(cubes), PATCH, PATCH, RGB_CHANNELS)


def flow_rows(cubes: np.ndarray) -> np.ndarray:
    """Rearrange flow cubes, int16 (n, 5, 2, 32, 32), to stacked channels (n, 32, 32, 10)."""
    last = cubes.transpose(0, 3, 4, 1, 2)
    return np.ascontiguousarray(last).reshape(len(cubes), PATCH, PATCH, FLOW_CHANNELS)


def block_of(boxes: np.ndarray, height: int, width: int, blocks: tuple[int, int]) -> np.ndarray:
    """Return the row and column, int64 (n, 2), of the block that contains the centre of each box (n, 4).

    Boxes are x1, y1, x2, y2. As in yuguangnudt/LBR_SPR @420d334, utils.py, the block is int(cy / (h / rows)), int(cx /
    (w / columns)). A centre outside the frame is assigned to the nearest block.
    """
    if len(boxes) == 0:
        return np.zeros((0, 2), np.int64)
    x, y = (boxes[:, 0] + boxes[:, 2]) / 2, (boxes[:, 1] + boxes[:, 3]) / 2
    indices = np.stack([y / (height / blocks[0]), x / (width / blocks[1])], axis=1).astype(np.int64)
    return indices.clip(0, np.array(blocks) - 1)


def load(videos: Sequence[Features], recipe: LbrsprRecipe, folder: Path, memory: int = MEMORY_BYTES) -> Samples:
    """Load all cubes of the videos into memory or, above `memory` bytes, into a temporary file in `folder`."""
    total = sum(video.open("cubes")["cubes"].shape[0] for video in videos)
    samples = _allocate(total, recipe, folder, memory)
    start = 0
    for video in videos:
        with video.open("cubes") as cubes:
            for part in read(cubes, recipe, video.source):
                _copy_into(samples, start, part)
                start += len(part)
    assert start == total
    return samples


def read(cubes: Artifact, recipe: LbrsprRecipe, source: str) -> Iterator[Samples]:
    """Iterate over the cubes of one video in chunks.

    Raises SourceError if the flow has missing values, or if the artifact lacks the frame size or flow grid.
    """
    boxes = cubes.table("boxes").values[:, :4]
    blocks = np.zeros((len(boxes), 2), np.int64)
    if recipe.blocks != (1, 1):
        height, width = _require_statistic(cubes, "frame_size", source)
        blocks = block_of(boxes, height, width, recipe.blocks)
    factors = flow_factors(cubes, source) if recipe.use_flow else np.ones(2, np.float32)
    for start in range(0, len(boxes), READ_ROWS):
        rows = slice(start, min(start + READ_ROWS, len(boxes)))
        flow = flow_rows(cubes.raw("flow_cubes")[rows]) if recipe.use_flow else None
        if flow is not None and (flow == NO_FLOW).any():
            raise SourceError(f"video {source[:12]}: its flow cubes have missing values; recompute its flow")
        n = rows.stop - rows.start
        yield Samples(frame_rows(cubes.raw("cubes")[rows]), flow, np.tile(factors, (n, 1)), blocks[rows])


def flow_factors(cubes: Artifact, source: str) -> np.ndarray:
    """Return the x and y scale from stored flow values to pixels at the flow's working resolution, float32 (2,)."""
    grid = _require_statistic(cubes, "flow_grid", source)
    return np.array([grid["x"], grid["y"]], np.float32) * np.float32(cubes.raw("flow_cubes").attrs["scale_factor"])


def _require_statistic(cubes: Artifact, name: str, source: str) -> Any:
    if name not in cubes.meta["statistics"]:
        raise SourceError(f"video {source[:12]}: its cubes have no {name} statistic; recompute them")
    return cubes.meta["statistics"][name]


def _allocate(n: int, recipe: LbrsprRecipe, folder: Path, memory: int) -> Samples:
    row = PATCH * PATCH * (RGB_CHANNELS + (2 * FLOW_CHANNELS if recipe.use_flow else 0))
    mapped = folder if n * row > memory else None
    frames = _allocate_array(n, RGB_CHANNELS, np.uint8, mapped)
    flow = _allocate_array(n, FLOW_CHANNELS, np.int16, mapped) if recipe.use_flow else None
    return Samples(frames, flow, np.empty((n, 2), np.float32), np.empty((n, 2), np.int64))


def _allocate_array(n: int, channels: int, dtype: Any, folder: Path | None) -> np.ndarray:
    shape = (n, PATCH, PATCH, channels)
    if folder is None:
        return np.empty(shape, dtype)
    # The file is anonymous, so nothing is left behind if training is killed.
    with tempfile.TemporaryFile(dir=folder) as file:
        return np.memmap(file, dtype, "w+", shape=shape)


def _copy_into(samples: Samples, start: int, part: Samples) -> None:
    rows = slice(start, start + len(part))
    samples.frames[rows] = part.frames
    samples.factors[rows] = part.factors
    samples.blocks[rows] = part.blocks
    if samples.flow is not None:
        assert part.flow is not None
        samples.flow[rows] = part.flow
