"""STG-NF's real training and scoring against a plain script.

Both use the network and the window rules, which `test_network.py` and `test_windows.py` check.
"""

import math
from dataclasses import replace

import numpy as np
import pytest
import torch

from features.evaluate.scores import Scores
from features.models.stgnf.network import NormalisingFlow
from features.models.stgnf.recipe import StgnfRecipe
from features.models.stgnf.samples import load_samples, read_pose_tracks
from features.models.stgnf.windows import PublishedRule, SoundRule
from tests.models.replay import RecordedTraining
from tests.models.training import score

pytestmark = pytest.mark.integration

OPTIONS = {
    "seg_len": 8,
    "seg_stride": 5,
    "num_transform": 3,
    "K": 2,
    "epochs": 4,
    "batch_size": 17,
    "learning_rate": 0.003,
    "lr_decay": 0.6,
    "seed": 7,
}
RATES = [0.003, 0.003, 0.0018, 0.00108]
HEIGHT = 5000  # 1 % of it is above the body size of the smaller people


def training_windows(videos, rule):
    """Return the windows, and the person of each."""
    tracks = [track for video in sorted(videos, key=lambda each: each.source) for track in read_pose_tracks(video)]
    windows = []
    people = []
    for transform in range(3):
        for track in tracks:
            joints = rule.cut(track, 8, 5).joints
            windows.append(rule.normalised(rule.augmented(joints, transform), HEIGHT))
            people += [track.id] * len(joints)
    return torch.from_numpy(np.concatenate(windows)), torch.tensor(people)


def negative_log_likelihood(network, windows, centres):
    latent, log_determinant = network(windows)
    log_prior = torch.distributions.Normal(centres.view(-1, 1), 1).log_prob(latent.flatten(1)).sum(dim=1)
    return -(log_prior + log_determinant) / (2 * 8 * 18) / math.log(2)


@pytest.mark.parametrize(
    ("options", "rule"),
    [
        ({"R": 1.5, "max_missing": 4}, SoundRule(max_missing=4)),
        ({"R": 2.5, "min_body_size": 70, "supervised": True}, SoundRule(min_body_size=70)),
        # The distant prior gives gradients that are clipped.
        ({"R": 400, "windows": "published", "frame_order": "string"}, PublishedRule(frame_order="string")),
    ],
    ids=["one class", "supervised", "published"],
)
def test_training_and_scores_match_a_plain_script(store, video, tmp_path, monkeypatch, options, rule):
    monkeypatch.setattr("features.models.stgnf.model.SCORING_BATCH_SIZE", 9)
    first = video("a", {1: [*range(14), *range(17, 36)]})
    second = video("b", {2: range(3, 26), 5: range(11, 40)}, abnormal=[5])
    videos = [replace(each, height=HEIGHT) for each in (first, second)]
    recipe = StgnfRecipe(**OPTIONS, **options)
    training = RecordedTraining(store, recipe, videos, tmp_path)

    windows, people = training_windows(videos, rule)
    centres = torch.where((people == 5) & recipe.supervised, -recipe.R, recipe.R)
    torch.manual_seed(7)
    network = NormalisingFlow(8, 2)
    adamax = torch.optim.Adamax(network.parameters())
    history = []
    for epoch, rate in enumerate(RATES):
        adamax.param_groups[0]["lr"] = rate
        order = np.random.default_rng([7, epoch]).permutation(len(windows))
        losses = []
        for rows in torch.from_numpy(order).split(17):
            loss = negative_log_likelihood(network, windows[rows], centres[rows]).mean()
            training.replay_step(adamax, loss, max_norm=100)
            losses.append(loss.item())
        history.append([epoch + 1, np.mean(losses)])

    assert training.log[0] == f"{len(windows) // 3} windows from 2 videos, 3 variants"
    training.assert_finished()
    training.assert_stored(network)
    training.assert_history(["epoch", "loss"], history)

    expected = []
    for track in read_pose_tracks(second):
        cut = rule.cut(track, 8, 1)
        windows = torch.from_numpy(rule.normalised(cut.joints, HEIGHT))
        bits = negative_log_likelihood(network.eval(), windows, torch.tensor(recipe.R))
        for frame, value in zip(*rule.on_frames(cut.starts, bits.detach().numpy(), 8), strict=True):
            points = track.joints[frame - track.frames[0], :, :2]
            expected.append([frame, *points.min(axis=0), *points.max(axis=0), value])
    objects = Scores(score(store, "b", training.model, recipe, videos)).objects(second.source)
    np.testing.assert_allclose(sorted(objects.tolist()), sorted(expected), rtol=1e-5)


@pytest.mark.parametrize(("abnormal_joints", "label"), [(11, -1), (12, 1)])
def test_a_window_with_12_abnormal_joints_is_abnormal_only_above_the_limit(video, abnormal_joints, label):
    recipe = StgnfRecipe(supervised=True, abnormal_joints=abnormal_joints, **OPTIONS)
    samples = load_samples([video("a", {1: range(8), 2: range(8)}, abnormal=[2])], recipe)
    assert samples.labels.tolist() == [1, label] * 3
