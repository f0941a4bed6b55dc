"""MULDE on stored object features: a recent method as one plain file.

Micorek, Possegger, Narnhofer, Bischof and Koziński, "MULDE: Multiscale Log-Density Estimation via Denoising Score
Matching for Video Anomaly Detection", CVPR 2024. This is an independent implementation, sized for a CPU.

A network learns the negative log-density of normal objects at many noise levels. A Gaussian mixture over an object's
values at 16 levels gives its anomaly score. Each attribute has its own network and mixture.
"""

import math
from collections.abc import Sequence

import numpy as np
import torch
from sklearn.mixture import GaussianMixture
from torch import Tensor, distributions, nn

from features.plugin import Features

LOW, HIGH, LEVELS = 1e-3, 1.0, 16  # noise levels, in standard deviations of the features
Arrays = dict[str, np.ndarray]


class Mulde:
    """The object-centric model. `beta` weights the term that aligns the log-densities of the noise levels."""

    reads = ("objects",)

    def __init__(
        self,
        device: str,
        use: Sequence[str] = ("velocity", "look"),
        hidden: int = 256,
        steps: int = 1000,
        batch: int = 256,
        beta: float = 0.1,
    ) -> None:
        self.device, self.use, self.hidden, self.steps, self.batch, self.beta = device, use, hidden, steps, batch, beta

    def fit(self, videos: Sequence[Features]) -> Arrays:
        """Fit each attribute on the objects of normal videos."""
        parts = {name: self._fit_attribute(np.concatenate([read(each, name) for each in videos])) for name in self.use}
        return {f"{name}.{key}": value for name, part in parts.items() for key, value in part.items()}

    def score(self, state: Arrays, video: Features) -> np.ndarray:
        """Sum, over the attributes, the standardised score of each frame's most unusual object, clipped at 0."""
        frames, scores = video.open("objects").table("boxes").frame_numbers(), np.zeros((len(self.use), video.frames))
        for name, row in zip(self.use if len(frames) else (), scores, strict=False):
            part = {key.partition(".")[2]: value for key, value in state.items() if key.startswith(f"{name}.")}
            network = self._network(len(part["mean"]))
            network.load_state_dict({key: torch.from_numpy(part[key]) for key in network.state_dict()})
            energies = multiscale(network, self._standardise(read(video, name), part))
            np.maximum.at(row, frames, (mixture_nll(energies, part) - part["nll_mean"]) / part["nll_std"])
        return np.asarray(scores.sum(0))

    def _network(self, channels: int) -> nn.Module:
        layers = (nn.Linear(channels + 1, self.hidden), nn.GELU(), nn.Linear(self.hidden, self.hidden), nn.GELU())
        return nn.Sequential(*layers, nn.Linear(self.hidden, 1)).to(self.device)

    def _standardise(self, values: np.ndarray, part: Arrays) -> Tensor:
        return torch.from_numpy((values - part["mean"]) / part["std"]).to(self.device)

    def _fit_attribute(self, values: np.ndarray) -> Arrays:
        part = {"mean": values.mean(0), "std": values.std(0) + 1e-6}
        normal, network = self._standardise(values, part), self._network(values.shape[1])
        optimiser = torch.optim.Adam(network.parameters(), lr=5e-4, betas=(0.5, 0.9))
        for _ in range(self.steps):
            optimiser.zero_grad()
            torch.autograd.backward(self._loss(network, normal[torch.randint(len(normal), (self.batch,))]))
            optimiser.step()
        energies = multiscale(network, normal)
        mixture = GaussianMixture(5).fit(energies)
        part |= {"weights": mixture.weights_, "means": mixture.means_, "covariances": mixture.covariances_}
        nll = mixture_nll(energies, part)
        parameters = {key: value.cpu().numpy() for key, value in network.state_dict().items()}
        return part | parameters | {"nll_mean": nll.mean(), "nll_std": nll.std()}

    def _loss(self, network: nn.Module, clean: Tensor) -> Tensor:
        """Denoising score matching, weighted by sigma squared, with one log-uniform noise level per object."""
        sigma = torch.empty_like(clean[:, :1]).uniform_(math.log(LOW), math.log(HIGH)).exp()
        noise = torch.randn_like(clean)
        noisy = (clean + sigma * noise).requires_grad_()
        (gradient,) = torch.autograd.grad(network(torch.cat([noisy, sigma], 1)).sum(), noisy, create_graph=True)
        offset: Tensor = network(torch.cat([clean, sigma], 1))
        return (sigma * gradient - noise).square().sum(1).mean() + self.beta * offset.square().mean()


def read(video: Features, attribute: str) -> np.ndarray:
    """Read one attribute of a video's objects, float32 (objects, channels). Unknown values become 0."""
    return np.nan_to_num(video.open("objects")[attribute][:])


@torch.no_grad()
def multiscale(network: nn.Module, values: Tensor) -> np.ndarray:
    """Compute the negative log-density at evenly spaced noise levels, float64 (objects, levels)."""
    levels = (torch.full_like(values[:, :1], sigma) for sigma in np.linspace(LOW, HIGH, LEVELS).tolist())
    return torch.cat([network(torch.cat([values, sigma], 1)) for sigma in levels], 1).double().cpu().numpy()


def mixture_nll(energies: np.ndarray, part: Arrays) -> np.ndarray:
    """Compute the negative log-likelihood of each object under the Gaussian mixture."""
    weights, means, covariances = (torch.from_numpy(part[key]) for key in ("weights", "means", "covariances"))
    components = distributions.MultivariateNormal(means, covariances).log_prob(torch.from_numpy(energies)[:, None])
    return np.asarray(-(components + weights.log()).logsumexp(1).numpy())
