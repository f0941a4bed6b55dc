"""What all torch networks need: parameters from a file or from a seed, and functions of arrays."""

import re
from collections.abc import Callable, Iterable, Mapping
from typing import TypeVar

import numpy as np
import torch
from torch import Tensor, nn

from features.errors import WeightsError
from features.extract.pretrained.weights import load_torch
from features.extract.runtime.devices import NETWORKS, Precision, inference
from features.recipe import Weights

AnyNetwork = TypeVar("AnyNetwork", bound=nn.Module)
Entry = TypeVar("Entry")
Parameters = Mapping[str, Tensor]


def loaded(
    make: Callable[[], AnyNetwork],
    weights: Weights | None,
    seed: int,
    what: str,
    read: Callable[[Weights], Parameters] = load_torch,
) -> AnyNetwork:
    """A network in evaluation mode, with the parameters of a file, or with random ones from the seed if there is none.

    `what` is the network's name in messages.

    Raises WeightsError if the file belongs to another network.
    """
    return drawn(make, seed) if weights is None else filled(make(), read(weights), weights.name, what)


def filled(network: AnyNetwork, parameters: Parameters, name: str, what: str) -> AnyNetwork:
    """The network in evaluation mode with these parameters, which have the network's own names.

    BatchNorm's counters may be missing: they change no result.

    Raises WeightsError if other names or shapes differ. `name` is the file's name, `what` the network's.
    """
    counters = {key: value for key, value in network.state_dict().items() if key.endswith("num_batches_tracked")}
    try:
        network.load_state_dict(counters | dict(parameters), strict=True)
    except RuntimeError as error:
        reason = " ".join(str(error).split())[:200]
        raise WeightsError(f"{name} is not {what}: {reason}") from None
    return network.eval()


def renamed(name: str, rules: Iterable[tuple[str, str]]) -> str:
    """A parameter's name after the first rule (pattern, replacement) that matches its beginning.

    Other names are not changed, so that a strict loader refuses them.
    """
    for pattern, replacement in rules:
        if re.match(pattern, name):
            return re.sub(f"^{pattern}", replacement, name)
    return name


def drawn(make: Callable[[], AnyNetwork], seed: int) -> AnyNetwork:
    """An untrained network in evaluation mode. The same seed gives the same network.

    Convolutions are initialised as in He et al. (ICCV 2015), so that activations neither vanish nor explode.
    """
    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(seed)
        network = make()
        for module in network.modules():
            if isinstance(module, nn.Conv3d):
                nn.init.kaiming_normal_(module.weight, nonlinearity="relu")
    return network.eval()


def over_pictures(encoder: Callable[[Tensor], Tensor]) -> Callable[[Tensor], Tensor]:
    """A network for pictures (n, 3, height, width) as one for clips (n, 3, length, height, width).

    The vector of a clip is the mean of its pictures' vectors.
    """

    def embed(clips: Tensor) -> Tensor:
        vectors = encoder(clips.transpose(1, 2).flatten(0, 1))
        return vectors.reshape(len(clips), -1, vectors.shape[-1]).mean(1)

    return embed


def grid(h: int, w: int, device: torch.device) -> Tensor:
    """The coordinates of the cells of a map, float32 (1, 2, h, w): (x, y)."""
    y, x = torch.meshgrid(torch.arange(h, device=device), torch.arange(w, device=device), indexing="ij")
    return torch.stack([x, y])[None].float().contiguous(memory_format=torch.channels_last)


def read_back(found: Tensor) -> np.ndarray:
    """A network's results as a float32 array. Waits until the device has computed them."""
    with NETWORKS.running():
        array: np.ndarray = found.float().cpu().numpy()
    return array


class Running:
    """Turns a function of tensors on a device into a function of arrays."""

    def __init__(self, function: Callable[[Tensor], Tensor], device: str, precision: Precision = "float32") -> None:
        self.function, self.device, self.precision = function, torch.device(device), precision

    def __call__(self, clips: np.ndarray) -> np.ndarray:
        """float32 results for float32 input."""
        given = torch.from_numpy(np.ascontiguousarray(clips, np.float32))
        if self.device.type == "cuda":
            given = given.pin_memory()  # the device copies from it while it computes
        with inference(self.device.type, self.precision):
            found = self.function(given.to(self.device, non_blocking=True))
        return read_back(found)
