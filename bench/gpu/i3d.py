"""I3D alone, from float32 crops on the device to their features there, beside the plain module."""

import math
from collections.abc import Callable
from functools import cache, partial
from typing import Any

import numpy as np
import torch
from torch import Tensor

from bench.gpu.inputs import scene, untrained_entry
from bench.gpu.networks import Comparison, Run, compile_part, peer_mode
from bench.gpu.settings import Case, Settings
from features.extract.clips.networks.inception import InceptionI3d, average_pool
from features.extract.clips.networks.inception_embedder import load_embedder
from features.extract.clips.recipe import ClipsRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.runtime.devices import configure_machine, inference
from features.extract.runtime.networks import init_random
from features.recipe import Context

CLIP_FRAMES = 16
Embed = Callable[[Tensor], Tensor]


def cut_crops(clips: Tensor, side: int, crops: int) -> Tensor:
    """Map uint8 clips (n, 16, height, width, 3) to one or ten crops each, float32 (n * crops, 3, 16, side, side)."""
    bottom = clips.shape[2] - side
    right = clips.shape[3] - side
    corners = [(round(bottom / 2), round(right / 2))]
    if crops == 10:
        corners = [(0, 0), (0, right), (bottom, 0), (bottom, right), *corners]

    views = [clips, clips.flip(3)] if crops == 10 else [clips]
    parts = [view[:, :, top : top + side, left : left + side] for view in views for top, left in corners]
    return torch.stack(parts, 1).flatten(0, 1).permute(0, 4, 1, 2, 3).contiguous() / 127.5 - 1


def plain_i3d(settings: Settings, recipe: Any, peer: str) -> Embed:
    """Return the module without any of the product's optimisations, as one of the peers."""
    layout = torch.contiguous_format if peer == "documented" else torch.channels_last_3d
    network = init_random(lambda: InceptionI3d(3, recipe.variant), recipe.seed).layers()
    network.to(settings.device, memory_format=layout)

    def forward(crops: Tensor) -> Tensor:
        maps = network(crops.contiguous(memory_format=layout))
        return average_pool(maps.float(), recipe.pooling).mean(1)

    function = compile_part(settings, forward) if peer == "compiled" else forward

    def embed(crops: Tensor) -> Tensor:
        with peer_mode(settings, peer):
            return function(crops)

    return embed


def our_i3d(settings: Settings, recipe: Any) -> Embed:
    runner = load_embedder(recipe, "rgb", None, settings.device)

    def embed(crops: Tensor) -> Tensor:
        with inference(runner.device.type, runner.precision):
            return runner.function(crops)

    return embed


def synthetic_batches(settings: Settings, side: int, crops: int, batch: int) -> list[Tensor]:
    """Return the fewest whole batches that hold whole clips."""
    count = math.lcm(crops, batch) // crops
    frames = np.stack(list(scene((side * 3 // 2, side * 8 // 7), count * CLIP_FRAMES)))
    clips = torch.from_numpy(frames).to(settings.device).unflatten(0, (count, CLIP_FRAMES))
    return [part.clone() for part in cut_crops(clips, side, crops).split(batch)]


def cases(settings: Settings) -> dict[str, Case]:
    machine = configure_machine(settings.device, torch.get_num_threads())
    entry = untrained_entry(settings, "clips")
    context = Context("folder", (), {"frames": FramesRecipe()})
    shipped = ClipsRecipe.resolve(entry, context).source
    batch = shipped.batch_size(machine, CLIP_FRAMES) if settings.on_gpu else 2

    # Both numbers of crops have the same batches' shape, so they share the networks and one compilation.
    @cache
    def ours(precision: str) -> Embed:
        return our_i3d(settings, ClipsRecipe.resolve(entry | {"precision": precision}, context).source)

    peers = cache(partial(plain_i3d, settings, shipped))

    def on_batches(load: Callable[[str], Embed], batches: list[Tensor], name: str) -> Run:
        embed = load(name)
        return lambda: [embed(crops) for crops in batches]

    found = {}
    for label, crops in (("one crop", 1), ("ten crops", 10)):
        batches = synthetic_batches(settings, shipped.view.side, crops, batch)
        clips = len(batches) * batch // crops
        loaders = [partial(on_batches, load, batches) for load in (ours, peers)]
        for name, case in Comparison(settings, "clip", clips, *loaders).cases(shipped).items():
            found[f"{label}: {name}"] = case
    # cuDNN's search comes last, when the other groups are quiet.
    return dict(sorted(found.items(), key=lambda entry: entry[0].endswith(("compiled", "autocast"))))
