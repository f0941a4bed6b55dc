"""The STG-NF network against arrays from the reference code."""

import numpy as np
import pytest
import torch

from features.models.stgnf.network import ActNorm, ChannelPair, CouplingNetwork, FlowStep, NormalisingFlow, bits_per_dim
from features.models.stgnf.train import FlatAdamax
from tests.models.stgnf.closed_form import fill, windows
from tests.models.stgnf.golden import arrays

GOLDEN = arrays("layers.npz")


def fields(x: torch.Tensor) -> ChannelPair:
    return x[:, 0], x[:, 1]


def close(found: torch.Tensor, name: str, atol: float = 1e-5) -> None:
    np.testing.assert_allclose(found.detach().numpy(), GOLDEN[name], rtol=1e-5, atol=atol)


def filled(seg_len: int) -> NormalisingFlow:
    flow = NormalisingFlow(seg_len)
    fill(flow)
    flow.load(flow.state_dict())
    return flow.eval()


def test_act_norm_initialises_itself_on_its_first_batch() -> None:
    norm = ActNorm().train()
    z, logs = norm(fields(windows(4, 24)))
    close(torch.stack(z, dim=1), "actnorm_z")
    close((logs * 24 * 18).expand(4), "actnorm_logdet")
    close(norm.bias, "actnorm_bias")
    close(norm.logs, "actnorm_logs")


@pytest.mark.parametrize("residual", [False, True], ids=["without residual", "with residual"])
def test_mean_over_joints_matches_the_reference_graph_convolution(residual: bool) -> None:
    block = CouplingNetwork(13, residual)
    fill(block)
    shift, raw = block.eval()(windows(3, 24)[:, 0])
    actual = torch.stack([shift.expand(3, 24, 18), raw.expand(3, 24, 18)], dim=1)
    close(actual, f"stgcn_res{int(residual)}_y")


def test_one_step_and_its_inverse() -> None:
    step = FlowStep(13, residual=True)
    assert fill(step) == GOLDEN["flowstep_param_order"].tolist()
    step.actnorm.initialised = True
    x = fields(windows(3, 24))
    z, logdet = step.eval()(x)
    close(torch.stack(z, dim=1), "flowstep_z")
    close(logdet, "flowstep_logdet")
    torch.testing.assert_close(step.inverse(z), x, atol=1e-6, rtol=0)


@pytest.mark.parametrize(("seg_len", "centre"), [(24, 3.0), (16, 10.0)])
def test_full_flow_with_and_without_labels(seg_len: int, centre: float) -> None:
    flow, x = filled(seg_len), windows(5, seg_len)
    with torch.no_grad():
        flowed = flow(x)
        close(flowed[0][:2], f"model_T{seg_len}_z")
        close(bits_per_dim(flowed, centre * torch.tensor([1.0, -1, 1, -1, 1])), f"model_T{seg_len}_nll")
        close(bits_per_dim(flowed, 0.0), f"model_T{seg_len}_nll_nolabel")
        torch.testing.assert_close(flow.inverse(flowed[0]), x, atol=3e-6, rtol=0)


@pytest.mark.integration
def test_the_log_determinant_is_that_of_the_jacobian() -> None:
    flow, x = filled(4).double(), windows(1, 4).double()
    jacobian = torch.autograd.functional.jacobian(lambda window: flow(window)[0], x).reshape(144, 144)
    assert flow(x)[1].item() == pytest.approx(torch.linalg.slogdet(jacobian).logabsdet.item(), abs=1e-9)


def test_parameter_names_and_count_match_the_reference() -> None:
    flow = NormalisingFlow(24)
    assert fill(flow) == GOLDEN["model_param_order"].tolist()
    assert sum(parameter.numel() for parameter in flow.parameters()) == 616
    assert sum(parameter.numel() for parameter in NormalisingFlow(16).parameters()) == 488


def test_four_training_steps_match_the_reference() -> None:
    """Convolution biases precede batch norm, so they have no gradient and their reference values are noise."""
    flow = NormalisingFlow(24).train()
    fill(flow)
    optimiser = FlatAdamax(flow)
    for number, expected in enumerate(GOLDEN["train_loss"]):
        loss = bits_per_dim(flow(windows(32, 24, 0.5 * number)), 3.0).mean()
        assert loss.item() == pytest.approx(expected, abs=1e-5)
        if number == 0:
            close(torch.cat([step.actnorm.bias.reshape(1, 2) for step in flow.steps]), "train_actnorm_bias_after_init")
            close(torch.cat([step.actnorm.logs.reshape(1, 2) for step in flow.steps]), "train_actnorm_logs_after_init")
        optimiser.step(loss, 5e-4)
        norm = optimiser.vector.grad.norm().item()  # type: ignore[union-attr]
        assert norm == pytest.approx(GOLDEN["train_gradnorm"][number], rel=1e-5)
    values = np.split(GOLDEN["train_final_params_flat"], np.cumsum([v.numel() for v in flow.state_dict().values()]))
    for (name, actual), expected in zip(flow.state_dict().items(), values, strict=False):
        if not name.endswith(("conv.bias", "tcn.2.bias", "residual.0.bias", "running_mean")):
            np.testing.assert_allclose(actual.flatten(), expected, atol=2e-5, err_msg=name)


def test_flat_adamax_matches_per_parameter_adamax() -> None:
    flat, plain = NormalisingFlow(8, steps=2).train(), NormalisingFlow(8, steps=2).train()
    fill(flat)
    plain.load_state_dict(flat.state_dict())
    ours, theirs = FlatAdamax(flat), torch.optim.Adamax(plain.parameters())
    for number in range(3):
        x = windows(4, 8, number)
        ours.step(bits_per_dim(flat(x), 3.0).mean(), 0.01)
        theirs.param_groups[0]["lr"] = 0.01
        theirs.zero_grad()
        bits_per_dim(plain(x), 3.0).mean().backward()
        theirs.step()
    for (name, actual), expected in zip(flat.state_dict().items(), plain.state_dict().values(), strict=True):
        torch.testing.assert_close(actual, expected, msg=name)


def test_untrained_flow_cannot_score() -> None:
    with pytest.raises(AssertionError, match="first training batch"):
        NormalisingFlow(8).eval()(windows(1, 8))
