"""Scored videos from which `bench.intervals` draws test sets: of ShanghaiTech, of UCF-Crime, and simulated."""

import json

import numpy as np
import torch
from sklearn.linear_model import LogisticRegression

from bench.support.machine import shared
from features.evaluate.metrics.frame_level import LabelledFrames
from features.models.arnet.model import compute_losses
from features.models.arnet.network import init_random
from features.models.arnet.recipe import ArNetRecipe

Videos = list[LabelledFrames]
SEGMENTS = 32
FRAME_STEP, UCF_FRAME_STEP = 4, 16  # between evaluated frames, for speed
DIMENSIONS, STEPS, BATCH_PER_CLASS = 128, 250, 15  # of the small AR-Net
SIMULATED_VIDEOS = 4000


class ShanghaiTech:
    """The weakly supervised split: I3D features of 32 segments per video, and the labels of its 199 test videos."""

    def __init__(self) -> None:
        files = [f"features_32seg_{part}.npz" for part in ("train", "test")]
        folder = shared("data", "shanghaitech_i3d", needs=[*files, "test_frame_mask.npz", "weak_split.json"])
        split, masks = json.loads((folder / "weak_split.json").read_text()), np.load(folder / "test_frame_mask.npz")
        self.train, self.test = (
            np.stack([arrays[video["name"]] for video in split[part]]).astype(np.float32)
            for part, file in zip(("train", "test"), files, strict=True)
            for arrays in [np.load(folder / file)]
        )
        self.abnormal = np.array([video["label"] == 1 for video in split["train"]])
        self.labels = [
            (masks[video["name"]] if video["label"] else np.zeros(video["frames"])).astype(np.int8)[::FRAME_STEP]
            for video in split["test"]
        ]

    def logistic_regression(self) -> Videos:
        """Fit a classifier to the videos' mean features, and score the test segments."""
        model = LogisticRegression(C=100, max_iter=300).fit(self.train.mean(axis=1), self.abnormal)
        return _frames(self.labels, np.stack([model.decision_function(video) for video in self.test]))

    def arnet(self, seeds: int) -> list[Videos]:
        """Train a small AR-Net on the principal components, once per seed."""
        torch.manual_seed(0)
        train, test = (torch.from_numpy(each - self.train.mean(axis=(0, 1))) for each in (self.train, self.test))
        axes = 10 * torch.pca_lowrank(train.flatten(0, 1), DIMENSIONS)[2]
        return [_frames(self.labels, self._train_and_score(train @ axes, test @ axes, seed)) for seed in range(seeds)]

    def _train_and_score(self, train: torch.Tensor, test: torch.Tensor, seed: int) -> np.ndarray:
        torch.manual_seed(seed)
        rng, recipe = np.random.default_rng(seed), ArNetRecipe()
        network = init_random(recipe, DIMENSIONS)
        adam = torch.optim.Adam(network.parameters(), 1e-3, weight_decay=recipe.weight_decay, fused=True)
        groups, lengths = [self.abnormal, ~self.abnormal], torch.full((2 * BATCH_PER_CLASS,), SEGMENTS)
        for _ in range(STEPS):
            rows = np.concatenate([rng.choice(np.flatnonzero(group), BATCH_PER_CLASS, False) for group in groups])
            adam.zero_grad()
            compute_losses(network(train[rows]), lengths, torch.tensor(self.abnormal[rows]), recipe)[0].backward()
            adam.step()
        return np.asarray(network.eval()(test).detach().double().numpy())


def ucf_crime_regression(labels: dict[str, np.ndarray]) -> Videos:
    """Fit a classifier to C3D segments with their videos' labels, and score the test videos that have `labels`."""
    files = ["extraction_a_1156videos_pca64.npz", "extraction_b_test290_pca64.npz"]
    folder = shared("data", "ucf_crime_c3d", needs=[*files, "split.json"])
    train, test = (np.load(folder / file) for file in files)
    videos = json.loads((folder / "split.json").read_text())["train"]
    segments = np.concatenate([train[video["name"]] for video in videos], dtype=np.float32)
    model = LogisticRegression().fit(segments, np.repeat([video["label"] for video in videos], SEGMENTS))
    scores = np.stack([model.decision_function(test[name]) for name in labels])
    return _frames([row[::UCF_FRAME_STEP] for row in labels.values()], scores)


def minus_length(videos: Videos) -> Videos:
    """Return the scores of the best baseline on the same videos."""
    return [LabelledFrames(each.labels, np.full(len(each.labels), -float(len(each.labels)))) for each in videos]


def _frames(labels: list[np.ndarray], segments: np.ndarray) -> Videos:
    pairs = zip(labels, segments, strict=True)
    return [LabelledFrames(row, scores[np.arange(len(row)) * SEGMENTS // len(row)]) for row, scores in pairs]


def simulate(gain: float, length_spread: float) -> tuple[Videos, Videos]:
    """Return two equally good scorers whose errors are shared by a video's frames. Half of the videos are abnormal.

    gain           the mean rise of the score in an anomaly, whose standard deviation over videos is 1
    length_spread  the standard deviation of the logarithm of a video's length
    """
    rng = np.random.default_rng(0)
    lengths = (40 * rng.lognormal(0, length_spread, SIMULATED_VIDEOS)).clip(10, 2000).astype(np.int64)
    labels = [(np.arange(length) < length // 3 * (row % 2)).astype(np.int8) for row, length in enumerate(lengths)]
    first, second = (
        [LabelledFrames(row, rng.normal(rng.normal(0, 0.5) + rng.normal(gain, 1) * row, 0.6)) for row in labels]
        for _ in range(2)
    )
    return first, second


def simulate_misses(gain: float, missed: float) -> tuple[Videos, Videos]:
    """Return two equally good scorers of abnormal videos. Each misses a fraction of them; the others are alike."""
    rng, labels = np.random.default_rng(0), (np.arange(60) < 25).astype(np.int8)
    first, second = (
        [LabelledFrames(labels, rng.normal(gain * found * labels)) for found in rng.random(SIMULATED_VIDEOS) >= missed]
        for _ in range(2)
    )
    return first, second
