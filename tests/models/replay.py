"""Compare a model's real training, step by step, with a plain script that a test writes from the method's description.

Adam turns rounding errors in small gradients into whole steps, so two correct trainings drift apart. The script
therefore checks its own gradient against the recorded one, and then takes its step with the recorded one.
"""

import re
from unittest.mock import Mock

import numpy as np
import torch
from torch.optim.optimizer import register_optimizer_step_pre_hook

from features.models.progress import reporting_to
from tests.models.training import CPU


def flat_gradient(optimiser):
    (group,) = optimiser.param_groups
    return torch.cat([(torch.zeros_like(p) if p.grad is None else p.grad).flatten() for p in group["params"]])


def derived_seed(*entropy):
    return int(np.random.SeedSequence(entropy).generate_state(1)[0])


class RecordedTraining:
    """Runs `Model.train`, and keeps the stored model, each step's gradient and the reported progress."""

    def __init__(self, store, recipe, videos, folder):
        self.gradients = []
        self.fractions = []
        self.values = []
        self.log = []
        self.replayed = 0
        with (
            register_optimizer_step_pre_hook(self._record),
            reporting_to(Mock(side_effect=self.fractions.append, show=self.values.append)),
            store.create("model", "a" * 64, recipe=recipe, inputs={}) as out,
        ):
            recipe.load(CPU).train(videos, out, folder, self.log.append)
        self.model = store.open("model", "a" * 64)
        self.statistics = self.model.meta["statistics"]

    def _record(self, optimiser, args, kwargs):
        self.gradients.append(flat_gradient(optimiser))

    def replay_step(self, optimiser, loss, max_norm=None):
        """Assert that the next recorded step had the gradient of `loss`, and take that step."""
        parameters = optimiser.param_groups[0]["params"]
        optimiser.zero_grad()
        loss.backward()
        if max_norm:
            torch.nn.utils.clip_grad_norm_(parameters, max_norm)

        expected = flat_gradient(optimiser)
        recorded = self.gradients[self.replayed]
        assert (recorded - expected).norm() <= 1e-3 * expected.norm(), f"step {self.replayed}"

        for parameter, part in zip(parameters, recorded.split([p.numel() for p in parameters]), strict=True):
            parameter.grad = torch.empty_like(parameter).copy_(part.view(parameter.shape))
        optimiser.step()
        self.replayed += 1

    def assert_stored(self, network, prefix=""):
        for name, expected in network.state_dict().items():
            stored = self.model[prefix + name][:].reshape(expected.shape)
            np.testing.assert_allclose(stored, expected, rtol=1e-4, atol=1e-6, err_msg=prefix + name)

    def assert_finished(self):
        assert self.replayed == len(self.gradients)
        assert (np.diff([0, *self.fractions]) > 0).all() and self.fractions[-1] == 1

    def assert_history(self, names, rows):
        """Check the stored history and the live reports. `names` start with the counter and the total loss."""
        recorded = [[entry[name] for name in names] for entry in self.statistics["history"]]
        np.testing.assert_allclose(recorded, rows, rtol=1e-4)

        counter = names[0]
        expected = np.array(rows)[:, :2]
        np.testing.assert_allclose([[each[counter], each["loss"]] for each in self.values], expected, rtol=1e-4)
        logged = re.findall(rf"{counter} (\d+) of {rows[-1][0]}: loss ([-\d.]+)", "\n".join(self.log))
        np.testing.assert_allclose(np.array(logged, float), expected, rtol=1e-4, atol=1e-4)
