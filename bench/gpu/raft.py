"""RAFT alone, from uint8 frames in host memory to float32 flow there, beside torchvision's model."""

import math
from collections.abc import Callable
from functools import partial
from typing import Any

import numpy as np
import torch
from torch import Tensor
from torch.nn import functional

from bench.gpu.inputs import raft_weights, scene, untrained_entry
from bench.gpu.networks import Comparison, Run, compile_part, peer_mode
from bench.gpu.settings import Case, Settings
from bench.gpu.timing import synchronise
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import configure_machine
from features.extract.runtime.torchvision_shim import import_torchvision
from features.recipe import Context

STRIDE = 8
LEVELS = 4
MAX_PEER_BATCH = 8
# cuDNN's `grid_sample` rejects a larger batch, and torchvision gives it one entry for each cell of each pair.
MAX_CELLS = 65_535
BYTES_PER_CORRELATION = 10  # torchvision holds the float32 volume twice while it scales it, and then its pyramid
Network = Callable[[Tensor, Tensor], Tensor]


def peer_batch(settings: Settings, height: int, width: int) -> int:
    """Return the most pairs that torchvision can take at once, in half of the card's memory."""
    if not settings.on_gpu:
        return 1
    cells = (height // STRIDE) * (width // STRIDE)
    memory = torch.cuda.get_device_properties(settings.device).total_memory
    fitting = memory // 2 // (BYTES_PER_CORRELATION * cells**2)
    largest = max(1, min(MAX_PEER_BATCH, MAX_CELLS // cells, fitting))
    return 2 ** int(math.log2(largest))


class CompiledRaft:
    """torchvision's modules in three compiled parts, since the unrolled whole takes minutes to compile.

    As if the whole were compiled, only the last flow is upsampled, and no constant comes from the host.
    """

    def __init__(self, settings: Settings, model: Any, iterations: int) -> None:
        self.model = model
        self.iterations = iterations
        self.upsample_flow = import_torchvision("torchvision.models.optical_flow._utils").upsample_flow

        radius = model.corr_block.radius
        steps = torch.arange(-radius, radius + 1.0, device=settings.device)
        self.window = torch.stack(torch.meshgrid(steps, steps, indexing="ij"), -1)
        self.parts = [compile_part(settings, part) for part in (self.encode, self.update, self.upsample)]

    def __call__(self, first: Tensor, second: Tensor) -> Tensor:
        encode, update, upsample = self.parts
        pyramid, hidden, context = encode(first, second)

        count, _, height, width = hidden.shape
        flow = torch.zeros(count, height, width, 2, device=first.device).permute(0, 3, 1, 2)
        for _ in range(self.iterations):
            hidden, flow = update(pyramid, hidden, context, flow)
        return upsample(hidden, flow)

    def encode(self, first: Tensor, second: Tensor) -> tuple[list[Tensor], Tensor, Tensor]:
        rows, columns = self.model.feature_encoder(torch.cat([first, second])).chunk(2)
        _, channels, height, width = rows.shape
        volume = (rows / channels**0.5).flatten(2).mT @ columns.flatten(2)
        pyramid = [volume.view(-1, 1, height, width)]
        for _ in range(LEVELS - 1):
            pyramid.append(functional.avg_pool2d(pyramid[-1], 2))

        context = self.model.context_encoder(first)
        size = self.model.update_block.hidden_state_size
        return pyramid, _channels_last(context[:, :size].tanh()), context[:, size:].relu()

    def update(self, pyramid: list[Tensor], hidden: Tensor, context: Tensor, flow: Tensor) -> tuple[Tensor, Tensor]:
        hidden, change = self.model.update_block(hidden, context, self.look_up(pyramid, flow), flow)
        # With the layouts of the first iteration, one compiled graph serves them all.
        return _channels_last(hidden), _channels_last(flow + change)

    def look_up(self, pyramid: list[Tensor], flow: Tensor) -> Tensor:
        count, _, height, width = flow.shape
        x = flow[:, 0] + torch.arange(width, device=flow.device)
        y = flow[:, 1] + torch.arange(height, device=flow.device)[:, None]

        samples = []
        for level, volume in enumerate(pyramid):
            across = (x.reshape(-1, 1, 1) / 2**level + self.window[..., 0]) / (volume.shape[3] - 1)
            down = (y.reshape(-1, 1, 1) / 2**level + self.window[..., 1]) / (volume.shape[2] - 1)
            grid = 2 * torch.stack([across, down], -1) - 1
            # `grid_sample` would call cuDNN, into which the compiler cannot fuse the volume's cast.
            sampled = torch.grid_sampler_2d(volume.float(), grid, 0, 0, True)
            samples.append(sampled.reshape(count, height, width, -1))
        return torch.cat(samples, -1).permute(0, 3, 1, 2)

    def upsample(self, hidden: Tensor, flow: Tensor) -> Tensor:
        predictor = self.model.mask_predictor
        return self.upsample_flow(flow, None if predictor is None else predictor(hidden))


def _channels_last(maps: Tensor) -> Tensor:
    return maps.contiguous(memory_format=torch.channels_last)


class PlainRaft:
    """torchvision's RAFT as one of the peers, for consecutive frames."""

    def __init__(self, settings: Settings, recipe: Any, peer: str) -> None:
        self.settings = settings
        self.peer = peer
        self.layout = torch.contiguous_format if peer == "documented" else torch.channels_last

        model = getattr(import_torchvision("torchvision.models.optical_flow"), f"raft_{recipe.model}")()
        model.load_state_dict(torch.load(raft_weights(settings, recipe.model)))
        self.model = model.eval().to(settings.device, memory_format=self.layout)
        self.network: Network = lambda first, second: model(first, second, recipe.iterations)[-1]
        if peer == "compiled":
            self.network = CompiledRaft(settings, model, recipe.iterations)

    def __call__(self, frames: Tensor) -> list[Tensor]:
        """Map uint8 frames (n + 1, height, width, 3) to batches of flow, n fields in all, both in host memory."""
        batch = peer_batch(self.settings, *frames.shape[1:3])
        with peer_mode(self.settings, self.peer):
            flows = [self.flow_of(frames[start : start + batch + 1]) for start in range(0, len(frames) - 1, batch)]
        self.model.corr_block.corr_pyramid = []  # gigabytes that would count towards the next case
        synchronise(self.settings)
        return flows

    def flow_of(self, frames: Tensor) -> Tensor:
        if self.settings.on_gpu:
            frames = frames.pin_memory()
        pixels = frames.to(self.settings.device, non_blocking=True).permute(0, 3, 1, 2)
        images = pixels.contiguous(memory_format=self.layout) / 127.5 - 1

        flow = self.network(images[:-1], images[1:]).float()
        on_host = torch.empty(flow.shape, pin_memory=self.settings.on_gpu)
        return on_host.copy_(flow, non_blocking=True)


class LoopedVideo:
    """Our backend on frames that repeat. As in a job, it encodes each once, and keeps the last for the next block."""

    def __init__(self, backend: Any, frames: np.ndarray, kept: dict[str, Any]) -> None:
        self.backend = backend
        self.frames = frames
        self.length = backend._block_length(*frames.shape[1:3])
        self.kept = kept

    def __call__(self) -> list[np.ndarray]:
        if not self.kept:
            last_block = (len(self.frames) - 1) // self.length * self.length
            self.kept["last"] = self.backend.encode(self.frames[last_block:])[-1]

        waits = []
        for start in range(0, len(self.frames), self.length):
            encoded = list(self.backend.encode(self.frames[start : start + self.length]))
            waits.append(self.backend._start_match([self.kept["last"], *encoded[:-1]], encoded))
            self.kept["last"] = encoded[-1]
        return [wait() for wait in waits]


def cases(settings: Settings, model: str, resolution: str) -> dict[str, Case]:
    machine = configure_machine(settings.device, torch.get_num_threads())
    entry = untrained_entry(settings, "flow") | {"model": model, "weights": str(raft_weights(settings, model))}
    context = Context("folder", (), {"frames": FramesRecipe()})
    shipped = FlowRecipe.resolve(entry, context)

    width, height = settings.sizes.frames[resolution]
    batch = peer_batch(settings, height, width)
    block = shipped.load(machine)._block_length(height, width) if settings.on_gpu else 1
    count = 2 * batch * math.ceil(block / batch)  # so that, as in a job, one is prepared while the other runs
    frames = np.stack(list(scene((width, height), count)))
    with_previous = torch.from_numpy(np.concatenate([frames[-1:], frames]))
    kept: dict[str, Any] = {}

    def ours(precision: str) -> Run:
        return LoopedVideo(FlowRecipe.resolve(entry | {"precision": precision}, context).load(machine), frames, kept)

    def peer(name: str) -> Run:
        return partial(PlainRaft(settings, shipped, name), with_previous)

    return Comparison(settings, "pair", count, ours, peer, kept).cases(shipped)
