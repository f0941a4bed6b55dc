"""Clip network backends: recipes, weights files, embedding sizes, seeds, and errors for mismatched files."""

from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from torch import Tensor

from features.errors import ConfigError, PackageMissing, SourceError, WeightsError
from features.extract.clips import image_text
from features.extract.clips.networks.base import NetworkBackend, NetworkRecipe
from features.extract.clips.networks.inception import InceptionI3d
from features.extract.clips.recipe import ClipsRecipe
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from tests.extract.clips.networks.closed_form import clip, difference
from tests.extract.clips.networks.recipes import WIDTHS, make_input, recipe
from tests.support.marks import with_slow

pytestmark = pytest.mark.integration


def backend(choice: Any, folder: Path | None = None) -> NetworkBackend:
    """Load the backend with weights from the folder, or with random weights if there is no folder."""
    entry = {"preset": choice} if isinstance(choice, str) else choice
    resolved = recipe(entry if folder else {**entry, "weights": "random"}, folder)
    assert isinstance(resolved.source, NetworkRecipe)
    return resolved.source.load(Machine())


@pytest.mark.parametrize("preset", with_slow(WIDTHS, "urdmu", "clip"))
def test_embedding_has_the_declared_width(preset: str) -> None:
    name, width, size = WIDTHS[preset]
    network = backend(preset)
    vectors = network.networks["rgb"](make_input(size))
    assert network.recipe.backend == name
    assert vectors.shape == (1, width)
    assert vectors.dtype == np.float32
    assert np.isfinite(vectors).all() and vectors.std() > 0
    assert network.remarks()["untrained"] is True


@pytest.mark.slow
@pytest.mark.parametrize("choice", [{"preset": "mist"}, {"preset": "rtfm", "non_local": True}], ids=["i3d", "resnet50"])
def test_random_weights_depend_on_the_seed(choice: dict[str, Any]) -> None:
    first, again, other = (
        backend({**choice, "seed": seed}).networks["rgb"](make_input((16, 32, 32))) for seed in (1, 1, 2)
    )
    assert np.array_equal(first, again)
    assert difference(other, first) > 0.1


def test_each_stream_of_i3d_loads_its_own_file(tmp_path: Path, context: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    loaded = {}
    monkeypatch.setattr(
        "features.extract.clips.networks.inception_embedder.load_embedder",
        lambda recipe, stream, weights, device: loaded.update({stream: weights.name}),
    )
    for name in ("a.pt", "b.pt"):
        (tmp_path / name).write_text(name)
    entry = {"preset": "arnet-fixed", "weights": "a.pt", "flow_weights": "b.pt"}
    ClipsRecipe.resolve(entry, context).source.networks("cpu")
    assert loaded == {"rgb": "a.pt", "flow": "b.pt"}


def test_random_initialisation_preserves_the_global_rng_state() -> None:
    torch.manual_seed(3)
    expected = torch.rand(1)
    torch.manual_seed(3)
    backend("mist")
    assert torch.rand(1) == expected


@pytest.mark.slow
def test_steps_pooling_gives_one_vector_per_window() -> None:
    network = backend("piergiaj")
    steps = network.networks["rgb"](make_input((24, 224, 224)))
    assert steps.shape == (1, 2, 1024)
    mean = backend({"preset": "piergiaj", "pooling": "window"}).networks["rgb"](make_input((24, 224, 224)))
    assert difference(steps.mean(1), mean) < 1e-6


def test_each_stream_has_its_own_network() -> None:
    choice = {"preset": "arnet-fixed", "pooling": "mean", "weights": "random"}
    context = Context("plaza", (), {"frames": FramesRecipe()})
    resolved = ClipsRecipe.resolve(choice, context)
    assert resolved.source.channels == 2048
    network = resolved.source.load(Machine())
    assert network.networks["flow"](make_input((16, 32, 32), channels=2)).shape == (1, 1024)
    assert network.networks["rgb"](make_input((16, 32, 32))).shape == (1, 1024)


def test_window_pooling_rejects_other_input_sizes() -> None:
    with pytest.raises(SourceError, match=r"16 frames of 112 x 112 give feature maps of 2 x 4 x 4.*set pooling: mean"):
        backend("urdmu").networks["rgb"](make_input((16, 112, 112)))


def save_weights(folder: Path, content: dict[str, Any], name: str = "i3d.pt") -> dict[str, str]:
    torch.save(content, folder / name)
    return {"preset": "mist", "weights": name}


@pytest.fixture(scope="module")
def parameters() -> dict[str, Tensor]:
    torch.manual_seed(0)
    return InceptionI3d(3, "slash").state_dict()


@pytest.mark.parametrize("prefix", ["", "module."], ids=["plain", "from DataParallel"])
def test_weights_file_is_loaded(tmp_path: Path, parameters: dict[str, Tensor], prefix: str) -> None:
    choice = save_weights(tmp_path, {f"{prefix}{name}": value for name, value in parameters.items()})
    network = backend(choice, tmp_path)
    plain = InceptionI3d(3, "port_head").eval()
    plain.load_state_dict(parameters)
    with torch.inference_mode():
        expected = plain(clip(3, 16, 32, 32)).mean((2, 3, 4))
    assert difference(network.networks["rgb"](make_input((16, 32, 32))), expected) < 1e-4
    assert "untrained" not in network.remarks()


def test_weights_file_without_batch_counters_is_loaded(tmp_path: Path, parameters: dict[str, Tensor]) -> None:
    without = {name: value for name, value in parameters.items() if not name.endswith("num_batches_tracked")}
    backend(save_weights(tmp_path, without), tmp_path)


def test_a_file_with_other_classes_gives_features_but_no_logits(tmp_path: Path, parameters: dict[str, Tensor]) -> None:
    few = {name: value[:157] if name.startswith("logits") else value for name, value in parameters.items()}
    choice = save_weights(tmp_path, few)
    assert backend(choice, tmp_path).networks["rgb"](make_input((16, 32, 32))).shape == (1, 1024)
    with pytest.raises(WeightsError, match=r"i3d\.pt has 157 classes"):
        backend({**choice, "layer": "logits"}, tmp_path)


def test_flow_weights_are_rejected_for_rgb(tmp_path: Path) -> None:
    choice = save_weights(tmp_path, InceptionI3d(2, "slash").state_dict())
    with pytest.raises(WeightsError, match=r"i3d.pt is not an Inception I3D network for 3 channels.*size mismatch"):
        backend(choice, tmp_path)


@pytest.mark.parametrize("preset", ["rtfm", "r2plus1d", "s3d"])
def test_weights_of_another_network_are_rejected(tmp_path: Path, parameters: dict[str, Tensor], preset: str) -> None:
    save_weights(tmp_path, parameters)
    with pytest.raises(WeightsError, match=r"i3d\.pt is not (a|torchvision's) .*Missing key"):
        backend({"preset": preset, "weights": "i3d.pt"}, tmp_path)


@pytest.mark.slow
def test_clip_loads_the_image_encoder_from_a_full_checkpoint(tmp_path: Path) -> None:
    encoder = image_text.build_clip("ViT-B-32-quickgelu").visual
    whole = {f"visual.{name}": value.half() for name, value in encoder.state_dict().items()}
    torch.save(whole | {"logit_scale": torch.ones(())}, tmp_path / "vit.pt")
    network = backend({"preset": "clip", "weights": "vit.pt"}, tmp_path)
    images = make_input((3, 224, 224))
    with torch.inference_mode():
        expected = encoder(torch.from_numpy(images[0]).transpose(0, 1)).mean(0)
    assert difference(network.networks["rgb"](images)[0], expected) < 1e-2


@pytest.mark.slow
def test_clip_rejects_a_file_without_an_image_encoder(tmp_path: Path, parameters: dict[str, Tensor]) -> None:
    save_weights(tmp_path, parameters)
    with pytest.raises(WeightsError, match=r"i3d\.pt has no image encoder"):
        backend({"preset": "clip", "weights": "i3d.pt"}, tmp_path)


def test_clip_reports_missing_open_clip(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(image_text, "find_spec", lambda name: None)
    with pytest.raises(PackageMissing, match="open_clip is not installed"):
        backend("clip")


def test_missing_weights_are_reported_when_resolving_the_recipe(tmp_path: Path) -> None:
    with pytest.raises(WeightsError, match=r"'i3d_rgb\.pt' .*not found in"):
        recipe({"preset": "urdmu", "weights": "i3d_rgb.pt"}, tmp_path)


def test_parameter_of_another_backend_is_rejected() -> None:
    with pytest.raises(ConfigError, match="'r2plus1d' has no parameter 'variant'"):
        recipe({"preset": "r2plus1d", "variant": "slash"})


@pytest.mark.slow
@pytest.mark.parametrize("choice", ["mist", "rtfm"])
@pytest.mark.parametrize("clips", [1, 2, 5])
def test_thread_count_does_not_affect_results(choice: str, clips: int) -> None:
    network = backend(choice)
    inputs = np.concatenate([np.roll(make_input((16, 32, 32)), step, 4) for step in range(clips)])
    before = torch.get_num_threads()
    try:
        torch.set_num_threads(1)
        expected = network.networks["rgb"](inputs)
        torch.set_num_threads(3)
        threaded = network.networks["rgb"](inputs)
        assert torch.get_num_threads() == 3
    finally:
        torch.set_num_threads(before)
    assert difference(threaded, expected) < 1e-5
