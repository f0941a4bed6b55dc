"""LAD's real training and scoring against a plain script. `test_golden.py` checks the network that both use."""

from collections import Counter
from types import SimpleNamespace

import numpy as np
import pytest
import torch

from features.evaluate.scores import Scores
from features.models.lad.network import LadNetwork
from features.models.lad.recipe import LadRecipe
from tests.models.bags import clips_video
from tests.models.replay import RecordedTraining
from tests.models.training import score

pytestmark = pytest.mark.integration

CLASSES = ["Crash", "Fire", "normal"]
OPTIONS = {
    "max_seqlen": 3,
    "sample_size": 2,
    "tries": 4,
    "seed": 5,
    "class_weight": 0.6,
    "score_weight": 7.0,
    "learning_rate": 0.002,
    "weight_decay": 0.003,
}


@pytest.fixture(autouse=True)
def _narrow_network_and_small_batches(monkeypatch):
    monkeypatch.setattr("features.models.lad.network.HIDDEN_CHANNELS", 6)
    monkeypatch.setattr("features.models.lad.model.SCORING_BATCH_SIZE", 4)
    monkeypatch.setattr("features.models.bags.READ_BATCH_CLIPS", 5)


def clip_means(video):
    return torch.from_numpy(video.open("clips")["features"][:].mean(axis=1))


def is_abnormal(clips):
    return clips[..., 0] > 2


def sample_window(video, rng):
    clips = clip_means(video)
    for _ in range(4 if video.annotation.abnormal else 1):
        window = clips[rng.integers(max(1, len(clips) - 2)) :][:3]
        if is_abnormal(window).any():
            break
    return torch.cat([window, torch.zeros(3 - len(window), 16)])


def step_losses(network, groups, step):
    rng = np.random.default_rng([5, step])
    videos = [group[index] for group in groups for index in rng.choice(len(group), 2, replace=False)]
    windows = torch.stack([sample_window(video, rng) for video in videos])
    classes = [CLASSES.index(video.annotation.category) for video in videos]

    logits, scores = network(windows)
    class_loss = -logits.log_softmax(dim=1)[range(4), classes].mean()
    score_loss = (scores - is_abnormal(windows).float()[..., None]).square().mean() / 2  # smooth L1, below 1
    return torch.stack([0.6 * class_loss + 7 * score_loss, class_loss, score_loss])


@torch.no_grad()
def predict_eight_clips(network, video):
    """Return the class probabilities of each window, and the frame scores."""
    clips = clip_means(video)[[*range(8), 7]]
    highest = torch.zeros(9, 16)
    probabilities = []
    for first in range(7):
        logits, scores = network(clips[None, first : first + 3])
        highest[first : first + 3] = highest[first : first + 3].maximum(scores[0])
        probabilities.append(logits[0].softmax(dim=0))
    return torch.stack(probabilities), highest[:8].flatten()


@pytest.mark.parametrize(("limits", "steps"), [({"max_epoch": 2}, 2 * 5), ({"max_steps": 7}, 7)])
def test_training_and_scores_match_a_plain_script(store, tmp_path, limits, steps):
    abnormal = [
        clips_video(store, f"abnormal {clips}", clips, [odd], category=category, crops=2)
        for clips, odd, category in [(2, 1, "Fire"), (9, 4, "Crash"), (14, 13, "Fire")]
    ]
    normal = [clips_video(store, f"normal {clips}", clips, crops=2) for clips in (4, 11)]
    recipe = LadRecipe(**OPTIONS, **limits)
    training = RecordedTraining(store, recipe, abnormal + normal, tmp_path)

    groups = [sorted(group, key=lambda video: video.source) for group in (abnormal, normal)]
    torch.manual_seed(5)
    network = LadNetwork(16, 3, recipe)
    adam = torch.optim.Adam(network.parameters(), lr=0.002, weight_decay=0.003, fused=True)
    losses = []
    for step in range(steps):
        terms = step_losses(network, groups, step)
        training.replay_step(adam, terms[0])
        losses.append(terms.tolist())

    assert training.log[0] == "40 clips of 5 videos, 3 classes"
    training.assert_finished()
    training.assert_stored(network)
    training.assert_history(["step", "loss", "class loss", "score loss"], [[steps, *np.mean(losses, axis=0)]])

    new = clips_video(store, "new", 8, [5], crops=2, split="test")
    probabilities, expected = predict_eight_clips(network, new)
    scores = score(store, "b", training.model, recipe, [new])
    np.testing.assert_allclose(scores["scores"][:], expected, rtol=1e-5)
    assert scores.meta["statistics"]["window_categories"] == [Counter(CLASSES[row.argmax()] for row in probabilities)]


@torch.no_grad()
def test_the_class_comes_from_the_last_snapshot_and_scores_from_each(store, monkeypatch):
    recipe = LadRecipe(**OPTIONS, snapshots=3)
    video = clips_video(store, "new", 8, [5], split="test")
    torch.manual_seed(0)
    networks = [LadNetwork(16, 3, recipe) for _ in CLASSES]
    for network, predicted in zip(networks, [0, 2, 1], strict=True):
        network.cls_head.fc_2.weight[predicted] = 1

    monkeypatch.setattr("features.models.lad.model.load_networks", lambda *_: networks)
    trained = SimpleNamespace(meta={"statistics": {"classes": CLASSES, "channels": 16}})

    scores = score(store, "b", trained, recipe, [video])
    assert scores.meta["statistics"]["categories"] == ["Fire"]
    expected = [predict_eight_clips(each, video)[1].numpy() for each in networks]
    np.testing.assert_allclose(Scores(scores).snapshots(video.source).T, expected, rtol=1e-5)
