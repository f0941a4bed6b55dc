"""R(2+1)D is torchvision's network, and a seed draws the same numbers for both."""

import torch

from features.extract.clips.r2plus1d_network import R2Plus1d
from features.extract.runtime.accelerate import optimize_for_inference
from features.extract.runtime.networks import init_random
from features.extract.runtime.torchvision_shim import import_torchvision
from tests.extract.clips.networks.closed_form import clip, difference


def test_it_is_torchvisions_network() -> None:
    theirs, ours = init_random(import_torchvision("torchvision.models.video").r2plus1d_18, 3), init_random(R2Plus1d, 3)
    expected, found = theirs.state_dict(), ours.state_dict()
    assert list(found) == list(expected)
    assert all(torch.equal(found[name], expected[name]) for name in expected)
    theirs.fc = torch.nn.Identity()
    shown = torch.cat([clip(3, 16, 112, 112).roll(step, 3) for step in range(2)])
    with torch.inference_mode():
        vectors = theirs(shown)
        assert difference(ours(shown).mean((2, 3, 4)), vectors) < 1e-6
        assert difference(optimize_for_inference(ours.layers())(shown).mean((2, 3, 4)), vectors) < 1e-5
