"""Clip windows and their labels for the LAD2000 model: random for training, sliding for scoring."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

import numpy as np

from features.datasets.base import NORMAL, Annotation
from features.errors import DatasetError
from features.extract.clips.table import read_clips
from features.models.bags import (
    Bags,
    require_annotation,
    sort_by_digest,
    split_by_label,
)
from features.models.base import Features
from features.models.batches import request_rows
from features.models.lad.network import SCORES_PER_CLIP
from features.models.lad.recipe import LadRecipe

WindowRule = Literal["ordered", "published"]


@dataclass(frozen=True)
class LadBatch:
    """The windows of one training step, those from anomalous videos first.

    clips    float32 (windows, max_seqlen, channels), zero-padded
    labels   float32 (windows, max_seqlen, 16): 1 anomalous, 0 normal
    classes  int64 (windows,): the class of each window's video
    """

    clips: np.ndarray
    labels: np.ndarray
    classes: np.ndarray


class LadSampler:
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
        self._bags = bags
        self._labels = labels
        self._recipe = recipe

        self.classes = class_names(bags.annotations)
        self._class = np.array([self.classes.index(annotation._class_name) for annotation in bags.annotations])
        self._groups = split_by_label(bags, recipe.sample_size, both=bool(bags.abnormal.all()))
        self._ahead: dict[int, tuple[np.ndarray, list[np.ndarray]]] = {}

    def batch(self, step: int) -> LadBatch:
        """Sample the batch for `step`. No video appears twice in the same half."""
        videos, windows = self._ahead.get(step) or self._draw(step)
        self._ahead = {step + 1: self._draw(step + 1)}

        clips = np.zeros((len(videos), self._recipe.max_seqlen, self._bags.channels), np.float32)
        labels = np.zeros((*clips.shape[:2], SCORES_PER_CLIP), np.float32)
        for number, rows in enumerate(windows):
            clips[number, : len(rows)] = self._bags.rows[rows]
            labels[number, : len(rows)] = self._labels[rows]
        return LadBatch(clips, labels, self._class[videos])

    def _draw(self, step: int) -> tuple[np.ndarray, list[np.ndarray]]:
        """Return a step's videos and each window's rows in the bags, which the disk starts to read."""
        rng = np.random.default_rng([self._recipe.seed, step])
        abnormal, normal = (rng.choice(group, self._recipe.sample_size, replace=False) for group in self._groups)
        videos = np.concatenate([abnormal, normal])

        starts = [self._abnormal_start(video, rng) for video in abnormal]
        starts += [self._sample_start(video, rng) for video in normal]

        offsets = self._bags.offsets
        firsts = offsets[videos] + starts
        stops = np.minimum(firsts + self._recipe.max_seqlen, offsets[videos + 1])
        windows = [np.arange(first, stop) for first, stop in zip(firsts, stops, strict=True)]
        request_rows(self._bags.rows, np.concatenate(windows))
        return videos, windows

    def _sample_start(self, video: int, rng: np.random.Generator) -> int:
        """Sample the first clip of a training window of `max_seqlen` clips."""
        last_start = max(0, len(self._bags[video]) - self._recipe.max_seqlen)
        return int(rng.integers(0, last_start, endpoint=True))

    def _abnormal_start(self, video: int, rng: np.random.Generator) -> int:
        """Sample window starts until the window has an anomalous frame or the tries run out."""
        labels = self._labels_of(video)
        for _ in range(self._recipe.tries):
            start = self._sample_start(video, rng)
            if labels[start : start + self._recipe.max_seqlen].any():
                break
        return start

    def _labels_of(self, video: int) -> np.ndarray:
        """Return the clip labels of the video with this index."""
        return self._labels[self._bags.offsets[video] : self._bags.offsets[video + 1]]


def class_names(annotations: Sequence[Annotation]) -> list[str]:
    """Return the categories of the videos: anomalies in alphabetical order, then `normal` if it occurs.

    This is the reference order for UCF-Crime. The reference labels for LAD2000 give a normal video the anomaly class of
    its folder; here it is `normal`, unless the dataset sets `normal_class: folder`.
    """
    categories = {annotation._class_name for annotation in annotations}
    names = sorted(categories - {NORMAL})
    if NORMAL in categories:
        names.append(NORMAL)
    return names


def read_labels(videos: Sequence[Features], recipe: LadRecipe) -> np.ndarray:
    """Read the frame labels of all clips, int8 (clips of all videos, 16), in the order of the bags.

    1 is anomalous and 0 is normal. Raises DatasetError if an anomalous video has no frame labels, unless the recipe
    sets `unknown: abnormal`.
    """
    return np.concatenate([_labels_of(video, recipe) for video in sort_by_digest(videos)])


def _labels_of(video: Features, recipe: LadRecipe) -> np.ndarray:
    """Derive a training video's clip labels from its frame labels; unknown frames count as abnormal."""
    labels = require_annotation(video).labels(video.frames)
    unknown = labels < 0
    if recipe.unknown == "refuse" and unknown.any():
        raise DatasetError(
            f"lad: training video {video.name} has no frame labels, which this model requires; use a dataset that has "
            "them (lad2000), or set 'unknown: abnormal' to treat all frames of such videos as abnormal"
        )
    labels = np.where(unknown, 1, labels).astype(np.int8)

    with video.open("clips") as artifact:
        clips = read_clips(artifact)
    return clip_labels(labels, clips.start, clips.stop)


def window_clips(clips: int, length: int, rule: WindowRule) -> np.ndarray:
    """Return the clip indices of each sliding window for scoring, int64 (windows, length).

    The last clip is repeated up to a multiple of `length`, and the stride is 1. The `published` rule mixes the clips of
    different windows, as the reference test.py does: it concatenates the windows, then reads the result as the first
    clip of every window, the second clip of every window, and so on.
    """
    padded = math.ceil(clips / length) * length
    starts = np.arange(padded - length + 1)
    indices: np.ndarray = starts[:, None] + np.arange(length)

    if rule == "published":
        indices = indices.reshape(length, -1).T
    return indices.clip(max=clips - 1)


def max_over_windows(scores: np.ndarray, clips: int) -> np.ndarray:
    """Reduce window scores (windows, length, 16) to the maximum for each clip, (clips, 16)."""
    windows, length = scores.shape[:2]
    maxima = np.zeros((windows + length - 1, *scores.shape[2:]), scores.dtype)
    for offset in range(length):
        part = maxima[offset : offset + windows]
        np.maximum(part, scores[:, offset], out=part)
    return maxima[:clips]


def score_frame_ranges(start: np.ndarray, stop: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Return the start and stop frame of each of a clip's 16 scores, both int64 (clips, 16).

    A 16-frame clip has one score per frame. In a shorter clip the last scores cover no frames; in a longer one the
    frames are divided evenly.
    """
    lengths = np.maximum(stop - start, SCORES_PER_CLIP)
    fractions = np.arange(SCORES_PER_CLIP + 1) / SCORES_PER_CLIP
    offsets = np.ceil(lengths[:, None] * fractions).astype(np.int64)

    edges = np.minimum(start[:, None] + offsets, stop[:, None])
    return edges[:, :-1], edges[:, 1:]


def clip_labels(labels: np.ndarray, start: np.ndarray, stop: np.ndarray) -> np.ndarray:
    """Convert frame labels (frames,) to (clips, 16), using each score's first frame or else the clip's last one."""
    first, _ = score_frame_ranges(start, stop)
    last_of_clip = stop[:, None] - 1
    targets: np.ndarray = labels[np.minimum(first, last_of_clip)]
    return targets
