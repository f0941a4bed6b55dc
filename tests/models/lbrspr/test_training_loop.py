"""LBR-SPR's real training and scoring against a plain script. `test_network.py` checks the network that both use."""

import numpy as np
import pytest
import torch

from features.evaluate.scores import Scores
from features.models.lbrspr.network import AutoEncoders
from features.models.lbrspr.recipe import LbrsprRecipe
from tests.models.lbrspr.conftest import HEIGHT, WIDTH
from tests.models.replay import RecordedTraining, derived_seed
from tests.models.training import score
from tests.support.lab import narrow_network  # noqa: F401

pytestmark = pytest.mark.integration

OPTIONS = {
    "epochs": 4,
    "warmup": 1,
    "batch": 6,
    "seed": 7,
    "learning_rate": 0.003,
    "shrink_rate": 0.9,
    "lambda_raw": 1.7,
    "lambda_of": 0.04,
    "w_raw": 0.3,
    "w_of": 1.9,
    "big_number": 33.0,
}


def read_cubes(videos, blocks):
    """Return the network's targets, which are frames and flow, and the block of each cube."""
    artifacts = [video.open("cubes") for video in videos]
    rgb, flow, boxes = (np.concatenate([a[name][:] for a in artifacts]) for name in ("cubes", "flow_cubes", "boxes"))
    frames = np.stack([rgb[:, time, :, :, colour] for time in range(5) for colour in (2, 1, 0)], axis=1)
    flow = flow * np.float32([512 / WIDTH, 384 / HEIGHT])[:, None, None]
    centres = (boxes[:, [1, 0]] + boxes[:, [3, 2]]) / 2
    block_of_cube = (centres / [HEIGHT, WIDTH] * blocks).astype(int)
    return torch.from_numpy(frames) / 255, torch.from_numpy(flow).flatten(1, 2), block_of_cube


def squared_errors(network, frames, flow):
    """Return the frame and flow errors (2, cubes). The latter are 0 for a network without flow."""
    frames = frames.contiguous(memory_format=torch.channels_last)  # another layout would round differently
    reconstructed, predicted = network(frames)
    differences = [reconstructed - frames, (predicted if network.use_flow else flow) - flow]
    return torch.stack([each.square().sum(dim=(1, 2, 3)) for each in differences])


def cube_weights(errors, weighted_steps, mode):
    if len(errors) == 1:
        return torch.ones(1)
    low = errors.mean() + errors.std()
    high = errors.mean() + max(1, 4 - 0.9 * weighted_steps) * errors.std()
    if mode == "hard" or low == high:
        return (errors < high).float()
    return (low / errors * (high - errors) / (high - low)).clamp(0, 1)


def replay_block(training, recipe, block, frames, flow):
    """Return a block's trained network and its rows of the history."""
    torch.manual_seed(derived_seed(7, *block))
    network = AutoEncoders(recipe.use_flow).to(memory_format=torch.channels_last)
    adam = torch.optim.Adam(network.parameters(), lr=0.003, fused=True)
    weighted_steps = 0
    history = []
    for epoch in range(4):
        order = np.random.default_rng([7, *block, epoch]).permutation(len(frames))
        losses = []
        for rows in torch.from_numpy(order).split(6):
            weights = 1
            if epoch > 0:
                errors = squared_errors(network.eval(), frames[rows], flow[rows]).detach()
                weights = cube_weights(errors[0], weighted_steps, recipe.self_paced)
                weighted_steps += 1

            errors = squared_errors(network.train(), frames[rows], flow[rows])
            frame_loss, flow_loss = (weights * errors).mean(dim=1) / torch.tensor([15 * 1024, 10 * 1024])
            loss = 1.7 * frame_loss + 0.04 * flow_loss
            training.replay_step(adam, loss)
            losses.append([loss.item(), frame_loss.item(), flow_loss.item()])
        history.append([epoch + 1, *np.mean(losses, axis=0)])
    return network.eval(), history


@pytest.mark.parametrize(("use_flow", "blocks", "self_paced"), [(True, (1, 2), "mixture"), (False, (2, 1), "hard")])
def test_training_and_scores_match_a_plain_script(store, video, tmp_path, monkeypatch, use_flow, blocks, self_paced):
    monkeypatch.setattr("features.models.lbrspr.samples.READ_ROWS", 8)
    videos = [video("a", [4, 0, 7]), video("b", [3, 6, 1])]
    new = video("new", [5, 0, 4, 0])
    recipe = LbrsprRecipe(use_flow=use_flow, blocks=blocks, self_paced=self_paced, **OPTIONS)
    training = RecordedTraining(store, recipe, videos, tmp_path)

    frames, flow, block_of_cube = read_cubes(sorted(videos, key=lambda each: each.source), blocks)
    new_frames, new_flow, new_blocks = read_cubes([new], blocks)
    expected = np.full(9, np.nan)
    history = []
    for block in np.ndindex(blocks):
        rows = (block_of_cube == block).all(axis=1)
        network, block_history = replay_block(training, recipe, block, frames[rows], flow[rows])
        training.assert_stored(network, "block_{}_{}.".format(*block))
        history += block_history

        seen = squared_errors(network, frames[rows], flow[rows]).detach().double().T
        unseen = squared_errors(network, new_frames, new_flow).detach().T
        frame_z, flow_z = ((unseen - seen.mean(dim=0)) / seen.std(dim=0, correction=0)).T
        total = 0.3 * frame_z + 1.9 * flow_z if use_flow else frame_z
        expected = np.where((new_blocks == block).all(axis=1), total, expected)

    assert training.log[0] == "21 cubes from 2 videos"
    assert training.log[1].startswith("block 0,0 ")
    training.assert_finished()
    training.assert_history(["epoch", "loss", "frame loss", "flow loss"], history)
    labels = [entry["block"] for entry in training.statistics["history"]]
    assert labels == [f"{row},{column}" for row, column in np.ndindex(blocks) for _ in range(4)]
    assert [training.statistics[name] for name in ("cubes", "videos", "epochs", "seed")] == [21, 2, 4, 7]

    artifact = score(store, "b", training.model, recipe, [new])
    objects = np.column_stack([[0] * 5 + [2] * 4, new.open("cubes")["boxes"][:][:, :4], expected])
    highest = [expected[:5].max(), -33, expected[5:].max(), -33]
    np.testing.assert_allclose(Scores(artifact).objects(new.source), objects, atol=1e-3)
    np.testing.assert_allclose(Scores(artifact).frames(new.source), highest, atol=1e-3)
    assert artifact.meta["statistics"]["transductive"] is True
    assert artifact.meta["statistics"]["score_of_frames_without_boxes"] == -33
