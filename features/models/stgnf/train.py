"""Training of the flow as published: orhir/STG-NF @edb5f32, models/training.py, utils/optim_init.py."""

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor, nn

from features.errors import DatasetError, FeaturesError, SourceError
from features.extract.poses.table import read_people
from features.models.base import Features, Say
from features.models.stgnf.network import NormalisingFlow, bits
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.windows import Person, PublishedRule, Rule, SoundRule, Windows, no_windows, persons
from features.models.training import repeatable, save_training, saved_training, seeded

# The training windows of many videos, cut and normalised once.

# Gradients grow with the square of a window's numbers, and their squared norm with the fourth power. Beyond this limit
# they do not fit into float32, and training is impossible.
LARGEST = 1e9


@dataclass(frozen=True)
class Samples:
    """All versions of the training windows.

    windows  float32 (n, 2, seg_len, 18), normalised
    labels   float32 (n,): 1 normal, -1 abnormal
    """

    windows: np.ndarray
    labels: np.ndarray

    def __len__(self) -> int:
        return len(self.labels)


def rule_of(recipe: StgnfRecipe) -> Rule:
    """The window rule of a recipe."""
    return SoundRule() if recipe.windows == "sound" else PublishedRule(recipe.fill, recipe.frame_order)


@contextmanager
def named(video: Features) -> Iterator[None]:
    """Errors inside name this video."""
    try:
        yield
    except SourceError as error:
        raise SourceError(f"stgnf: video {video.name}: {error}") from None


def read_persons(video: Features) -> list[Person]:
    """The tracked persons of one video.

    Raises SourceError if a person is found after the last frame, or twice in one frame.
    """
    with video.open("poses") as poses, video.open("tracks") as tracks:
        found = persons(read_people(poses, tracks))
    last = max((int(person.frames[-1]) for person in found), default=0)
    if found and last >= video.frames:
        raise SourceError(f"it has {video.frames} frames, its poses reach frame {last}; compute its poses again")
    return found


def abnormal_joints(video: Features) -> np.ndarray:
    """int64 (rows of the poses table,): how many joints of each pose lie on abnormal objects."""
    with video.open("person_labels") as labels:
        return np.asarray(labels["abnormal_joints"][:], np.int64)


def cut_all(found: Sequence[Person], rule: Rule, seg_len: int, stride: int) -> Windows:
    """The windows of some persons, one person after the other."""
    parts = [no_windows(seg_len), *(rule.cut(person, seg_len, stride) for person in found)]
    return Windows(
        np.concatenate([part.joints for part in parts]),
        np.concatenate([part.starts for part in parts]),
        np.concatenate([part.rows for part in parts]),
    )


def labels_of(windows: Windows, joints: np.ndarray, more_than: int) -> np.ndarray:
    """float32 (n,): -1 if more than so many joints of a window's first pose are abnormal, else 1.

    orhir/STG-NF @edb5f32, utils/pose_utils.py, get_ab_labels, without its defect. That code takes the persons of a
    frame from rows of other videos, so it misses some abnormal ones.
    """
    return np.where(joints[windows.rows] > more_than, -1, 1).astype(np.float32)


def load(videos: Sequence[Features], recipe: StgnfRecipe) -> Samples:
    """The training windows of some videos: first all of them unchanged, then all of them in the next version.

    Raises SourceError with the name of a video whose persons cannot be used, DatasetError if windows are not numbers.
    """
    rule = rule_of(recipe)
    windows: list[list[np.ndarray]] = [[] for _ in range(recipe.num_transform)]
    labels = []
    for video in videos:
        with named(video), np.errstate(over="ignore", invalid="ignore"):  # _check reports the error
            found = cut_all(read_persons(video), rule, recipe.seg_len, recipe.seg_stride)
            for transform, parts in enumerate(windows):
                parts.append(rule.normalised(rule.augmented(found.joints, transform), video.height))
                _check(parts[-1], video)
        labels.append(_labels(video, found, recipe))
    return Samples(
        np.concatenate([part for parts in windows for part in parts]),
        np.tile(np.concatenate(labels), recipe.num_transform),
    )


def _check(windows: np.ndarray, video: Features) -> None:
    if not (np.abs(windows) <= LARGEST).all():
        raise DatasetError(
            f"stgnf: video {video.name} has windows with values that are not numbers, or beyond {LARGEST:g}; "
            "look at the joints of its poses"
        )


def _labels(video: Features, windows: Windows, recipe: StgnfRecipe) -> np.ndarray:
    if not recipe.supervised:
        return np.ones(len(windows), np.float32)
    return labels_of(windows, abnormal_joints(video), recipe.abnormal_joints)


SAY_EVERY_SECONDS = 60.0
CLIP = 100.0
MOMENTS = ("exp_avg", "exp_inf", "step")


class FlatAdamax:
    """Adamax as published (betas 0.9 and 0.999, no weight decay). Gradients are clipped at norm 100 before each step.

    The parameters of the network become views of one vector. Each number changes as with `torch.optim.Adamax`.
    """

    def __init__(self, network: nn.Module) -> None:
        self._parameters = list(network.parameters())
        self.vector = torch.cat([parameter.detach().flatten() for parameter in self._parameters])
        parts = torch.split(self.vector, [parameter.numel() for parameter in self._parameters])
        for parameter, part in zip(self._parameters, parts, strict=True):
            parameter.data = part.view_as(parameter)
        self._adamax = torch.optim.Adamax([self.vector])

    def step(self, loss: Tensor, learning_rate: float) -> None:
        """Change the parameters by one step towards a lower `loss`."""
        gradients = torch.autograd.grad(loss, self._parameters, allow_unused=True, materialize_grads=True)
        self.vector.grad = torch.cat([gradient.flatten() for gradient in gradients])
        torch.nn.utils.clip_grad_norm_([self.vector], CLIP)
        self._adamax.param_groups[0]["lr"] = learning_rate
        self._adamax.step()

    def moments(self) -> dict[str, Tensor]:
        """The state of Adamax, by name."""
        return {name: self._adamax.state[self.vector][name] for name in MOMENTS}

    def restore(self, moments: Mapping[str, Tensor]) -> None:
        """Restore the state that `moments` returned."""
        device = self.vector.device
        # The count of steps stays on the CPU, where Adamax keeps it.
        self._adamax.state[self.vector] = {
            name: moments[name] if name == "step" else moments[name].to(device) for name in MOMENTS
        }


def batches(count: int, recipe: StgnfRecipe, epoch: int) -> Iterator[np.ndarray]:
    """The windows of each step of an epoch: all `count` shuffled by seed and epoch. The last batch may be short."""
    order = np.random.default_rng([recipe.seed, epoch]).permutation(count)
    return (order[start : start + recipe.batch_size] for start in range(0, count, recipe.batch_size))


def learning_rate(recipe: StgnfRecipe, epoch: int) -> float:
    """The learning rate of an epoch (from 0). Published: epochs 0 and 1 have the same, each later one 0.99 of it."""
    return recipe.learning_rate * recipe.lr_decay ** max(0, epoch - 1)


def train_network(
    samples: Samples,
    recipe: StgnfRecipe,
    device: torch.device,
    checkpoint: tuple[Path, str],
    say: Say,
) -> tuple[NormalisingFlow, list[float]]:
    """Train a network. Returns it with the mean loss of each epoch, in bits.

    `checkpoint` is its file, and the name of this training by recipe and poses. If training is stopped and
    continued on a CPU with the same number of threads, the result has the same bits as without the stop.

    Raises FeaturesError if the loss is not a number, or if the file is damaged or belongs to another training.
    """
    network = seeded(recipe.seed, lambda: NormalisingFlow(recipe.seg_len, recipe.K)).to(device).train()
    optimiser = FlatAdamax(network)
    path, identity = checkpoint
    windows, centres = torch.from_numpy(samples.windows), torch.from_numpy(samples.labels * np.float32(recipe.R))
    with repeatable(device):
        losses: list[float] = []
        if saved := saved_training(path, identity):
            network.load(saved.parameters)
            optimiser.restore(saved.moments)
            losses = saved.facts["losses"]
        for epoch in range(len(losses), recipe.epochs):
            started = time.monotonic()
            losses.append(_epoch(network, optimiser, windows, centres, recipe, epoch, say))
            save_training(path, identity, network, optimiser.moments(), losses=losses)
            say(f"epoch {epoch + 1} of {recipe.epochs}: loss {losses[-1]:.4f}, {time.monotonic() - started:.0f} s")
    return network.eval(), losses


def _epoch(
    network: NormalisingFlow,
    optimiser: FlatAdamax,
    windows: Tensor,
    centres: Tensor,
    recipe: StgnfRecipe,
    epoch: int,
    say: Say,
) -> float:
    device, rate, reported = optimiser.vector.device, learning_rate(recipe, epoch), time.monotonic()
    losses: list[Tensor] = []
    for rows in batches(len(windows), recipe, epoch):
        chosen = torch.from_numpy(rows)
        loss = bits(network(windows[chosen].to(device)), centres[chosen].to(device)).mean()
        optimiser.step(loss, rate)
        losses.append(loss.detach())
        if time.monotonic() - reported > SAY_EVERY_SECONDS:
            reported = time.monotonic()
            say(f"epoch {epoch + 1}: {len(losses)} steps, loss {losses[-1].item():.4f}")
    mean = torch.stack(losses).double().mean().item()
    if not np.isfinite(mean):
        raise FeaturesError(f"stgnf: the loss of epoch {epoch + 1} is not a number; lower learning_rate")
    return mean
