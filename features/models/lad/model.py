"""Losses, training and scoring of the LAD2000 model, from `clips`."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Literal

import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from features.datasets.base import NORMAL, Annotation
from features.errors import DatasetError
from features.extract.clips.table import Clips, read_clips
from features.extract.runtime.devices import exact
from features.models.bags import Bags, annotation_of, fit_sample_size, gather, groups, in_order, one_view
from features.models.base import Features, Model, Say
from features.models.lad.recipe import LadRecipe
from features.models.networks import Precision, products, read_networks, train_on
from features.models.scores import score_videos, spread
from features.models.training import seeded
from features.store.artifact import Artifact, ArtifactWriter

WindowRule = Literal["ordered", "published"]


@dataclass(frozen=True)
class Batch:
    """The windows of one training step, those from anomalous videos first.

    clips    float32 (windows, max_seqlen, channels), zero-padded
    labels   float32 (windows, max_seqlen, 16): 1 anomalous, 0 normal
    classes  int64 (windows,): the class of each window's video
    """

    clips: np.ndarray
    labels: np.ndarray
    classes: np.ndarray


class Sampler:
    """Samples balanced batches of windows. A batch depends only on the seed and the step.

    labels   int8 (clips of all videos, 16)
    classes  class names: the anomaly classes in alphabetical order, then `normal`

    If there are no normal videos, as in LV, both halves of a batch are sampled from all videos, as in the reference
    code. Its two bugs are fixed: every retry samples from the whole video, not from the remainder of the first try, and
    the last window can be sampled too.

    Source: wanboyang/anomaly_detection_LAD2000 @ca51f97, video_dataset_anomaly_balance_uni_sample.py and utils.py.

    Raises DatasetError if there are too few normal or anomalous videos for a batch.
    """

    def __init__(self, bags: Bags, labels: np.ndarray, recipe: LadRecipe) -> None:
        self._bags, self._labels, self._recipe = bags, labels, recipe
        self.classes = class_names(bags.annotations)
        self._class = np.array([self.classes.index(annotation.category) for annotation in bags.annotations])
        self._groups = groups(bags, recipe.sample_size, both=bool(bags.abnormal.all()))

    def batch(self, step: int) -> Batch:
        """Sample the batch for `step`. No video appears twice in the same half."""
        rng = np.random.default_rng([self._recipe.seed, step])
        abnormal, normal = (rng.choice(group, self._recipe.sample_size, replace=False) for group in self._groups)
        starts = [self._abnormal_start(video, rng) for video in abnormal]
        starts += [self._start(video, rng) for video in normal]
        videos, length = np.concatenate([abnormal, normal]), self._recipe.max_seqlen
        clips = np.zeros((len(videos), length, self._bags.channels), np.float32)
        labels = np.zeros((len(videos), length, CLIP_SCORES), np.float32)
        for row, (video, start) in enumerate(zip(videos, starts, strict=True)):
            window = self._bags[video][start : start + length]
            clips[row, : len(window)] = window
            labels[row, : len(window)] = self._labels_of(video)[start : start + length]
        return Batch(clips, labels, self._class[videos])

    def _start(self, video: int, rng: np.random.Generator) -> int:
        return int(rng.integers(0, max(0, len(self._bags[video]) - self._recipe.max_seqlen), endpoint=True))

    def _abnormal_start(self, video: int, rng: np.random.Generator) -> int:
        """Sample window starts until the window has an anomalous frame or the tries run out."""
        labels = self._labels_of(video)
        for _ in range(self._recipe.tries):
            start = self._start(video, rng)
            if labels[start : start + self._recipe.max_seqlen].any():
                break
        return start

    def _labels_of(self, video: int) -> np.ndarray:
        return self._labels[self._bags.offsets[video] : self._bags.offsets[video + 1]]


def class_names(annotations: Sequence[Annotation]) -> list[str]:
    """Return the categories of the videos: anomalies in alphabetical order, then `normal` if it occurs.

    This is the reference order for UCF-Crime. The reference labels for LAD2000 give a normal video the anomaly class of
    its folder; here its class is `normal`.
    """
    categories = {annotation.category for annotation in annotations}
    return [*sorted(categories - {NORMAL}), *sorted(categories & {NORMAL})]


def read_labels(videos: Sequence[Features], recipe: LadRecipe) -> np.ndarray:
    """Read the frame labels of all clips, int8 (clips of all videos, 16), in the order of the bags.

    1 is anomalous and 0 is normal. Raises DatasetError if an anomalous video has no frame labels, unless the recipe
    sets `unknown: abnormal`.
    """
    return np.concatenate([_labels_of(video, recipe) for video in in_order(videos)])


def _labels_of(video: Features, recipe: LadRecipe) -> np.ndarray:
    labels = annotation_of(video).labels(video.frames)
    if recipe.unknown == "refuse" and (labels < 0).any():
        raise DatasetError(
            f"lad: training video {video.name} has no frame labels, which this model requires; use a dataset that has "
            "them (lad2000), or set unknown: abnormal to treat all frames of such videos as abnormal"
        )
    with video.open("clips") as artifact:
        clips = read_clips(artifact)
    return clip_labels(np.where(labels < 0, 1, labels).astype(np.int8), clips.start, clips.stop)


def window_clips(clips: int, length: int, rule: WindowRule) -> np.ndarray:
    """Return the clip indices of each sliding window for scoring, int64 (windows, length).

    The last clip is repeated up to a multiple of `length`, and the stride is 1. The `published` rule mixes the clips of
    different windows, as the reference test.py does: it concatenates the windows, then reads the result as the first
    clip of every window, the second clip of every window, and so on.
    """
    padded = -(-clips // length) * length
    indices: np.ndarray = np.arange(padded - length + 1)[:, None] + np.arange(length)
    if rule == "published":
        indices = indices.reshape(length, -1).T
    return indices.clip(max=clips - 1)


def highest(scores: np.ndarray, clips: int) -> np.ndarray:
    """Reduce window scores (windows, length, 16) to the maximum for each clip, (clips, 16)."""
    windows, length = scores.shape[:2]
    maxima = np.zeros((windows + length - 1, *scores.shape[2:]), scores.dtype)
    for offset in range(length):
        part = maxima[offset : offset + windows]
        np.maximum(part, scores[:, offset], out=part)
    return maxima[:clips]


def frames_of(start: np.ndarray, stop: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the start and stop frame of each of a clip's 16 scores, both int64 (clips, 16).

    A 16-frame clip has one score per frame. In a shorter clip the last scores cover no frames; in a longer one the
    frames are divided evenly.
    """
    length, steps = np.maximum(stop - start, CLIP_SCORES)[:, None], np.arange(CLIP_SCORES + 1)
    edges = np.minimum(start[:, None] + -(-length * steps // CLIP_SCORES), stop[:, None])
    return edges[:, :-1], edges[:, 1:]


def clip_labels(labels: np.ndarray, start: np.ndarray, stop: np.ndarray) -> np.ndarray:
    """Convert frame labels (frames,) to (clips, 16), using each score's first frame or else the clip's last one."""
    first, _ = frames_of(start, stop)
    targets: np.ndarray = labels[np.minimum(first, stop[:, None] - 1)]
    return targets


HIDDEN = 128
SIDE = 4
CLIP_SCORES = 16  # as in the reference code, one score for each of a clip's 16 frames


class ConvLstmCell(nn.Module):
    """A convolutional LSTM over 4x4 maps, without peepholes or a forget-gate bias offset."""

    def __init__(self, channels: int, precision: Precision) -> None:
        super().__init__()
        self.channels, self.precision = channels, precision
        self.Gates = nn.Conv2d(channels + HIDDEN, 4 * HIDDEN, 3, padding=1)

    def forward(self, maps: Tensor) -> Tensor:
        """Map inputs (steps, n, channels, 4, 4) to the hidden states of all steps, (steps, n, 128, 4, 4)."""
        hidden, cell, outputs = None, None, []
        for from_input in self._input_gates(maps):
            gates = from_input if hidden is None else from_input + self._recurrent_gates(hidden)
            input_gate, forget_gate, output_gate, candidate = gates.chunk(4, dim=1)
            update = input_gate.sigmoid() * candidate.tanh()
            cell = update if cell is None else forget_gate.sigmoid() * cell + update
            hidden = output_gate.sigmoid() * cell.tanh()
            outputs.append(hidden)
        return torch.stack(outputs)

    def _input_gates(self, maps: Tensor) -> Tensor:
        """Compute the input term of the gates, with the bias. It needs no state, so all steps are batched."""
        with products(self.precision, maps.device):
            weight = self.Gates.weight[:, : self.channels]
            gates = functional.conv2d(maps.flatten(0, 1), weight, self.Gates.bias, padding=1)
        return gates.float().view(*maps.shape[:2], *gates.shape[1:])

    def _recurrent_gates(self, hidden: Tensor) -> Tensor:
        """Compute the recurrent term of the gates from the previous hidden state."""
        with products(self.precision, hidden.device):
            return functional.conv2d(hidden, self.Gates.weight[:, self.channels :], padding=1).float()


class Head(nn.Module):
    """Two linear layers without bias."""

    def __init__(self, out: int) -> None:
        super().__init__()
        self.fc_1 = nn.Linear(1024, 512, bias=False)
        self.fc_2 = nn.Linear(512, out, bias=False)

    def forward(self, hidden: Tensor) -> Tensor:
        """Map (n, 1024) to (n, out)."""
        output: Tensor = self.fc_2(functional.relu(self.fc_1(hidden)))
        return output


class LadNetwork(nn.Module):
    """Maps each window of `max_seqlen` clips to class logits, and to 16 scores in 0..1 per clip.

    Features are reshaped to 4x4 maps: channel c, row r, column s is dimension 16 c + 4 r + s. This follows the
    reference code, although pooled features have no spatial structure.
    """

    def __init__(self, channels: int, classes: int, recipe: LadRecipe) -> None:
        super().__init__()
        self.convlstm1 = ConvLstmCell(channels // SIDE**2, recipe.precision)
        self.convlstm2 = ConvLstmCell(HIDDEN, recipe.precision)
        self.fc_down = nn.Linear(HIDDEN * SIDE**2, 1024)
        self.cls_head = Head(classes)
        self.reg_head = Head(CLIP_SCORES * recipe.max_seqlen)

    def forward(self, windows: Tensor) -> tuple[Tensor, Tensor]:
        """Map windows (n, max_seqlen, channels) to logits (n, classes) and scores (n, max_seqlen, 16)."""
        count, steps = windows.shape[:2]
        maps = windows.transpose(0, 1).reshape(steps, count, -1, SIDE, SIDE)
        last = self.convlstm2(self.convlstm1(maps))[-1]
        hidden = functional.relu(self.fc_down(last.flatten(1)))
        return self.cls_head(hidden), self.reg_head(hidden).sigmoid().view(count, steps, CLIP_SCORES)


WINDOWS = 256  # batch size for scoring


class Lad(Model[LadRecipe]):
    """The LAD2000 model. Fully supervised: it is trained on video classes and frame labels."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Train the network, and write the final parameters, the snapshots and training statistics.

        Raises DatasetError if annotations or frame labels are missing, there are too few normal or anomalous videos, or
        the features do not fit the network.
        """
        recipe = self.recipe
        labels = read_labels(videos, recipe)
        bags = gather(videos, one_view, resume)
        if bags.channels % SIDE**2:
            raise DatasetError(
                f"lad: features have {bags.channels} dimensions, but the network needs a multiple of {SIDE**2}"
            )
        recipe = fit_sample_size(recipe, bags, out, progress)
        sampler = Sampler(bags, labels, recipe)
        progress(f"{len(bags.rows)} clips of {len(bags)} videos, {len(sampler.classes)} classes")
        out.note(classes=sampler.classes, abnormal_share=float(labels.mean()))
        steps = min(recipe.max_steps, recipe.max_epoch * len(bags))
        network = seeded(recipe.seed, lambda: LadNetwork(bags.channels, len(sampler.classes), recipe)).to(self.device)
        train_on(bags, recipe, steps, network, partial(step_losses, network, sampler, recipe), resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's frames, and record its predicted class."""
        recipe = self.recipe
        statistics = model.meta["statistics"]
        build = partial(LadNetwork, int(statistics["channels"]), len(statistics["classes"]), recipe)
        categories: list[str] = []

        def frame_scores(networks: Sequence[LadNetwork], clips: Clips, frames: int) -> np.ndarray:
            category, scores = score_frames(networks, clips, frames, recipe)
            categories.append(statistics["classes"][category])
            return scores

        networks = read_networks(model, build, recipe.snapshots, self.device)
        score_videos(networks, videos, out, recipe.snapshots, frame_scores, progress)
        out.note(categories=categories)


def step_losses(network: LadNetwork, sampler: Sampler, recipe: LadRecipe, step: int) -> Tensor:
    """Sample the batch for `step` and compute its losses, (3,)."""
    batch = sampler.batch(step)
    device = network.fc_down.weight.device
    logits, scores = network(torch.from_numpy(batch.clips).to(device))
    return losses(logits, scores, torch.from_numpy(batch.classes), torch.from_numpy(batch.labels), recipe)


def losses(logits: Tensor, scores: Tensor, classes: Tensor, labels: Tensor, recipe: LadRecipe) -> Tensor:
    """Compute the total loss, the cross-entropy of the classes (n,) and the smooth L1 loss of the scores, (3,)."""
    class_loss = functional.cross_entropy(logits, classes.to(logits.device))
    score_loss = functional.smooth_l1_loss(scores, labels.to(scores.device))
    return torch.stack([recipe.class_weight * class_loss + recipe.score_weight * score_loss, class_loss, score_loss])


def score_frames(
    networks: Sequence[LadNetwork], clips: Clips, frames: int, recipe: LadRecipe
) -> tuple[int, np.ndarray]:
    """Return the last network's predicted class index, and the frame scores, float64 (networks, frames).

    A frame gets the maximum score over all windows that contain it.
    """
    features = one_view(clips.features)
    windows = window_clips(len(clips), recipe.max_seqlen, recipe.windows)
    outputs = [score_windows(network, features, windows) for network in networks]
    start, stop = (edges.ravel() for edges in frames_of(clips.start, clips.stop))
    nonempty = stop > start
    maxima = (highest(scores, len(clips)).ravel().astype(np.float64) for _, scores in outputs)
    scores = np.stack([spread(each[nonempty], start[nonempty], stop[nonempty], frames) for each in maxima])
    return int(outputs[-1][0].mean(axis=0).argmax()), scores


@exact()
@torch.no_grad()
def score_windows(network: LadNetwork, features: np.ndarray, windows: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Score windows (windows, length): float32 probabilities (windows, classes) and scores (windows, length, 16)."""
    device = network.fc_down.weight.device
    classes, scores = [], []
    for start in range(0, len(windows), WINDOWS):
        logits, batch_scores = network(torch.from_numpy(features[windows[start : start + WINDOWS]]).to(device))
        classes.append(logits.softmax(dim=1).cpu().numpy())
        scores.append(batch_scores.cpu().numpy())
    return np.concatenate(classes), np.concatenate(scores)
