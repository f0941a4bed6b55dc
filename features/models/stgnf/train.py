"""The STG-NF training loop, following orhir/STG-NF @edb5f32, models/training.py and utils/optim_init.py."""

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

# Gradients grow with the square of a window's values, and their squared norm with the fourth power. Above this limit
# that overflows float32.
LARGEST = 1e9


@dataclass(frozen=True)
class Samples:
    """The training windows, with all their augmented variants.

    windows  float32 (n, 2, seg_len, 18), normalised
    labels   float32 (n,): 1 normal, -1 anomalous
    """

    windows: np.ndarray
    labels: np.ndarray

    def __len__(self) -> int:
        return len(self.labels)


def rule_of(recipe: StgnfRecipe) -> Rule:
    """Return the window rule that a recipe selects."""
    return SoundRule() if recipe.windows == "sound" else PublishedRule(recipe.fill, recipe.frame_order)


@contextmanager
def named(video: Features) -> Iterator[None]:
    """Add the video's name to any SourceError raised in the context."""
    try:
        yield
    except SourceError as error:
        raise SourceError(f"stgnf: video {video.name}: {error}") from None


def read_persons(video: Features) -> list[Person]:
    """Read the pose tracks of one video.

    Raises SourceError if a pose is beyond the last frame, or if an ID occurs twice in one frame.
    """
    with video.open("poses") as poses, video.open("tracks") as tracks:
        pose_tracks = persons(read_people(poses, tracks))
    last = max((int(person.frames[-1]) for person in pose_tracks), default=0)
    if pose_tracks and last >= video.frames:
        raise SourceError(f"poses reach frame {last}, but there are only {video.frames} frames; recompute the poses")
    return pose_tracks


def abnormal_joints(video: Features) -> np.ndarray:
    """Read how many joints of each pose are on anomalous objects, int64 (rows of the poses table,)."""
    with video.open("person_labels") as labels:
        return np.asarray(labels["abnormal_joints"][:], np.int64)


def cut_all(found: Sequence[Person], rule: Rule, seg_len: int, stride: int) -> Windows:
    """Cut several tracks into windows and concatenate them."""
    parts = [no_windows(seg_len), *(rule.cut(person, seg_len, stride) for person in found)]
    return Windows(
        np.concatenate([part.joints for part in parts]),
        np.concatenate([part.starts for part in parts]),
        np.concatenate([part.rows for part in parts]),
    )


def labels_of(windows: Windows, joints: np.ndarray, more_than: int) -> np.ndarray:
    """Label each window -1 if its first pose has more than `more_than` anomalous joints, else 1; float32 (n,).

    Follows get_ab_labels in orhir/STG-NF @edb5f32, utils/pose_utils.py, without its bug: that code takes a frame's
    people from rows of other videos, and so misses some anomalous ones.
    """
    return np.where(joints[windows.rows] > more_than, -1, 1).astype(np.float32)


def load(videos: Sequence[Features], recipe: StgnfRecipe) -> Samples:
    """Load the normalised training windows of all videos, ordered by augmentation, then by video.

    Raises SourceError, naming the video, if its tracks are unusable, and DatasetError if windows are not finite.
    """
    rule = rule_of(recipe)
    windows: list[list[np.ndarray]] = [[] for _ in range(recipe.num_transform)]
    labels = []
    for video in videos:
        with named(video), np.errstate(over="ignore", invalid="ignore"):  # _check_windows reports the error
            cut = cut_all(read_persons(video), rule, recipe.seg_len, recipe.seg_stride)
            for transform, parts in enumerate(windows):
                parts.append(rule.normalised(rule.augmented(cut.joints, transform), video.height))
                _check_windows(parts[-1], video)
        labels.append(_labels(video, cut, recipe))
    return Samples(
        np.concatenate([part for parts in windows for part in parts]),
        np.tile(np.concatenate(labels), recipe.num_transform),
    )


def _check_windows(windows: np.ndarray, video: Features) -> None:
    if not (np.abs(windows) <= LARGEST).all():
        raise DatasetError(
            f"stgnf: video {video.name} has windows with values that are not finite or exceed {LARGEST:g}; "
            "check the keypoints of its poses"
        )


def _labels(video: Features, windows: Windows, recipe: StgnfRecipe) -> np.ndarray:
    if not recipe.supervised:
        return np.ones(len(windows), np.float32)
    return labels_of(windows, abnormal_joints(video), recipe.abnormal_joints)


SAY_EVERY_SECONDS = 60.0
CLIP = 100.0
MOMENTS = ("exp_avg", "exp_inf", "step")


class FlatAdamax:
    """Adamax with the reference settings: betas 0.9 and 0.999, no weight decay, gradient norm clipped at 100.

    The network's parameters become views of one flat vector. The updates equal those of `torch.optim.Adamax`.
    """

    def __init__(self, network: nn.Module) -> None:
        self._parameters = list(network.parameters())
        self.vector = torch.cat([parameter.detach().flatten() for parameter in self._parameters])
        parts = torch.split(self.vector, [parameter.numel() for parameter in self._parameters])
        for parameter, part in zip(self._parameters, parts, strict=True):
            parameter.data = part.view_as(parameter)
        self._adamax = torch.optim.Adamax([self.vector])

    def step(self, loss: Tensor, learning_rate: float) -> None:
        """Take one optimisation step on `loss`."""
        gradients = torch.autograd.grad(loss, self._parameters, allow_unused=True, materialize_grads=True)
        self.vector.grad = torch.cat([gradient.flatten() for gradient in gradients])
        torch.nn.utils.clip_grad_norm_([self.vector], CLIP)
        self._adamax.param_groups[0]["lr"] = learning_rate
        self._adamax.step()

    def moments(self) -> dict[str, Tensor]:
        """Return the optimiser state, by name."""
        return {name: self._adamax.state[self.vector][name] for name in MOMENTS}

    def restore(self, moments: Mapping[str, Tensor]) -> None:
        """Restore the state that `moments` returned."""
        device = self.vector.device
        # Adamax keeps the step count on the CPU.
        self._adamax.state[self.vector] = {
            name: moments[name] if name == "step" else moments[name].to(device) for name in MOMENTS
        }


def batches(count: int, recipe: StgnfRecipe, epoch: int) -> Iterator[np.ndarray]:
    """Iterate over the shuffled batches of window indices for one epoch. The last batch may be smaller."""
    order = np.random.default_rng([recipe.seed, epoch]).permutation(count)
    return (order[start : start + recipe.batch_size] for start in range(0, count, recipe.batch_size))


def learning_rate(recipe: StgnfRecipe, epoch: int) -> float:
    """Return the learning rate of a 0-based epoch. As in the reference code, decay starts at epoch 2."""
    return recipe.learning_rate * recipe.lr_decay ** max(0, epoch - 1)


def train_network(
    samples: Samples,
    recipe: StgnfRecipe,
    device: torch.device,
    checkpoint: tuple[Path, str],
    say: Say,
) -> tuple[NormalisingFlow, list[float]]:
    """Train the flow, and return it with the mean loss of each epoch in bits per dimension.

    `checkpoint` is the checkpoint's path and a digest that identifies the run by its recipe and poses. On a CPU with
    the same number of threads, a resumed run is bit-identical to an uninterrupted one.

    Raises FeaturesError if the loss is not finite, or if the checkpoint is damaged or belongs to another run.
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
            losses.append(_train_epoch(network, optimiser, windows, centres, recipe, epoch, say))
            save_training(path, identity, network, optimiser.moments(), losses=losses)
            say(f"epoch {epoch + 1} of {recipe.epochs}: loss {losses[-1]:.4f}, {time.monotonic() - started:.0f} s")
    return network.eval(), losses


def _train_epoch(
    network: NormalisingFlow,
    optimiser: FlatAdamax,
    windows: Tensor,
    centres: Tensor,
    recipe: StgnfRecipe,
    epoch: int,
    progress: Say,
) -> float:
    device, rate, reported = optimiser.vector.device, learning_rate(recipe, epoch), time.monotonic()
    losses: list[Tensor] = []
    for rows in batches(len(windows), recipe, epoch):
        indices = torch.from_numpy(rows)
        loss = bits(network(windows[indices].to(device)), centres[indices].to(device)).mean()
        optimiser.step(loss, rate)
        losses.append(loss.detach())
        if time.monotonic() - reported > SAY_EVERY_SECONDS:
            reported = time.monotonic()
            progress(f"epoch {epoch + 1}: {len(losses)} steps, loss {losses[-1].item():.4f}")
    mean = torch.stack(losses).double().mean().item()
    if not np.isfinite(mean):
        raise FeaturesError(f"stgnf: the loss of epoch {epoch + 1} is not finite; lower learning_rate")
    return mean
