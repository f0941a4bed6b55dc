"""Each backend, from a weights file to the embedding, against a plain network and its pooling."""

import pytest
import torch
from torch import nn

from features.errors import WeightsError
from features.extract.clips import image_text
from features.extract.clips.networks.inception import InceptionI3d
from features.extract.clips.networks.resnet3d import ResNet3d
from features.extract.feature import Machine
from features.extract.runtime.torchvision_shim import import_torchvision
from tests.extract.clips.networks.closed_form import clip, difference, parameters
from tests.extract.clips.networks.recipes import recipe

pytestmark = pytest.mark.integration

# Three time steps of feature maps, so that the windows overlap and their mean is not the global one.
TWO_WINDOWS = (24, 224, 224)


@pytest.fixture
def embed(tmp_path):
    """A function that gives a network closed-form weights, and embeds clips with a preset that loads them."""

    def run(network, clips, **entry):
        network.eval().requires_grad_(False).load_state_dict(parameters(network))
        torch.save(network.state_dict(), tmp_path / "weights.pt")
        backend = recipe({**entry, "weights": "weights.pt"}, tmp_path).source.load(Machine())
        return backend.networks["rgb"](clips.numpy())

    return run


@pytest.mark.parametrize(
    ("preset", "name", "head", "size"),
    [("s3d", "s3d", "classifier", TWO_WINDOWS), ("r2plus1d", "r2plus1d_18", "fc", (12, 32, 48))],
)
def test_the_embedding_is_the_input_of_torchvisions_head(embed, preset, name, head, size):
    network = getattr(import_torchvision("torchvision.models.video"), name)()
    clips = clip(3, *size)
    actual = embed(network, clips, preset=preset)

    setattr(network, head, nn.Identity())
    assert difference(actual, network(clips)) < 1e-4


def test_resnet50_averages_its_maps(embed):
    network = ResNet3d(False)
    clips = clip(3, 16, 64, 96)
    actual = embed(network, clips, preset="rtfm", non_local=False)
    assert difference(actual, network.layers()(clips).flatten(2).mean(2)) < 1e-4


def test_i3d_averages_overlapping_windows(embed):
    network = InceptionI3d(3, "slash")
    clips = clip(3, *TWO_WINDOWS)
    actual = embed(network, clips, preset="urdmu", variant="slash")

    first, middle, last = network(clips).mean((3, 4)).unbind(2)
    assert difference(actual, (first + 2 * middle + last) / 4) < 1e-4


def test_clip_averages_the_image_embeddings_of_the_frames(embed, monkeypatch):
    def small(_):
        vision = {"layers": 1, "width": 16, "patch_size": 16, "image_size": 32, "head_width": 8}
        return image_text.import_open_clip().CLIP(6, vision, {"width": 8, "heads": 2, "layers": 1})

    monkeypatch.setattr(image_text, "build_clip", small)
    network = small("")
    clips = clip(3, 4, 32, 32)
    actual = embed(network, clips, preset="clip")
    assert difference(actual[0], network.encode_image(clips[0].transpose(0, 1)).mean(0)) < 1e-4


def test_mobilenet_reads_the_older_names_of_its_parameters(tmp_path):
    network = import_torchvision("torchvision.models").mobilenet_v2().eval().requires_grad_(False)
    network.load_state_dict(parameters(network))
    older = {name.replace("conv.0.0.", "conv.0."): value for name, value in network.state_dict().items()}
    torch.save(older, tmp_path / "older.pt")
    torch.save(dict(list(older.items())[:-6]), tmp_path / "incomplete.pt")

    clips = clip(3, 2, 64, 96)
    backend = recipe({"preset": "mobilenet", "weights": "older.pt"}, tmp_path).source.load(Machine())
    maps = network.features(clips[0].transpose(0, 1))
    assert difference(backend.networks["rgb"](clips.numpy())[0], maps.mean((0, 2, 3))) < 1e-4

    with pytest.raises(WeightsError, match=r"incomplete\.pt is not .*Missing key"):
        recipe({"preset": "mobilenet", "weights": "incomplete.pt"}, tmp_path).source.load(Machine())
