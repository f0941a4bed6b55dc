"""R(2+1)D matches torchvision, including its seeded initialisation."""

import pytest
import torch

from features.extract.clips.networks.r2plus1d_network import R2Plus1d
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.networks import init_random
from features.extract.runtime.torchvision_shim import import_torchvision
from tests.extract.clips.networks.closed_form import clip, difference


@pytest.mark.slow
def test_matches_torchvision() -> None:
    reference, ours = (
        init_random(import_torchvision("torchvision.models.video").r2plus1d_18, 3),
        init_random(R2Plus1d, 3),
    )
    expected, actual = reference.state_dict(), ours.state_dict()
    assert list(actual) == list(expected)
    assert all(torch.equal(actual[name], expected[name]) for name in expected)
    reference.fc = torch.nn.Identity()
    inputs = torch.cat([clip(3, 16, 112, 112).roll(step, 3) for step in range(2)])
    with torch.inference_mode():
        vectors = reference(inputs)
        assert difference(ours(inputs).mean((2, 3, 4)), vectors) < 1e-6
        assert difference(optimize_for_inference(ours.layers())(inputs).mean((2, 3, 4)), vectors) < 1e-5
