"""Networks for pictures: MobileNetV2 against torchvision, and models of timm against timm itself."""

import contextlib
import io
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from PIL import Image

from features.cli.weights import download_one
from features.config.stages import unfreeze_recipe
from features.errors import ConfigError, MissingWeights, WeightsError
from features.extract.adapters import timm_models
from features.extract.clips import timm as backend
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import ClipRows, concatenate_rows
from features.extract.feature import Machine
from features.extract.runtime.torchvision_shim import import_torchvision
from tests.extract.clips.mock_video import Film
from tests.extract.clips.networks.closed_form import difference
from tests.extract.clips.networks.recipes import recipe, shown
from tests.extract.conformance import panned
from tests.support.model_hub import running_model_hub

import_torchvision()
timm: Any = pytest.importorskip("timm")
FRAMES = panned(4, 190, 251, (1, 1))


def test_mobilenet_is_torchvisions_with_old_and_new_names(shared: Path, tmp_path: Path) -> None:
    file = shared / "weights" / "mobilenet_v2_imagenet.pt"
    network = import_torchvision("torchvision.models").mobilenet_v2().eval()
    old = torch.load(file, weights_only=True)
    renamed = dict(zip(network.state_dict(), old.values(), strict=False))
    network.load_state_dict(renamed, strict=False)
    pictures = shown((2, 224, 224))
    with torch.inference_mode():
        maps = network.features(torch.from_numpy(pictures[0]).transpose(0, 1))
    torch.save(network.state_dict(), tmp_path / "mobilenet_v2-b0353104.pth")
    for weights, folder in (file.name, file.parent), ("mobilenet_v2-b0353104.pth", tmp_path):
        found = recipe({"preset": "mobilenet", "weights": weights}, folder).source.load(Machine())
        assert difference(found.networks["rgb"](pictures), maps.mean((2, 3)).mean(0, keepdim=True)) < 1e-5


def saved(folder: Path, name: str, **stated: Any) -> Path:
    """A small untrained model in a folder, as timm writes it for the hub."""
    torch.manual_seed(0)
    model = timm.create_model(name)
    place = folder / "timm" / f"{name}.mine"
    timm.models.save_for_hf(model, place, model_config={"pretrained_cfg": stated}, safe_serialization=True)
    return place


def features(made: ClipsRecipe) -> np.ndarray:
    rows: ClipRows = concatenate_rows(list(made.source.load(Machine()).clips(Film(FRAMES), lambda frames: None)))
    return rows.features[:, 0]


@pytest.mark.parametrize(
    ("name", "stated"),
    [
        ("test_vit", {}),
        ("test_resnet", {"interpolation": "bilinear", "crop_pct": 0.875, "mean": [0.5, 0.4, 0.3]}),
        ("test_efficientnet", {"crop_mode": "squash", "crop_pct": 0.9}),
        ("test_convnext", {"crop_mode": "squash", "crop_pct": 1.0}),
    ],
)
def test_a_model_gives_what_timm_gives_for_the_same_pictures(tmp_path: Path, name: str, stated: dict[str, Any]) -> None:
    place = saved(tmp_path, name, **stated)
    model = timm.create_model(f"local-dir:{place}", pretrained=True, num_classes=0).eval()
    shown_by_timm = timm.data.create_transform(**timm.data.resolve_model_data_config(model), is_training=False)
    with torch.inference_mode():
        expected = model(torch.stack([shown_by_timm(Image.fromarray(frame)) for frame in FRAMES]))
    for model_name in (f"{name}.mine", str(place)):
        assert difference(features(recipe({"backend": "timm", "model": model_name}, tmp_path)), expected) < 1e-5


def test_the_last_layer_stays_if_asked_and_a_clip_is_a_mean(tmp_path: Path) -> None:
    place = saved(tmp_path, "test_vit")
    choice = {"backend": "timm", "model": "test_vit.mine"}
    single = features(recipe(choice, tmp_path))
    pairs = features(recipe({**choice, "length": 2, "stride": 2}, tmp_path))
    assert difference(pairs, single.reshape(2, 2, -1).mean(1)) < 1e-5
    model = timm.create_model(f"local-dir:{place}", pretrained=True).eval()
    with torch.inference_mode():
        expected = model.head(torch.from_numpy(single))
    assert difference(features(recipe({**choice, "head": True}, tmp_path)), expected) < 1e-5


def test_the_file_the_rule_and_timms_release_are_the_identity(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place = saved(tmp_path, "test_vit")
    choice = {"backend": "timm", "model": "test_vit.mine"}
    made = recipe(choice, tmp_path)
    assert unfreeze_recipe(json.loads(json.dumps(made.frozen()))) == made and not made.untrained
    assert recipe({**choice, "model": str(place)}, tmp_path).digest == made.digest
    others = [recipe({**choice, "crops": "torchvision"}, tmp_path)]
    stated = json.loads((place / "config.json").read_text())
    stated["pretrained_cfg"]["crop_pct"] = 0.5
    (place / "config.json").write_text(json.dumps(stated))
    others.append(recipe(choice, tmp_path))
    monkeypatch.setattr(timm_models, "timm_version", lambda: "0.9")
    others.append(recipe(choice, tmp_path))
    assert len({made.digest, *(other.digest for other in others)}) == 4
    with pytest.raises(WeightsError, match=r"the recipe needs timm 1\..*, but 0\.9 is installed; start the run again"):
        made.source.load(Machine())


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """timm answers in this process, which has imported it already."""

    def answer(name: str) -> Any:
        with contextlib.redirect_stdout(io.StringIO()) as said:
            timm_models._print_config(name)
        return json.loads(said.getvalue())

    monkeypatch.setattr(timm_models, "_query_subprocess", answer)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))


@pytest.mark.usefixtures("asked")
@pytest.mark.parametrize(
    ("model", "expected"),
    [
        ("resnet50", r"timm/resnet50\.a1_in1k \(102 MB, apache-2\.0, from https://huggingface\.co/timm/resnet50.*\) "
         r"not found in .*; run features weights get hf-hub:timm/resnet50\.a1_in1k --weights .*; or.*weights: random$"),
        ("resnet5O", r"timm has no model 'resnet5O' \(did you mean 'resnet50'\?\), and there is no such folder"),
        ("gcvit_tiny", r"published at https://.*gcvit_tiny.* \(112 MB, apache-2\.0\); download it, and set weights"),
        (None, "needs model: a timm model name"),
    ],
)  # fmt: skip
def test_a_model_that_is_not_there_is_described(tmp_path: Path, model: str | None, expected: str) -> None:
    with pytest.raises((ConfigError, WeightsError), match=expected) as caught:
        recipe({"backend": "timm", "model": model}, tmp_path)
    assert "\n" not in str(caught.value) and "..." not in str(caught.value)


@pytest.mark.usefixtures("asked")
def test_a_file_of_ones_own_is_shown_what_timm_states_for_its_architecture(tmp_path: Path) -> None:
    torch.manual_seed(0)
    model = timm.create_model("test_vit", num_classes=7).eval()
    torch.save({"state_dict": model.state_dict()}, tmp_path / "mine.pth")
    choice = {"backend": "timm", "model": "test_vit", "weights": "mine.pth"}
    made = recipe(choice, tmp_path)
    assert made.source.view.side == 160
    assert features(made).shape == (4, 64) and features(recipe({**choice, "head": True}, tmp_path)).shape == (4, 7)
    with pytest.raises(WeightsError, match=r"mine\.pth is not timm's test_resnet: "):
        features(recipe({**choice, "model": "test_resnet"}, tmp_path))


@pytest.mark.slow
def test_an_untrained_model_is_marked_and_timm_is_asked_in_a_process_of_its_own(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    made = recipe({"backend": "timm", "model": "test_vit", "weights": "random"})
    monkeypatch.setattr(timm_models, "_query_subprocess", lambda name: pytest.fail("the answer was not kept"))
    assert recipe({"backend": "timm", "model": "test_vit", "weights": "random"}) == made
    assert made.untrained and made.source.load(Machine()).remarks()["untrained"] is True


def test_the_rules_of_nearly_all_models_can_be_followed() -> None:
    refused = []
    for name in timm.list_models(pretrained=True):
        stated = {key: value for key, value in timm.get_pretrained_cfg(name).to_dict().items() if value is not None}
        try:
            backend.size_fields(timm_models.DEFAULT_PREPROCESSING | stated)
        except ConfigError as error:
            assert "cannot reproduce this model's preprocessing" in str(error)
            refused.append(name)
    assert len(refused) < 10


@pytest.fixture
def hub(tmp_path: Path) -> Iterator[None]:
    """A hub on this machine that has one model."""
    with running_model_hub() as hub:
        hub.add("timm/test_vit.r160_in1k", saved(tmp_path / "elsewhere", "test_vit"))
        yield


@pytest.mark.usefixtures("asked", "hub")
def test_a_missing_model_is_had_by_the_name_that_its_message_says(tmp_path: Path) -> None:
    weights = tmp_path / "weights"
    for name in ("test_vit", "test_vit.r160_in1k"):
        choice = {"backend": "timm", "model": name}
        if name == "test_vit":
            with pytest.raises(MissingWeights) as missing:
                recipe(choice, weights)
            assert download_one(missing.value.name, weights) == weights / "timm" / "test_vit.r160_in1k"
        assert features(recipe(choice, weights)).shape == (4, 64)
    with pytest.raises(WeightsError, match=r"/timm/nothing does not exist, or is private; check its name"):
        download_one("hf-hub:timm/nothing", weights)
