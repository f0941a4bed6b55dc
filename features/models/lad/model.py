"""Training and scoring of LAD2000's network: from `clips` to a model artifact and to scores."""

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

# Windows of clips: those of a training step, drawn from some videos of each kind, and all of a scored video.
#
# Source: wanboyang/anomaly_detection_LAD2000 @ca51f97, video_dataset_anomaly_balance_uni_sample.py and utils.py,
# without two defects. Every try draws from the whole video, not from the rest that the first try left. The last
# window can be drawn, too.

WindowRule = Literal["ordered", "published"]


@dataclass(frozen=True)
class Batch:
    """The windows of a training step, those of abnormal videos first.

    clips    float32 (windows, max_seqlen, channels), zeros after the last clip of a video
    labels   float32 (windows, max_seqlen, 16): 1 abnormal, 0 normal
    classes  int64 (windows,): the class of the video
    """

    clips: np.ndarray
    labels: np.ndarray
    classes: np.ndarray


class Sampler:
    """Draws the windows of a step. The draw depends only on the seed and the step.

    labels   int8 (clips of all videos, 16)
    classes  the names of all classes: anomalies in alphabetical order, then `normal`

    If no video is normal, as in LV, every video can be drawn as both kinds, as published.

    Raises DatasetError if there are fewer videos of one kind than a step needs.
    """

    def __init__(self, bags: Bags, labels: np.ndarray, recipe: LadRecipe) -> None:
        self._bags, self._labels, self._recipe = bags, labels, recipe
        self.classes = class_names(bags.annotations)
        self._class = np.array([self.classes.index(annotation.category) for annotation in bags.annotations])
        self._groups = groups(bags, recipe.sample_size, both=bool(bags.abnormal.all()))

    def batch(self, step: int) -> Batch:
        """The windows of a step. No video comes twice in the same kind."""
        draw = np.random.default_rng([self._recipe.seed, step])
        abnormal, normal = (draw.choice(group, self._recipe.sample_size, replace=False) for group in self._groups)
        starts = [self._abnormal_start(video, draw) for video in abnormal]
        starts += [self._start(video, draw) for video in normal]
        videos, length = np.concatenate([abnormal, normal]), self._recipe.max_seqlen
        clips = np.zeros((len(videos), length, self._bags.channels), np.float32)
        labels = np.zeros((len(videos), length, CLIP_SCORES), np.float32)
        for row, (video, start) in enumerate(zip(videos, starts, strict=True)):
            found = self._bags[video][start : start + length]
            clips[row, : len(found)] = found
            labels[row, : len(found)] = self._labels_of(video)[start : start + length]
        return Batch(clips, labels, self._class[videos])

    def _start(self, video: int, draw: np.random.Generator) -> int:
        return int(draw.integers(0, max(0, len(self._bags[video]) - self._recipe.max_seqlen), endpoint=True))

    def _abnormal_start(self, video: int, draw: np.random.Generator) -> int:
        """Draw windows until one has an abnormal frame, or until the last try."""
        labels = self._labels_of(video)
        for _ in range(self._recipe.tries):
            start = self._start(video, draw)
            if labels[start : start + self._recipe.max_seqlen].any():
                break
        return start

    def _labels_of(self, video: int) -> np.ndarray:
        return self._labels[self._bags.offsets[video] : self._bags.offsets[video + 1]]


def class_names(annotations: Sequence[Annotation]) -> list[str]:
    """The categories of some videos: anomalies in alphabetical order, then `normal` if a video is normal.

    This is the order published for UCF-Crime. The labels published for LAD2000 give a normal video the anomaly of its
    folder; here it is normal.
    """
    found = {annotation.category for annotation in annotations}
    return [*sorted(found - {NORMAL}), *sorted(found & {NORMAL})]


def read_labels(videos: Sequence[Features], recipe: LadRecipe) -> np.ndarray:
    """int8 (clips of all videos, 16) in the order of `gather`: 1 abnormal, 0 normal.

    Raises DatasetError if the abnormal frames of an abnormal video are not known, unless the recipe takes all its
    frames as abnormal.
    """
    return np.concatenate([_labels_of(video, recipe) for video in in_order(videos)])


def _labels_of(video: Features, recipe: LadRecipe) -> np.ndarray:
    labels = annotation_of(video).labels(video.frames)
    if recipe.unknown == "refuse" and (labels < 0).any():
        raise DatasetError(
            f"lad: the abnormal frames of training video {video.name} are not known, and the model learns from them; "
            "use a data set that has them (lad2000), or set unknown: abnormal to take all their frames as abnormal"
        )
    with video.open("clips") as artifact:
        clips = read_clips(artifact)
    return clip_labels(np.where(labels < 0, 1, labels).astype(np.int8), clips.start, clips.stop)


def window_clips(clips: int, length: int, rule: WindowRule) -> np.ndarray:
    """int64 (windows, length): the clips of each window of a scored video.

    The last clip is repeated until the number of clips is a multiple of `length`. A window begins at each clip that
    leaves room for it. `published` mixes the clips of different windows, as the released test.py does: it writes the
    windows one after the other, and reads the row as the first clip of every window, then the second of every window.
    """
    filled = -(-clips // length) * length
    found: np.ndarray = np.arange(filled - length + 1)[:, None] + np.arange(length)
    if rule == "published":
        found = found.reshape(length, -1).T
    return found.clip(max=clips - 1)


def highest(scores: np.ndarray, clips: int) -> np.ndarray:
    """(clips, 16): the highest of the scores that the windows give to each clip. Scores are (windows, length, 16)."""
    windows, length = scores.shape[:2]
    found = np.zeros((windows + length - 1, *scores.shape[2:]), scores.dtype)
    for place in range(length):
        part = found[place : place + windows]
        np.maximum(part, scores[:, place], out=part)
    return found[:clips]


def frames_of(start: np.ndarray, stop: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """int64 (clips, 16) twice: for each score of a clip its first frame, and the frame after its last.

    A clip of 16 frames has one score for each frame. In a shorter clip the last scores have no frame; in a longer one
    the frames are divided evenly.
    """
    length, steps = np.maximum(stop - start, CLIP_SCORES)[:, None], np.arange(CLIP_SCORES + 1)
    edges = np.minimum(start[:, None] + -(-length * steps // CLIP_SCORES), stop[:, None])
    return edges[:, :-1], edges[:, 1:]


def clip_labels(labels: np.ndarray, start: np.ndarray, stop: np.ndarray) -> np.ndarray:
    """(clips, 16) from labels (frames,): the label of each score's first frame, or of the clip's last frame."""
    first, _ = frames_of(start, stop)
    found: np.ndarray = labels[np.minimum(first, stop[:, None] - 1)]
    return found


# The network of LAD2000: wanboyang/anomaly_detection_LAD2000 @ca51f97, model.py, AED_T, with its parameter names.

HIDDEN = 128
SIDE = 4
CLIP_SCORES = 16  # as published, a clip has one score for each of its 16 frames


class ConvLstmCell(nn.Module):
    """A convolutional LSTM over maps of 4x4, without peepholes and without offset of the forget gate."""

    def __init__(self, channels: int, precision: Precision) -> None:
        super().__init__()
        self.channels, self.precision = channels, precision
        self.Gates = nn.Conv2d(channels + HIDDEN, 4 * HIDDEN, 3, padding=1)

    def forward(self, maps: Tensor) -> Tensor:
        """The hidden maps (steps, n, 128, 4, 4) of all steps, from maps (steps, n, channels, 4, 4)."""
        hidden, cell, found = None, None, []
        for given in self._read(maps):
            whole = given if hidden is None else given + self._remember(hidden)
            into, keep, out, candidate = whole.chunk(4, dim=1)
            fresh = into.sigmoid() * candidate.tanh()
            cell = fresh if cell is None else keep.sigmoid() * cell + fresh
            hidden = out.sigmoid() * cell.tanh()
            found.append(hidden)
        return torch.stack(found)

    def _read(self, maps: Tensor) -> Tensor:
        """The part of the gates that depends on the input, with the bias. It needs no state: all steps go at once."""
        with products(self.precision, maps.device):
            weight = self.Gates.weight[:, : self.channels]
            gates = functional.conv2d(maps.flatten(0, 1), weight, self.Gates.bias, padding=1)
        return gates.float().view(*maps.shape[:2], *gates.shape[1:])

    def _remember(self, hidden: Tensor) -> Tensor:
        """The part of the gates that depends on the hidden maps of the last step."""
        with products(self.precision, hidden.device):
            return functional.conv2d(hidden, self.Gates.weight[:, self.channels :], padding=1).float()


class Head(nn.Module):
    """Two linear layers without bias."""

    def __init__(self, out: int) -> None:
        super().__init__()
        self.fc_1 = nn.Linear(1024, 512, bias=False)
        self.fc_2 = nn.Linear(512, out, bias=False)

    def forward(self, hidden: Tensor) -> Tensor:
        """(n, out) of (n, 1024)."""
        found: Tensor = self.fc_2(functional.relu(self.fc_1(hidden)))
        return found


class LadNetwork(nn.Module):
    """From windows of `max_seqlen` clips to the class of each window, and to 16 scores in 0..1 for each clip.

    The features become maps of 4x4: channel c, row r, column s has number 16 c + 4 r + s. As published, although pooled
    features have no neighbours in space.
    """

    def __init__(self, channels: int, classes: int, recipe: LadRecipe) -> None:
        super().__init__()
        self.convlstm1 = ConvLstmCell(channels // SIDE**2, recipe.precision)
        self.convlstm2 = ConvLstmCell(HIDDEN, recipe.precision)
        self.fc_down = nn.Linear(HIDDEN * SIDE**2, 1024)
        self.cls_head = Head(classes)
        self.reg_head = Head(CLIP_SCORES * recipe.max_seqlen)

    def forward(self, windows: Tensor) -> tuple[Tensor, Tensor]:
        """Logits (n, classes) and scores (n, max_seqlen, 16) of windows (n, max_seqlen, channels)."""
        count, steps = windows.shape[:2]
        maps = windows.transpose(0, 1).reshape(steps, count, -1, SIDE, SIDE)
        last = self.convlstm2(self.convlstm1(maps))[-1]
        hidden = functional.relu(self.fc_down(last.flatten(1)))
        return self.cls_head(hidden), self.reg_head(hidden).sigmoid().view(count, steps, CLIP_SCORES)


WINDOWS = 256  # number of windows that are scored together


class Lad(Model[LadRecipe]):
    """Fully supervised: it learns the class of each training video, and which of its frames are abnormal."""

    def train(self, videos: Sequence[Features], out: ArtifactWriter, resume: Path, progress: Say) -> None:
        """Write the parameters after the last step, those of the snapshots, and facts about the training.

        Raises DatasetError if videos have no annotation or no abnormal frames in it, if there are too few videos of one
        kind, or if the features do not fit the network.
        """
        recipe = self.recipe
        labels = read_labels(videos, recipe)
        bags = gather(videos, one_view, resume)
        if bags.channels % SIDE**2:
            raise DatasetError(
                f"lad: features have {bags.channels} numbers, and the network needs a multiple of {SIDE**2}"
            )
        recipe = fit_sample_size(recipe, bags, out, progress)
        sampler = Sampler(bags, labels, recipe)
        progress(f"{len(bags.rows)} clips of {len(bags)} videos, {len(sampler.classes)} classes")
        out.note(classes=sampler.classes, abnormal_share=float(labels.mean()))
        steps = min(recipe.max_steps, recipe.max_epoch * len(bags))
        network = seeded(recipe.seed, lambda: LadNetwork(bags.channels, len(sampler.classes), recipe)).to(self.device)
        train_on(bags, recipe, steps, network, partial(step_losses, network, sampler, recipe), resume, out, progress)

    def score(self, model: Artifact, videos: Sequence[Features], out: ArtifactWriter, progress: Say) -> None:
        """Score each video's frames, and note the class that the network gives each video."""
        recipe = self.recipe
        facts = model.meta["statistics"]
        build = partial(LadNetwork, int(facts["channels"]), len(facts["classes"]), recipe)
        categories: list[str] = []

        def judge(networks: Sequence[LadNetwork], clips: Clips, frames: int) -> np.ndarray:
            category, scores = score_frames(networks, clips, frames, recipe)
            categories.append(facts["classes"][category])
            return scores

        networks = read_networks(model, build, recipe.snapshots, self.device)
        score_videos(networks, videos, out, recipe.snapshots, judge, progress)
        out.note(categories=categories)


def step_losses(network: LadNetwork, sampler: Sampler, recipe: LadRecipe, step: int) -> Tensor:
    """(3,): the total loss of a step and its two parts, with gradient."""
    batch = sampler.batch(step)
    device = network.fc_down.weight.device
    logits, scores = network(torch.from_numpy(batch.clips).to(device))
    return losses(logits, scores, torch.from_numpy(batch.classes), torch.from_numpy(batch.labels), recipe)


def losses(logits: Tensor, scores: Tensor, classes: Tensor, labels: Tensor, recipe: LadRecipe) -> Tensor:
    """(3,): the total, the cross entropy of the classes (n,), and the smooth L1 loss of scores and frame labels."""
    of_class = functional.cross_entropy(logits, classes.to(logits.device))
    of_scores = functional.smooth_l1_loss(scores, labels.to(scores.device))
    return torch.stack([recipe.class_weight * of_class + recipe.score_weight * of_scores, of_class, of_scores])


def score_frames(
    networks: Sequence[LadNetwork], clips: Clips, frames: int, recipe: LadRecipe
) -> tuple[int, np.ndarray]:
    """The number of the class that the last network gives a video, and its scores, float64 (networks, frames).

    A frame gets the highest score of all windows that contain it.
    """
    features = one_view(clips.features)
    chosen = window_clips(len(clips), recipe.max_seqlen, recipe.windows)
    answers = [score_windows(network, features, chosen) for network in networks]
    start, stop = (edges.ravel() for edges in frames_of(clips.start, clips.stop))
    there = stop > start
    found = (highest(scores, len(clips)).ravel().astype(np.float64) for _, scores in answers)
    scores = np.stack([spread(each[there], start[there], stop[there], frames) for each in found])
    return int(answers[-1][0].mean(axis=0).argmax()), scores


@exact()
@torch.no_grad()
def score_windows(network: LadNetwork, features: np.ndarray, windows: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """float32 probabilities (windows, classes) and scores (windows, length, 16) of windows (windows, length)."""
    device = network.fc_down.weight.device
    classes, scores = [], []
    for start in range(0, len(windows), WINDOWS):
        logits, found = network(torch.from_numpy(features[windows[start : start + WINDOWS]]).to(device))
        classes.append(logits.softmax(dim=1).cpu().numpy())
        scores.append(found.cpu().numpy())
    return np.concatenate(classes), np.concatenate(scores)
