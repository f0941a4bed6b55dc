"""The STG-NF normalising flow, with the parameter names and shapes of orhir/STG-NF @edb5f32, models/STG_NF.

A window has two channels ("fields"): the x and the y of each joint over time. Each flow step applies ActNorm, swaps the
channels, and applies an affine coupling in which the first channel determines the shift and scale of the second.
Training maps normal windows to a Gaussian centred at +R, and the anomaly score is the negative log-likelihood.

Two simplifications change the results only by rounding. With the reference settings, the joint graph is fully connected
and column-normalised, so the graph convolution is a mean over joints and gives one time series per window. And a
single-channel 1x1 convolution followed by batch norm is an affine function.
"""

import math
from collections.abc import Iterable, Mapping
from typing import cast

import torch
import torch.nn.functional as F  # noqa: N812
from torch import Tensor, nn

EPSILON = 1e-6

ChannelPair = tuple[Tensor, Tensor]


class ActNorm(nn.Module):
    """Activation normalisation: a per-channel affine layer, initialised to standardise the first training batch."""

    def __init__(self) -> None:
        super().__init__()
        self.bias = nn.Parameter(torch.zeros(1, 2, 1, 1))
        self.logs = nn.Parameter(torch.zeros(1, 2, 1, 1))
        self.initialised = False

    def forward(self, x: ChannelPair) -> tuple[ChannelPair, Tensor]:
        """Return (x + bias) * exp(logs), and the log-determinant per joint and time step."""
        if not self.initialised:
            assert self.training, "ActNorm is initialised by the first training batch"
            self._init_from_batch(x)

        logs = self.logs.flatten()
        scale = logs.exp().unbind()
        bias = self.bias.flatten().unbind()

        first = (x[0] + bias[0]) * scale[0]
        second = (x[1] + bias[1]) * scale[1]
        return (first, second), logs.sum()

    def inverse(self, z: ChannelPair) -> ChannelPair:
        """Invert `forward`."""
        scale = self.logs.flatten().neg().exp()
        bias = self.bias.flatten()
        return z[0] * scale[0] - bias[0], z[1] * scale[1] - bias[1]

    @torch.no_grad()
    def _init_from_batch(self, x: ChannelPair) -> None:
        """Initialise ActNorm so that this batch has zero mean and unit variance in each channel."""
        for channel, field in enumerate(x):
            variance, mean = torch.var_mean(field, correction=0)
            self.bias[0, channel] = -mean
            self.logs[0, channel] = -torch.log(variance.sqrt() + EPSILON)
        self.initialised = True


class CouplingNetwork(nn.Module):
    """The coupling network: a graph convolution, a temporal convolution, and a residual except in the first step."""

    def __init__(self, taps: int, residual: bool) -> None:
        super().__init__()
        self.gcn = nn.ModuleDict({"conv": nn.Conv2d(1, 2, 1)})
        self.tcn = nn.Sequential(
            nn.BatchNorm2d(2),
            nn.ReLU(),
            nn.Conv2d(2, 2, (taps, 1), padding=(taps // 2, 0)),
            nn.BatchNorm2d(2),
        )
        self.residual = nn.Sequential(nn.Conv2d(1, 2, 1), nn.BatchNorm2d(2)) if residual else None

    def forward(self, field: Tensor) -> ChannelPair:
        """Map one channel (n, t, joints) to two non-negative ones of that shape, or (n, t, 1) without a residual."""
        series = self._temporal(field.mean(-1), joints=field.shape[-1])
        if self.residual is None:
            shift, scale_logit = F.relu(series).unsqueeze(-1).unbind(1)
            return shift, scale_logit

        # The residual is slope * field + offset. The offset goes to the series, which has fewer values.
        conv, norm = self.residual
        slope, offset = _fold_conv_norm(conv, norm, field, count=field.numel())
        first, second = (series + offset[:, None]).unsqueeze(-1).unbind(1)

        shift = F.relu(torch.addcmul(first, slope[0], field))
        scale_logit = F.relu(torch.addcmul(second, slope[1], field))
        return shift, scale_logit

    def _temporal(self, mean: Tensor, joints: int) -> Tensor:
        """Apply the temporal branch to the mean over joints, (n, t) to (n, 2, t)."""
        norm, _, conv, last = self.tcn
        assert isinstance(conv, nn.Conv2d) and conv.bias is not None

        slope, offset = _fold_conv_norm(self.gcn["conv"], norm, mean, count=mean.numel() * joints)
        activated = F.relu(mean[:, None] * slope[:, None] + offset[:, None])

        kernel = conv.weight[..., 0]
        bias = conv.bias.detach()  # batch norm cancels it, so it needs no gradient
        mixed = F.conv1d(activated, kernel, bias, padding=kernel.shape[2] // 2)
        return _batch_norm(last, mixed, joints)


class FlowStep(nn.Module):
    """One flow step: ActNorm, channel swap and affine coupling."""

    def __init__(self, taps: int, residual: bool) -> None:
        super().__init__()
        self.actnorm = ActNorm()
        self.block = nn.ModuleList([CouplingNetwork(taps, residual)])

    def forward(self, x: ChannelPair) -> tuple[ChannelPair, Tensor]:
        """Transform two channels (n, t, joints), and return them with the log-determinant (n,)."""
        normalised, actnorm_logdet = self.actnorm(x)
        second, first = normalised  # the channel swap
        shift, scale = self._coupling_shift_and_scale(first)

        _, frames, joints = first.shape
        joints_per_scale = joints / scale.shape[2]  # without a residual, all joints share one scale
        coupling_logdet = scale.log().sum(dim=(1, 2)) * joints_per_scale
        logdet = coupling_logdet + frames * joints * actnorm_logdet

        coupled = (second + shift) * scale
        return (first, coupled), logdet

    def inverse(self, z: ChannelPair) -> ChannelPair:
        """Invert `forward`. Valid in eval mode only."""
        first, coupled = z
        shift, scale = self._coupling_shift_and_scale(first)
        second = coupled / scale - shift
        return self.actnorm.inverse((second, first))

    def _coupling_shift_and_scale(self, field: Tensor) -> ChannelPair:
        """Predict the affine coupling's shift and scale from the conditioning channel."""
        shift, scale_logit = self.block[0](field)
        scale = torch.sigmoid(scale_logit + 2) + EPSILON
        return shift, scale


class NormalisingFlow(nn.Module):
    """The normalising flow over windows (n, 2, t, joints), where channel 0 is x and channel 1 is y.

    steps    number of flow steps (K in the paper)
    seg_len  window length t; the temporal kernel has t / 2 + 1 taps
    """

    def __init__(self, seg_len: int, steps: int = 8) -> None:
        super().__init__()
        taps = seg_len // 2 + 1
        layers = [FlowStep(taps, residual=index > 0) for index in range(steps)]
        self.flow = nn.ModuleDict({"layers": nn.ModuleList(layers)})

    @property
    def steps(self) -> Iterable[FlowStep]:
        """The flow steps, in forward order."""
        return cast(Iterable[FlowStep], self.flow["layers"])

    def forward(self, windows: Tensor) -> tuple[Tensor, Tensor]:
        """Return the latent z (n, 2, t, joints) and the log-determinant (n,)."""
        fields: ChannelPair = windows[:, 0].contiguous(), windows[:, 1].contiguous()
        total = windows.new_zeros(len(windows))
        for step in self.steps:
            fields, logdet = step(fields)
            total = total + logdet
        return torch.stack(fields, dim=1), total

    def inverse(self, z: Tensor) -> Tensor:
        """Map a latent `z` back to windows (n, 2, t, joints). Valid in eval mode only."""
        fields: ChannelPair = z[:, 0], z[:, 1]
        for step in reversed(list(self.steps)):
            fields = step.inverse(fields)
        return torch.stack(fields, dim=1)

    def load(self, parameters: Mapping[str, Tensor]) -> None:
        """Load trained parameters and disable the data-dependent initialisation of ActNorm."""
        self.load_state_dict(parameters)
        for step in self.steps:
            step.actnorm.initialised = True


def bits_per_dim(flowed: tuple[Tensor, Tensor], centre: Tensor | float) -> Tensor:
    """Compute the negative log-likelihood in bits per dimension, (n,), from the output of the flow.

    `centre`, (n,) or a scalar, is the mean of the Gaussian prior. Its variance is 1 + 1e-6, as in orhir/STG-NF
    @edb5f32, models/STG_NF/modules_pose.py, gaussian_likelihood.
    """
    z, logdet = flowed
    mean = centre.reshape(-1, 1, 1, 1) if isinstance(centre, Tensor) else centre
    dimensions = z[0].numel()

    squares = (z - mean).square().sum(dim=(1, 2, 3)) / (1 + EPSILON)
    negative_log_prior = 0.5 * (squares + dimensions * math.log(2 * math.pi))
    nats = negative_log_prior - logdet
    return nats / (math.log(2) * dimensions)


def _fold_conv_norm(conv: nn.Module, norm: nn.Module, field: Tensor, count: int) -> ChannelPair:
    """Fold a 1x1 convolution from one channel to two, and its batch norm, into a slope and an offset, (2,) each.

    `count` is the number of values that `field` represents, including all joints. It is used for Bessel's correction of
    the running variance, to match the reference code.
    """
    assert isinstance(conv, nn.Conv2d) and isinstance(norm, nn.BatchNorm2d) and conv.bias is not None
    weight = conv.weight.flatten()
    if not norm.training:
        factor = norm.weight * torch.rsqrt(_require_buffer(norm.running_var) + norm.eps)
        slope = weight * factor
        offset = norm.bias + (conv.bias - _require_buffer(norm.running_mean)) * factor
        return slope, offset

    mean = field.mean()
    centred = (field - mean).flatten()
    variance = centred.dot(centred) / centred.numel()  # five times as fast as torch.var
    output_mean = weight * mean + conv.bias
    _update_running_stats(norm, output_mean, variance=weight.square() * variance, count=count)

    # Batch norm cancels the convolution's bias, so it needs no gradient.
    slope = weight * norm.weight * torch.rsqrt(weight.square() * variance + norm.eps)
    offset = norm.bias - slope * mean
    return slope, offset


def _batch_norm(norm: nn.Module, series: Tensor, joints: int) -> Tensor:
    """Apply batch norm to (n, 2, t), where each value represents `joints` identical values."""
    assert isinstance(norm, nn.BatchNorm2d)
    if not norm.training:
        return F.batch_norm(series, norm.running_mean, norm.running_var, norm.weight, norm.bias, eps=norm.eps)

    variance, mean = torch.var_mean(series.detach(), dim=(0, 2), correction=0)
    _update_running_stats(norm, mean, variance, count=series[:, 0].numel() * joints)
    return F.batch_norm(series, None, None, norm.weight, norm.bias, training=True, eps=norm.eps)


@torch.no_grad()
def _update_running_stats(norm: nn.BatchNorm2d, mean: Tensor, variance: Tensor, count: int) -> None:
    assert norm.momentum is not None and norm.num_batches_tracked is not None
    unbiased_variance = variance * (count / (count - 1))
    _require_buffer(norm.running_mean).lerp_(mean, norm.momentum)
    _require_buffer(norm.running_var).lerp_(unbiased_variance, norm.momentum)
    norm.num_batches_tracked += 1


def _require_buffer(buffer: Tensor | None) -> Tensor:
    assert buffer is not None
    return buffer
