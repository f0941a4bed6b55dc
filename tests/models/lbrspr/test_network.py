"""The LBR-SPR network against the reference outputs."""

from pathlib import Path

import numpy as np
import pytest
import torch
from torch import nn

from features.models.lbrspr.network import AutoEncoderRunner, AutoEncoders
from features.models.lbrspr.recipe import LbrsprRecipe
from features.models.lbrspr.train import compute_gradients
from tests.models.lbrspr import closed_form

pytestmark = pytest.mark.integration

GOLDEN = np.load(Path(__file__).parents[2] / "golden/lbrspr/network.npz")

both = pytest.mark.parametrize("use_flow", [False, True], ids=["frames", "frames and flow"])


def golden(use_flow: bool, name: str) -> np.ndarray:
    return GOLDEN[f"{'flow' if use_flow else 'raw'}_{name}"]


def engine_of(network: AutoEncoders, precision: str = "float32") -> AutoEncoderRunner:
    return AutoEncoderRunner(network, torch.device("cpu"), precision)


@both
def test_state_dict_matches_the_reference_names_shapes_and_order(use_flow: bool) -> None:
    state = AutoEncoders(use_flow).state_dict()
    assert list(state) == [str(name) for name in golden(use_flow, "names")]
    assert [",".join(map(str, value.shape)) for value in state.values()] == [
        str(shape) for shape in golden(use_flow, "shapes")
    ]
    assert sum(p.numel() for p in AutoEncoders(use_flow).parameters()) == golden(use_flow, "num_parameters")


@both
def test_outputs_match_the_reference(use_flow: bool) -> None:
    with torch.no_grad():
        raw, of = closed_form.network(use_flow).eval()(closed_form.frames())
    np.testing.assert_allclose(raw.numpy(), golden(use_flow, "eval_output_raw"), atol=1e-4)
    if use_flow:
        np.testing.assert_allclose(of.numpy(), golden(use_flow, "eval_output_of"), atol=1e-4)
    else:
        assert of is None


@both
def test_scores_match_the_reference(use_flow: bool) -> None:
    engine = engine_of(closed_form.network(use_flow))
    flow = closed_form.flow() if use_flow else None
    raw, of = engine.eval_errors(closed_form.frames(), flow)
    np.testing.assert_allclose(raw.numpy(), golden(use_flow, "eval_score_raw"), rtol=1e-4)
    if of is not None:
        np.testing.assert_allclose(of.numpy(), golden(use_flow, "eval_score_of"), rtol=1e-4)


# Five Adam steps amplify rounding errors. The reference float32 gradients are themselves off by 3e-3 from float64, so a
# different summation order cannot match them more closely.
@both
def test_five_training_steps_match_the_reference(use_flow: bool) -> None:
    engine, frames = engine_of(closed_form.network(use_flow)), closed_form.frames()
    flow = closed_form.flow() if use_flow else None
    recipe = LbrsprRecipe(use_flow=use_flow, shrink_rate=0.005)
    optimiser = torch.optim.Adam(engine.network.parameters(), lr=recipe.learning_rate, fused=True)
    for step, expected in enumerate(golden(use_flow, "train_losses")):
        if step >= 2:
            errors, _ = engine.eval_errors(frames, None)
            np.testing.assert_allclose(errors.numpy(), golden(use_flow, "train_scores")[step - 2], rtol=5e-2)
        loss = compute_gradients(engine, frames, flow, None if step < 2 else step - 2, recipe)
        optimiser.step()
        np.testing.assert_allclose(loss.numpy(), expected, rtol=5e-3)
        if step == 0:
            check_gradient_norms(engine.network, golden(use_flow, "grad_norms_step0"))
    errors, _ = engine.eval_errors(frames, None)
    np.testing.assert_allclose(errors.numpy(), golden(use_flow, "eval_score_raw_after5"), rtol=5e-2)


def check_gradient_norms(network: nn.Module, expected: np.ndarray) -> None:
    """Compare gradient norms. Biases before a batch norm have only rounding noise, hence the absolute tolerance."""
    norms = [float(parameter.grad.norm()) for parameter in network.parameters() if parameter.grad is not None]
    np.testing.assert_allclose(norms, expected, rtol=1e-2, atol=2e-6)


def test_half_precision_is_close_but_not_identical() -> None:
    frames = closed_form.frames()
    full = engine_of(closed_form.network(False))
    half = engine_of(closed_form.network(False), "bfloat16")
    expected, _ = full.eval_errors(frames, None)
    errors, _ = half.eval_errors(frames, None)
    assert not torch.equal(errors, expected)
    torch.testing.assert_close(errors, expected, rtol=0.05, atol=0)
