"""The normalising flow of STG-NF: orhir/STG-NF @edb5f32, models/STG_NF; names and shapes of parameters are published.

A window has two fields, x and y of each joint at each time. Each step of the flow normalises both and swaps them. Then
a small network computes from the first field how to shift and scale the second. Training moves windows of normal
persons to a Gaussian around +R. The negative log-likelihood tells how far a window is from there.

In the published settings every joint is linked with every other, and columns are normalised. So the graph convolution
is the mean over joints, and its result is one time series for each window, not one for each joint. And a 1x1
convolution of one channel followed by batch norm is a straight line. The code uses both facts. They change numbers only
by rounding.
"""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import cast

import numpy as np
import torch
import torch.nn.functional as F  # noqa: N812
from torch import Tensor, nn

from features.errors import WeightsError
from features.extract.pretrained.weights import state_dict_of, torch_content, weights_path
from features.models.stgnf.recipe import StgnfRecipe
from features.utils.safe_read import reading

JOINTS = 18
EPSILON = 1e-6

Fields = tuple[Tensor, Tensor]


class ActNorm(nn.Module):
    """Shifts and scales each field. The first training batch sets both to give mean 0 and variance 1."""

    def __init__(self) -> None:
        super().__init__()
        self.bias = nn.Parameter(torch.zeros(1, 2, 1, 1))
        self.logs = nn.Parameter(torch.zeros(1, 2, 1, 1))
        self.initialised = False

    def forward(self, x: Fields) -> tuple[Fields, Tensor]:
        """(x + bias) exp(logs), and the sum of logs: the log-determinant per joint and time."""
        if not self.initialised:
            assert self.training, "the first batch of training sets it"
            self._initialise(x)
        logs = self.logs.flatten()
        scale, bias = logs.exp().unbind(), self.bias.flatten().unbind()
        return ((x[0] + bias[0]) * scale[0], (x[1] + bias[1]) * scale[1]), logs.sum()

    def inverse(self, z: Fields) -> Fields:
        """The input for which `forward` returns `z`."""
        scale, bias = self.logs.flatten().neg().exp(), self.bias.flatten()
        return z[0] * scale[0] - bias[0], z[1] * scale[1] - bias[1]

    @torch.no_grad()
    def _initialise(self, x: Fields) -> None:
        for channel, field in enumerate(x):
            variance, mean = torch.var_mean(field, correction=0)
            self.bias[0, channel] = -mean
            self.logs[0, channel] = -torch.log(variance.sqrt() + EPSILON)
        self.initialised = True


class Block(nn.Module):
    """The network of a coupling: graph convolution, convolution in time, and a residual except in the first step."""

    def __init__(self, taps: int, residual: bool) -> None:
        super().__init__()
        self.gcn = nn.ModuleDict({"conv": nn.Conv2d(1, 2, 1)})
        self.tcn = nn.Sequential(
            nn.BatchNorm2d(2), nn.ReLU(), nn.Conv2d(2, 2, (taps, 1), padding=(taps // 2, 0)), nn.BatchNorm2d(2)
        )
        self.residual = nn.Sequential(nn.Conv2d(1, 2, 1), nn.BatchNorm2d(2)) if residual else None

    def forward(self, field: Tensor) -> Fields:
        """One field (n, t, joints) to two of this shape, or (n, t, 1) without a residual. No value is below 0."""
        series = self._in_time(field.mean(-1), field.shape[-1])
        if self.residual is None:
            first, second = F.relu(series).unsqueeze(-1).unbind(1)
            return first, second
        conv, norm = self.residual
        slope, offset = _line(conv, norm, field, field.numel())
        first, second = (series + offset[:, None]).unsqueeze(-1).unbind(1)
        return F.relu(torch.addcmul(first, slope[0], field)), F.relu(torch.addcmul(second, slope[1], field))

    def _in_time(self, mean: Tensor, joints: int) -> Tensor:
        """The mean over joints (n, t) to (n, 2, t)."""
        norm, _, conv, last = self.tcn
        assert isinstance(conv, nn.Conv2d) and conv.bias is not None
        slope, offset = _line(self.gcn["conv"], norm, mean, mean.numel() * joints)
        bent = F.relu(mean[:, None] * slope[:, None] + offset[:, None])
        # Batch norm subtracts this bias again, so it needs no gradient.
        mixed = F.conv1d(bent, conv.weight[..., 0], conv.bias.detach(), padding=conv.weight.shape[2] // 2)
        return _normalised(last, mixed, joints)


class Step(nn.Module):
    """One step: normalise, swap, couple. There is one log-determinant for each window (n,)."""

    def __init__(self, taps: int, residual: bool) -> None:
        super().__init__()
        self.actnorm = ActNorm()
        self.block = nn.ModuleList([Block(taps, residual)])

    def forward(self, x: Fields) -> tuple[Fields, Tensor]:
        """Two fields (n, t, joints) to two others, with the log-determinant (n,)."""
        (second, first), logs = self.actnorm(x)
        shift, scale = self._coupling(first)
        entries = first.shape[1] * first.shape[2]
        logdet = scale.log().sum(dim=(1, 2)) * (first.shape[2] / scale.shape[2]) + entries * logs
        return (first, (second + shift) * scale), logdet

    def inverse(self, z: Fields) -> Fields:
        """The input for which `forward` returns `z`, in eval mode."""
        shift, scale = self._coupling(z[0])
        x: Fields = self.actnorm.inverse((z[1] / scale - shift, z[0]))
        return x

    def _coupling(self, field: Tensor) -> Fields:
        shift, raw = self.block[0](field)
        return shift, torch.sigmoid(raw + 2) + EPSILON


class NormalisingFlow(nn.Module):
    """The normalising flow over windows (n, 2, t, joints): channel 0 is x, 1 is y.

    steps    steps of the flow (K of the paper)
    seg_len  rows of a window (t); the convolution in time has t / 2 + 1 taps
    """

    def __init__(self, seg_len: int, steps: int = 8) -> None:
        super().__init__()
        taps = seg_len // 2 + 1
        self.flow = nn.ModuleDict({"layers": nn.ModuleList([Step(taps, k > 0) for k in range(steps)])})

    @property
    def steps(self) -> Iterable[Step]:
        """The steps in their order."""
        return cast(Iterable[Step], self.flow["layers"])

    def forward(self, windows: Tensor) -> tuple[Tensor, Tensor]:
        """z (n, 2, t, joints) and the log-determinant (n,)."""
        fields: Fields = windows[:, 0].contiguous(), windows[:, 1].contiguous()
        total = windows.new_zeros(len(windows))
        for step in self.steps:
            fields, logdet = step(fields)
            total = total + logdet
        return torch.stack(fields, dim=1), total

    def inverse(self, z: Tensor) -> Tensor:
        """The windows (n, 2, t, joints) that `forward` maps to `z`, in eval mode."""
        fields: Fields = z[:, 0], z[:, 1]
        for step in reversed(list(self.steps)):
            fields = step.inverse(fields)
        return torch.stack(fields, dim=1)

    def load(self, parameters: Mapping[str, Tensor]) -> None:
        """Load trained parameters. After that, no batch initialises them."""
        self.load_state_dict(parameters)
        for step in self.steps:
            step.actnorm.initialised = True


def bits(flowed: tuple[Tensor, Tensor], centre: Tensor | float) -> Tensor:
    """(n,): the negative log-likelihood of windows in bits per number, from the output of the flow.

    `centre` (n,), or one number for all, is the centre of the unit Gaussian.

    orhir/STG-NF @edb5f32, models/STG_NF/modules_pose.py, gaussian_likelihood: its variance is 1 + 1e-6.
    """
    z, logdet = flowed
    middle = centre.reshape(-1, 1, 1, 1) if isinstance(centre, Tensor) else centre
    count = z[0].numel()
    squares = (z - middle).square().sum(dim=(1, 2, 3)) / (1 + EPSILON)
    return (0.5 * (squares + count * math.log(2 * math.pi)) - logdet) / (math.log(2) * count)


def _line(conv: nn.Module, norm: nn.Module, field: Tensor, count: int) -> Fields:
    """Slope and offset (2,) of a 1x1 convolution from one channel to two, followed by batch norm.

    `count` is the number of values that `field` represents, including all joints. The published running variance is
    corrected by it.
    """
    assert isinstance(conv, nn.Conv2d) and isinstance(norm, nn.BatchNorm2d) and conv.bias is not None
    weight = conv.weight.flatten()
    if not norm.training:
        factor = norm.weight * torch.rsqrt(_there(norm.running_var) + norm.eps)
        return weight * factor, norm.bias + (conv.bias - _there(norm.running_mean)) * factor
    mean = field.mean()
    centred = (field - mean).flatten()
    variance = centred.dot(centred) / centred.numel()  # five times as fast as torch.var
    # The convolution's bias is part of the mean that batch norm subtracts, so it needs no gradient.
    slope = weight * norm.weight * torch.rsqrt(weight.square() * variance + norm.eps)
    _remember(norm, weight * mean + conv.bias, weight.square() * variance, count)
    return slope, norm.bias - slope * mean


def _normalised(norm: nn.Module, series: Tensor, joints: int) -> Tensor:
    """Batch norm of (n, 2, t), in which every value represents `joints` equal ones."""
    assert isinstance(norm, nn.BatchNorm2d)
    if not norm.training:
        return F.batch_norm(series, norm.running_mean, norm.running_var, norm.weight, norm.bias, eps=norm.eps)
    variance, mean = torch.var_mean(series.detach(), dim=(0, 2), correction=0)
    _remember(norm, mean, variance, series[:, 0].numel() * joints)
    return F.batch_norm(series, None, None, norm.weight, norm.bias, training=True, eps=norm.eps)


@torch.no_grad()
def _remember(norm: nn.BatchNorm2d, mean: Tensor, variance: Tensor, count: int) -> None:
    assert norm.momentum is not None and norm.num_batches_tracked is not None
    _there(norm.running_mean).lerp_(mean, norm.momentum)
    _there(norm.running_var).lerp_(variance * (count / (count - 1)), norm.momentum)
    norm.num_batches_tracked += 1


def _there(buffer: Tensor | None) -> Tensor:
    assert buffer is not None
    return buffer


# Published checkpoints. Reading them runs no code from the file.

PRIOR = "prior_h"
# Far longer than any window in use. A file with longer ones could fill the memory.
LONGEST = 1024


@dataclass(frozen=True)
class Checkpoint:
    """The content of a checkpoint file.

    parameters  the network's state_dict, on the CPU
    settings    those of `seg_len`, `K`, `R` that the file contains
    """

    parameters: dict[str, Tensor]
    settings: dict[str, float]


def load_weights(recipe: StgnfRecipe) -> Checkpoint:
    """The checkpoint that a recipe names.

    Raises WeightsError, in one line, if the file is not a checkpoint of STG-NF, or one with other settings.
    """
    assert recipe.weights is not None
    checkpoint = read_checkpoint(weights_path(recipe.weights))
    for name, value in checkpoint.settings.items():
        if value != getattr(recipe, name):
            wanted = ", ".join(f"{key}: {found:g}" for key, found in checkpoint.settings.items())
            raise WeightsError(
                f"weights {recipe.weights.name!r} have {name} {value:g}, the config asks for "
                f"{getattr(recipe, name):g}; set {wanted} in the model's entry"
            )
    return checkpoint


def read_checkpoint(path: Path) -> Checkpoint:
    """Read the checkpoint at `path`: the published `.tar`, its state_dict saved by torch, or an `.npz` file.

    Raises WeightsError, in one line, if the file is none of them.
    """
    state = _arrays(path) if path.suffix == ".npz" else _torch_file(path)
    settings = _settings(state)
    parameters = {name: value for name, value in state.items() if not name.startswith(PRIOR)}
    return Checkpoint(_fitting(path, parameters, settings), settings)


def _torch_file(path: Path) -> dict[str, Tensor]:
    return state_dict_of(torch_content(path), path)


def _arrays(path: Path) -> dict[str, Tensor]:
    with reading(path, "npz file of numbers alone", WeightsError), np.load(path, allow_pickle=False) as file:
        return {name: torch.from_numpy(np.asarray(file[name])) for name in file.files}


def _settings(state: Mapping[str, Tensor]) -> dict[str, float]:
    """Length of a window and number of steps from the shapes of the parameters, and R if the file has it."""
    kernel = state.get("flow.layers.0.block.0.tcn.2.weight")
    steps = {name.split(".")[2] for name in state if name.startswith("flow.layers.")}
    settings: dict[str, float] = {"K": len(steps)}
    if kernel is not None and kernel.ndim == 4:
        settings["seg_len"] = 2 * (kernel.shape[2] - 1)
    prior = state.get(f"{PRIOR}_normal")
    if prior is not None and prior.ndim == 3 and prior.numel():
        settings["R"] = float(prior[0, 0, 0])
    return settings


def _fitting(path: Path, parameters: Mapping[str, Tensor], settings: Mapping[str, float]) -> dict[str, Tensor]:
    """The parameters in the network's types.

    Raises WeightsError if names or shapes differ from those of the network, or if a value is not a number.
    """
    if not 4 <= settings.get("seg_len", 0) <= LONGEST:
        raise WeightsError(
            f"{path} holds no parameters of STG-NF; the published names begin with flow.layers.0.actnorm"
        )
    wanted = NormalisingFlow(int(settings["seg_len"]), int(settings["K"])).state_dict()
    odd = sorted(wanted.keys() ^ parameters.keys())
    if odd:
        raise WeightsError(f"{path} is of another network: {odd[0]} and {len(odd) - 1} more names do not match")
    for name, value in wanted.items():
        if parameters[name].shape != value.shape:
            raise WeightsError(f"{path}: {name} has shape {tuple(parameters[name].shape)}, not {tuple(value.shape)}")
        if not torch.isfinite(parameters[name]).all():
            raise WeightsError(f"{path}: {name} has values that are not numbers")
    return {name: parameters[name].to(value.dtype) for name, value in wanted.items()}
