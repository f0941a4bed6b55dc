"""Each model's training step in its plain formulation: eager PyTorch with its defaults, and the data on the device."""

from collections.abc import Callable
from functools import partial
from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional

from bench import stgnf
from bench.gpu.settings import Settings
from features.models.arnet.network import init_random as init_arnet
from features.models.lad.model import compute_losses as lad_losses
from features.models.lad.network import SCORES_PER_CLIP, LadNetwork
from features.models.lbrspr.network import FLOW_CHANNELS, PATCH_SIZE, RGB_CHANNELS, AutoEncoders
from features.models.lbrspr.self_paced import self_paced_weights
from features.models.rtfm.model import compute_losses as rtfm_losses
from features.models.rtfm.network import init_random as init_rtfm
from features.models.stgnf.network import NormalisingFlow

# Clips and crops of each training video. AR-Net's are about those of a video of ShanghaiTech.
BAG_SHAPES = {"arnet": (64, 1), "rtfm": (32, 10), "lad": (32, 1)}
Step = Callable[[int], Any]


def with_adam(network: nn.Module, loss_of: Callable[[int], Tensor], recipe: Any) -> Step:
    decay = getattr(recipe, "weight_decay", 0)
    optimiser = torch.optim.Adam(network.parameters(), recipe.learning_rate, weight_decay=decay)

    def step(number: int) -> None:
        optimiser.zero_grad()
        loss_of(number).backward()
        optimiser.step()

    return step


def stgnf_step(settings: Settings, recipe: Any) -> Step:
    windows = torch.from_numpy(stgnf.random_windows(recipe.seg_len)).to(settings.device)
    return stgnf.graph_matrix(NormalisingFlow(recipe.seg_len).state_dict(), recipe.seg_len, windows)


def lbrspr_step(settings: Settings, recipe: Any) -> Step:
    network = AutoEncoders(use_flow=True).to(settings.device)
    frames = torch.rand(recipe.batch, RGB_CHANNELS, PATCH_SIZE, PATCH_SIZE, device=settings.device)
    flow = torch.randn(recipe.batch, FLOW_CHANNELS, PATCH_SIZE, PATCH_SIZE, device=settings.device)
    squared = partial(functional.mse_loss, reduction="none")

    def loss_of(number: int) -> Tensor:
        with torch.no_grad():
            scores = squared(network.eval().raw_ae(frames), frames).sum((1, 2, 3))
        weights = self_paced_weights(scores, number, recipe.shrink_rate)[:, None, None, None]

        reconstructed, predicted = network.train()(frames)
        return (weights * squared(reconstructed, frames)).mean() + (weights * squared(predicted, flow)).mean()

    return with_adam(network, loss_of, recipe)


def arnet_step(settings: Settings, recipe: Any) -> Step:
    network = init_arnet(recipe, settings.sizes.channels).to(settings.device)
    half = recipe.sample_size
    length, _ = BAG_SHAPES["arnet"]
    clips = torch.rand(2 * half, length, settings.sizes.channels, device=settings.device)
    labels = (torch.arange(2 * half, device=settings.device) < half).float()

    def loss_of(number: int) -> Tensor:
        scores = network(clips)
        top = scores.topk(length // recipe.k, dim=1).values
        mil = functional.binary_cross_entropy(top, labels[:, None].expand_as(top))
        return recipe.dmil_weight * mil + recipe.centre_weight * scores[half:].var(dim=1).mean()

    return with_adam(network, loss_of, recipe)


def rtfm_step(settings: Settings, recipe: Any) -> Step:
    network = init_rtfm(settings.sizes.channels, recipe).to(settings.device)
    _, crops = BAG_SHAPES["rtfm"]
    videos = torch.rand(2 * recipe.sample_size, crops, recipe.segments, settings.sizes.channels, device=settings.device)
    return with_adam(network, lambda number: rtfm_losses(network(videos), recipe)[0], recipe)


def lad_step(settings: Settings, recipe: Any) -> Step:
    network = LadNetwork(settings.sizes.channels, 2, recipe).to(settings.device)
    count = 2 * recipe.sample_size
    windows = torch.rand(count, recipe.max_seqlen, settings.sizes.channels, device=settings.device)
    classes = torch.arange(count, device=settings.device) % 2
    labels = classes[:, None, None].expand(count, recipe.max_seqlen, SCORES_PER_CLIP).float()
    return with_adam(network, lambda number: lad_losses(*network(windows), classes, labels, recipe)[0], recipe)


PLAIN_STEPS = {"stgnf": stgnf_step, "lbrspr": lbrspr_step, "arnet": arnet_step, "rtfm": rtfm_step, "lad": lad_step}
