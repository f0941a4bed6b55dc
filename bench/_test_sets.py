"""Scored videos from which `bench.intervals` draws test sets: real ones of ShanghaiTech, and simulated ones."""

import json

import numpy as np
import torch
from sklearn.linear_model import LogisticRegression

from bench.machine import shared
from features.evaluate.metrics import LabelledFrames
from features.models.arnet.model import compute_losses
from features.models.arnet.network import init_random
from features.models.arnet.recipe import ArNetRecipe

Videos = list[LabelledFrames]
SEGMENTS, FRAME_STEP = 32, 4  # every fourth frame is evaluated, for speed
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

    def minus_length(self) -> Videos:
        """Return the scores of the best baseline."""
        return [LabelledFrames(row, np.full(len(row), -float(len(row)))) for row in self.labels]

    def logistic_regression(self) -> Videos:
        """Fit a classifier to the videos' mean features, and score the test segments."""
        model = LogisticRegression(C=100, max_iter=300).fit(self.train.mean(axis=1), self.abnormal)
        return self._frames(np.stack([model.decision_function(video) for video in self.test]))

    def arnet(self, seeds: int) -> list[Videos]:
        """Train a small AR-Net on the principal components, once per seed."""
        torch.manual_seed(0)
        train, test = (torch.from_numpy(each - self.train.mean(axis=(0, 1))) for each in (self.train, self.test))
        axes = 10 * torch.pca_lowrank(train.flatten(0, 1), DIMENSIONS)[2]
        return [self._frames(self._train_and_score(train @ axes, test @ axes, seed)) for seed in range(seeds)]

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

    def _frames(self, segments: np.ndarray) -> Videos:
        pairs = zip(self.labels, segments, strict=True)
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
