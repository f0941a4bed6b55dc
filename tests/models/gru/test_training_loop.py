"""The real training and scoring of `gru` against a plain script, with options away from their defaults."""

from dataclasses import replace

import numpy as np
import pytest
import torch
from torch import nn

from features.evaluate.scores import Scores
from features.extract.maps.stored import read_maps
from features.models.base import FrameTruth
from features.models.cell_regions import find_regions
from features.models.gru.model import _masked_bce
from features.models.gru.recipe import GruRecipe
from tests.models.replay import RecordedTraining, derived_seed
from tests.models.scenes import scene
from tests.models.training import score

pytestmark = pytest.mark.integration

RECIPE = GruRecipe(
    share=0.25, frames=7, hidden=5, steps=12, batch=3, learning_rate=0.004, weight_decay=0.03, dropout=0.2, seed=9
)


class PlainNetwork(nn.Module):
    """The network for maps of 4 channels, 6 rows and 8 columns, one frame at a time."""

    def __init__(self):
        super().__init__()
        self.even = nn.GroupNorm(1, 4)
        self.see = nn.Conv2d(4 + 2, 5, 1)
        self.look = nn.Conv2d(5, 1, 1)
        self.remember = nn.GRU(5, 5)
        self.judge_frame = nn.Linear(10, 1)
        self.judge_place = nn.Conv2d(10, 1, 1)

    def forward(self, maps, channel_factors):
        """Return the frame probabilities, cell probabilities and attention of one sequence."""
        y = (torch.arange(6) / 2.5 - 1)[:, None].expand(1, 6, 8)
        x = (torch.arange(8) / 3.5 - 1).expand(1, 6, 8)
        state = torch.zeros(1, 5)
        outputs = []
        for frame, factors in zip(maps, channel_factors, strict=True):
            embedded = self.see(torch.cat([self.even(frame[None])[0], y, x])).relu() * factors[:, None, None]
            attention = self.look(embedded)[0].exp()
            attention = attention / attention.sum()
            pooled = torch.einsum("cyx,yx->c", embedded, attention)
            _, state = self.remember(pooled[None], state)
            whole = self.judge_frame(torch.cat([pooled, state[0]]))[0]
            cells = self.judge_place(torch.cat([embedded, state.view(5, 1, 1).expand(5, 6, 8)]))[0]
            outputs.append((whole.sigmoid(), cells.sigmoid(), attention))
        return [torch.stack(column) for column in zip(*outputs, strict=True)]


def maps_of(video):
    return torch.from_numpy(read_maps(video.open("maps"), 0, video.frames))


def labelled_videos(store):
    """Return videos with their cell labels: one with masks, and a shorter one with unknown frames and no masks."""
    masked = scene(store, "masked", range(5, 17))
    masks = np.roll(list(masked.truth.masks()), (3, 1), axis=(1, 2))  # so that cells are partly covered
    masked = replace(masked, truth=FrameTruth(masked.truth.labels, lambda: iter(masks)))
    covered = masks.reshape(24, 6, 10, 8, 10).mean(axis=(2, 4))
    assert ((covered > 0.25) & (covered < 0.5)).any()

    labels = np.repeat(np.int8([0, 1, -1, 0]), [4, 6, 3, 5])
    unmasked = replace(scene(store, "unmasked", range(4, 10)), frames=18, truth=FrameTruth(labels))
    return [(masked, 1.0 * (covered > 0.25)), (unmasked, np.zeros((18, 6, 8)) - (labels != 0)[:, None, None])]


def sample_sequence(labelled):
    choices = [(video, cells, start) for video, cells in labelled for start in range(video.frames - 6)]
    video, cells, start = choices[torch.randint(len(choices), ())]
    maps, frames, cells = (torch.as_tensor(each[start:][:7]) for each in (maps_of(video), video.truth.labels, cells))
    if torch.rand(()) < 0.5:
        return maps.flip(-1), frames, cells.flip(-1)
    return maps, frames, cells


def cross_entropy(probabilities, labels):
    probabilities = torch.cat(probabilities)
    labels = torch.cat(labels)
    return -torch.cat([probabilities[labels == 1], 1 - probabilities[labels == 0]]).log().mean()


def step_losses(network, labelled, step):
    torch.manual_seed(derived_seed(9, step))
    maps, frame_labels, cell_labels = zip(*(sample_sequence(labelled) for _ in range(3)), strict=True)
    dropout = torch.empty(3, 7, 5).bernoulli_(0.8) / 0.8
    frames, cells, _ = zip(*map(network, maps, dropout, strict=False), strict=True)

    frame_loss = cross_entropy(frames, frame_labels)
    cell_loss = cross_entropy(cells, cell_labels)
    return torch.stack([frame_loss + 5 * cell_loss, frame_loss, cell_loss])


def test_training_and_scores_match_a_plain_script(store, tmp_path, monkeypatch):
    monkeypatch.setattr("features.models.gru.model.CHUNK_FRAMES", 10)
    labelled = labelled_videos(store)
    training = RecordedTraining(store, RECIPE, [video for video, _ in labelled], tmp_path)

    torch.manual_seed(9)
    network = PlainNetwork()
    adam = torch.optim.Adam(network.parameters(), lr=0.004, weight_decay=0.03)
    losses = []
    for step in range(12):
        terms = step_losses(network, labelled, step)
        training.replay_step(adam, terms[0])
        losses.append(terms.tolist())

    training.assert_finished()
    training.assert_stored(network)
    training.assert_history(["step", "loss", "frame loss", "cell loss"], [[12, *np.mean(losses, axis=0)]])

    new = scene(store, "new", range(8, 15))
    frames, cells, attention = (each.detach().numpy() for each in network(maps_of(new), torch.ones(24, 5)))
    scores = Scores(score(store, "b", training.model, RECIPE, [new]))
    np.testing.assert_allclose(scores.frames(new.source), frames, rtol=1e-5)
    np.testing.assert_allclose(scores.maps(new.source).scores, cells, atol=5e-4)
    np.testing.assert_allclose(scores.maps(new.source).attention, attention, atol=1e-4)
    np.testing.assert_allclose(scores.objects(new.source), find_regions(cells, 60, 80), rtol=1e-5)


@pytest.mark.parametrize(("labels", "loss"), [([-1.0, -1.0], 0), ([-1.0, 1.0], np.log(2))])
def test_the_loss_with_at_most_one_known_label(labels, loss):
    assert _masked_bce(torch.tensor([3.0, 0.0]), torch.tensor(labels)).item() == pytest.approx(loss)
