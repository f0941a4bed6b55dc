"""AR-Net's real training and scoring against a plain script, with options away from their defaults."""

import math

import numpy as np
import pytest
import torch
from torch import nn

from features.models.arnet.recipe import ArNetRecipe
from features.models.scores import SNAPSHOT_SCORES
from tests.models.bags import clips_video
from tests.models.replay import RecordedTraining, derived_seed
from tests.models.training import assert_equal, score, train

pytestmark = pytest.mark.integration

OPTIONS = {
    "epochs": 3,
    "sample_size": 2,
    "max_seqlen": 8,
    "seed": 5,
    "snapshots": 2,
    "dropout": 0.2,
    "k": 3,
    "dmil_weight": 0.6,
    "centre_weight": 7.0,
    "learning_rate": 0.004,
    "weight_decay": 0.03,
}


def clip_means(video):
    return torch.from_numpy(video.open("clips")["features"][:].mean(axis=1))


def initial_network():
    torch.manual_seed(5)
    network = nn.ModuleDict({"classifier": nn.Linear(16, 1), "fc": nn.Linear(16, 16)})
    for layer in network.values():
        nn.init.xavier_uniform_(layer.weight)
        nn.init.zeros_(layer.bias)
    return network


def clip_scores(network, clips, dropout=0.0):
    return network.classifier(nn.functional.dropout(network.fc(clips).relu(), dropout)).sigmoid()[..., 0]


def subsample(video, rng):
    clips = clip_means(video)
    if len(clips) <= 8:
        return clips
    if video.annotation.abnormal:
        edges = np.arange(8) * len(clips) // 8
        return clips[[*rng.integers(edges[:-1], edges[1:] + 1), edges[-1]]]
    return clips[rng.integers(len(clips) - 7) :][:8]


def step_losses(network, groups, step, loss):
    rng = np.random.default_rng([5, step])
    videos = [group[index] for group in groups for index in rng.choice(len(group), 2, replace=False)]
    bags = [subsample(video, rng) for video in videos]
    torch.manual_seed(derived_seed(5, step))
    scores = clip_scores(network, nn.utils.rnn.pad_sequence(bags, batch_first=True), dropout=0.2)

    top = [row[: len(bag)].topk(math.ceil(len(bag) / 3)).values for row, bag in zip(scores, bags, strict=True)]
    errors = torch.cat([1 - top[0], 1 - top[1], top[2], top[3]])
    mil = errors.square().mean() if loss == "mse" else -(1 - errors).log().mean()
    centre = (scores[2].var() + scores[3].var()) / 2
    return torch.stack([0.6 * mil + 7 * centre, mil, centre])


@pytest.mark.parametrize(("loss", "skip_padding"), [("ce", False), ("mse", True)])
def test_training_and_scores_match_a_plain_script(store, tmp_path, loss, skip_padding):
    abnormal = [clips_video(store, f"abnormal {clips}", clips, [1, 2], crops=3) for clips in (4, 8, 19)]
    normal = [clips_video(store, f"normal {clips}", clips, crops=3) for clips in (3, 7, 9, 13)]
    new = clips_video(store, "new", 11, [6], crops=3, split="test")
    recipe = ArNetRecipe(loss=loss, skip_padding=skip_padding, **OPTIONS)
    training = RecordedTraining(store, recipe, abnormal + normal, tmp_path)

    groups = [sorted(group, key=lambda video: video.source) for group in (abnormal, normal)]
    network = initial_network()
    adam = torch.optim.Adam(network.parameters(), lr=0.004, weight_decay=0.03)
    losses = []
    expected = []
    for prefix, steps in {"snapshot-1.": range(10), "": range(10, 3 * 7)}.items():
        for step in steps:
            terms = step_losses(network, groups, step, loss)
            training.replay_step(adam, terms[0])
            losses.append(terms.tolist())
        training.assert_stored(network, prefix)
        expected.append(np.repeat(clip_scores(network, clip_means(new)).tolist(), 16))

    assert training.log[0] == "63 clips of 7 videos, 3 of them abnormal"
    training.assert_finished()
    training.assert_history(["step", "loss", "MIL loss", "centre loss"], [[21, *np.mean(losses, axis=0)]])
    scores = score(store, "b", training.model, recipe, [new])
    np.testing.assert_allclose(scores[SNAPSHOT_SCORES][:].T, expected, rtol=1e-4)
    np.testing.assert_allclose(scores["scores"][:], expected[1], rtol=1e-4)


@pytest.mark.parametrize(("abnormal", "normal", "limit", "size"), [(2, 3, 30, 2), (4, 1, 30, 1), (3, 4, 2, 2)])
def test_a_fitted_sample_size_trains_like_that_size(store, tmp_path, abnormal, normal, limit, size):
    videos = [clips_video(store, str(n), 4, [1] if n < abnormal else []) for n in range(abnormal + normal)]
    fitted = train(store, "a", ArNetRecipe(epochs=1, sample_size=limit, fit_sample_size=True), videos, tmp_path / "a")
    stated = train(store, "b", ArNetRecipe(epochs=1, sample_size=size), videos, tmp_path / "b")
    assert_equal(fitted, stated)
    assert fitted.meta["statistics"]["sample_size"] == size
