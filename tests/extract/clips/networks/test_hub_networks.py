"""Hugging Face image and video encoders: small random models compared with transformers."""

import json
import logging
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from PIL import Image

from features.errors import ConfigError, SourceError
from features.extract.adapters import huggingface
from features.extract.clips.preprocessing.hub_view import PROCESSOR_DEFAULTS, image_view_fields
from features.extract.clips.preprocessing.transforms import make_crops, resize_image
from features.extract.clips.preprocessing.view import View
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import concatenate_rows
from features.extract.clips.transformers import TransformersClipsRecipe, crop_coverage
from features.extract.feature import Machine
from features.store.store import Store
from tests.extract.clips.clips_conformance import check_conformance
from tests.extract.clips.mock_video import MockVideo
from tests.extract.clips.networks.closed_form import difference
from tests.extract.clips.networks.recipes import recipe
from tests.extract.conformance import panned
from tests.extract.hub_weights import pretrained_folder
from tests.support.hub_folders import MODELS, saved

FRAMES = panned(3, 90, 151, (1, 1))
VIDEO = panned(70, 48, 64, (1, 1))
IMAGE_MODELS = ("dinov2", "resnet", "siglip", "vit")
VIDEO_MODELS = ("videomae", "vjepa2")


def hub_recipe(folder: Path, name: str, **parameters: Any) -> ClipsRecipe:
    return recipe({"backend": "transformers", "model": f"tiny/{name}", **parameters}, folder)


def features(clips_recipe: ClipsRecipe, frames: np.ndarray = FRAMES) -> np.ndarray:
    return concatenate_rows(
        list(clips_recipe.source.load(Machine()).clips(MockVideo(frames), lambda frames: None))
    ).features[:, 0]


def reference_model(model_dir: Path, auto: str = "AutoModel") -> Any:
    return getattr(huggingface.import_transformers(), auto).from_pretrained(model_dir).eval()


@pytest.mark.parametrize("name", IMAGE_MODELS)
def test_embeddings_match_transformers(tmp_path: Path, name: str) -> None:
    """The embedding is the pooled output, or the class token for a classifier without a pooling layer."""
    model_dir = saved(tmp_path, name)
    network = reference_model(model_dir)
    processor = huggingface.import_transformers().AutoImageProcessor.from_pretrained(model_dir, backend="pil")
    with torch.inference_mode():
        inputs = processor(images=[*FRAMES], return_tensors="pt")
        outputs = network.get_image_features(**inputs) if name == "siglip" else network(**inputs)
        expected = outputs.last_hidden_state[:, 0] if name == "vit" else outputs.pooler_output.flatten(1)
    assert difference(features(hub_recipe(tmp_path, name)), expected) < 1e-5


def test_image_model_averages_over_the_clip(tmp_path: Path) -> None:
    saved(tmp_path, "dinov2")
    single = features(hub_recipe(tmp_path, "dinov2"))
    assert (
        difference(features(hub_recipe(tmp_path, "dinov2", length=3, stride=3)), single.mean(0, keepdims=True)) < 1e-5
    )


@pytest.mark.parametrize("name", [*IMAGE_MODELS, *VIDEO_MODELS])
def test_conformance(tmp_path: Path, name: str) -> None:
    saved(tmp_path, name)
    check_conformance(hub_recipe(tmp_path, name).source.load(Machine(batch=2)))


@pytest.mark.parametrize(
    ("name", "changed", "frames"),
    [
        ("vjepa2", {}, range(0, 64, 4)),
        ("vjepa2", {"num_labels": 3, "frames_per_clip": 32}, range(0, 64, 2)),
        ("videomae", {"use_mean_pooling": False}, range(16)),
        ("videomae", {"num_labels": 3}, range(16)),
    ],
)
def test_video_embeddings_match_the_reference(
    tmp_path: Path, name: str, changed: dict[str, Any], frames: range
) -> None:
    """The embedding is the classifier's input, or the mean token for a network without a classifier."""
    model_dir = saved(tmp_path, name, **changed)
    resolved = hub_recipe(tmp_path, name)
    view = resolved.source.view
    assert [*frames] == list(view.shown or range(view.length)) and view.tail == "repeat"
    images = np.stack([preprocess(view, VIDEO[number]) for number in frames])
    clip = torch.from_numpy(images)[None]
    with torch.inference_mode():
        if "num_labels" in changed:
            network, head_inputs = reference_model(model_dir, "AutoModelForVideoClassification"), []
            network.classifier.register_forward_pre_hook(lambda _, inputs: head_inputs.append(inputs[0]))
            network(clip)
            expected = head_inputs[0]
        else:
            expected = reference_model(model_dir)(clip).last_hidden_state.mean(1)
    assert difference(features(resolved, VIDEO)[:1], expected) < 1e-5


def test_frame_selection_can_be_overridden(tmp_path: Path) -> None:
    for name in VIDEO_MODELS:
        saved(tmp_path, name)
    custom = {"shown": [0, 16, 32, 48]}
    views = [
        hub_recipe(tmp_path, "vjepa2", **options).source.view
        for options in (custom, {"length": 32}, {"length": 8, "stride": 4})
    ]
    assert [(view.length, view.stride, view.shown) for view in views] == [
        (64, 64, (0, 16, 32, 48)),
        (32, 32, None),
        (8, 4, None),
    ]
    spread = hub_recipe(tmp_path, "videomae", length=64, shown=[*range(0, 64, 4)]).source.view
    assert (spread.length, spread.stride, len(spread.shown or ())) == (64, 64, 16)


def preprocess(view: View, frame: np.ndarray) -> np.ndarray:
    """Return the network input for a frame, float32 (3, height, width)."""
    image = resize_image(frame, view.resize)
    (crop,) = make_crops(view.crops, *image.shape[:2], view.side)
    planes = crop.of(image.transpose(2, 0, 1)).astype(np.float32)
    return (planes - np.float32(view.mean)[:, None, None]) / np.float32(view.std)[:, None, None]


SIZES: dict[str, list[dict[str, Any]]] = {
    "ConvNext": [{"size": {"shortest_edge": 32}, "crop_pct": 0.9}, {"size": {"shortest_edge": 384}}],
    "DeiT": [{}, {"size": 40, "crop_size": 32}],
    "CLIP": [{}, {"size": 40, "crop_size": 32, "do_center_crop": True}],
    "ViT": [{}, {"size": 40}, {"size": {"height": 30, "width": 40}, "resample": 3}],
    "Beit": [{}, {"size": 40, "crop_size": 32, "do_center_crop": True}],
}


@pytest.mark.parametrize("kind", sorted(PROCESSOR_DEFAULTS))
def test_preprocessing_matches_the_transformers_processor(kind: str) -> None:
    """Includes legacy and nearly empty processor configs."""
    library = huggingface.import_transformers()
    name = f"{kind}VideoProcessor" if kind == "VJEPA2" else f"{kind}ImageProcessorPil"
    processor_class = getattr(library, name, None) or getattr(library, f"{kind}ImageProcessor")
    for config in SIZES.get(kind, [{}]):
        view = View(**image_view_fields({**config, "feature_extractor_type": f"{kind}FeatureExtractor"}, {}))
        processor = processor_class(**config)
        inputs = processor(videos=[FRAMES]) if kind == "VJEPA2" else processor(images=FRAMES[0], return_tensors="pt")
        expected = np.asarray(next(iter(inputs.values()))).reshape(-1, *preprocess(view, FRAMES[0]).shape)[0]
        # The two processors that exist only for torchvision differ from Pillow by one grey level.
        levels = np.abs(expected - preprocess(view, FRAMES[0])) * np.float32(view.std)[:, None, None]
        assert levels.max() < (2 if kind in ("VJEPA2", "DINOv3ViT") else 0.01), config


def test_planning_does_not_import_transformers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Planning reads only the model's files."""
    saved(tmp_path, "dinov2")
    before = hub_recipe(tmp_path, "dinov2")
    monkeypatch.setattr(huggingface, "import_transformers", lambda: pytest.fail("planning has imported transformers"))
    assert hub_recipe(tmp_path, "dinov2") == before


def test_whole_crop_resizes_to_the_input_size(tmp_path: Path) -> None:
    for name in ("dinov2", "vjepa2"):
        saved(tmp_path, name)
        view = hub_recipe(tmp_path, name, crops="whole").source.view
        assert (view.resize.rule, view.resize.size, view.side) == ("exact", (32, 32), None)
        assert crop_coverage(view, 480, 856) == 1


def test_crop_coverage_is_logged_and_stored(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    saved(tmp_path, "dinov2")
    store = Store(tmp_path / "store", create=True)
    resolved = hub_recipe(tmp_path, "dinov2")
    backend = resolved.source.load(Machine())
    with caplog.at_level(logging.WARNING):
        for key in "ab":
            with store.create("clips", key * 64, recipe=resolved, inputs={}) as out:
                backend.extract(MockVideo(panned(2, 48, 96, (1, 1))), out, lambda frames: None)
    assert [record.message for record in caplog.records] == [
        "clips: the network sees only the central 32 % of each frame; set crops: whole to use all of it"
    ]
    assert store.open("clips", "a" * 64).meta["statistics"]["seen"] == 0.32


@pytest.mark.parametrize(
    ("name", "given", "message"),
    [
        (
            "vjepa2",
            {"length": 7},
            "this network takes a multiple of 2 frames per clip, not 7; change 'length' or 'shown'",
        ),
        ("videomae", {"length": 8}, "this network takes 16 frames per clip, not 8"),
        ("vjepa2", {"side": 16}, "this network takes 32 x 32 pixels; remove 'resize' and 'side'"),
        ("detr", {}, "tiny/detr is a DetrForObjectDetection, which is for another task; choose a ...Model or"),
        (
            "siglip",
            {"weights": "mine.pth"},
            "'weights' is 'mine.pth'; remove it to use the model's own, or set random",
        ),
        ("siglip", {"modle": 1}, "no parameter 'modle'"),
        ("siglip", {"stream": "flow"}, "supports only rgb, not flow"),
    ],
)
def test_invalid_config_entry_is_rejected(tmp_path: Path, name: str, given: dict[str, Any], message: str) -> None:
    saved(tmp_path, name)
    with pytest.raises(ConfigError, match=message):
        hub_recipe(tmp_path, name, **given)


def test_unsupported_preprocessing_must_be_set_explicitly(tmp_path: Path) -> None:
    path = saved(tmp_path, "vit") / "preprocessor_config.json"
    config = json.loads(path.read_text())
    for changed in ({"image_processor_type": "LevitImageProcessor"}, {"do_resize": False}, {"resample": 0}):
        path.write_text(json.dumps({**config, **changed}))
        with pytest.raises(
            ConfigError, match=r"cannot reproduce this model's preprocessing \(.*\); set 'resize', 'crops'"
        ):
            hub_recipe(tmp_path, "vit")
    explicit = {"resize": {"rule": "exact", "size": [32, 32]}, "crops": "whole", "side": None}
    assert features(hub_recipe(tmp_path, "vit", **explicit)).shape == (3, 16)
    explicit["resize"] = {"rule": "exact", "size": [48, 48]}
    with pytest.raises(SourceError, match=r"48 x 48 .*doesn't match.*; remove 'resize', 'crops' and 'side'"):
        features(hub_recipe(tmp_path, "vit", **explicit))


def test_unsupported_video_network_is_rejected(tmp_path: Path) -> None:
    path = saved(tmp_path, "vit") / "config.json"
    path.write_text(json.dumps({"model_type": "vivit", "num_frames": 32}))
    with pytest.raises(ConfigError, match="cannot use the video network vivit; supported: vjepa2, videomae"):
        hub_recipe(tmp_path, "vit")


def test_text_embeddings_match_transformers(tmp_path: Path) -> None:
    """Text is padded to SigLIP's training length, because padding changes the embedding."""
    model_dir = saved(tmp_path, "siglip")
    source = hub_recipe(tmp_path, "siglip").source
    assert isinstance(source, TransformersClipsRecipe)
    embeddings = source.sentence_vectors(["a person", "a person runs"], "cpu")
    with torch.inference_mode():
        expected = (
            reference_model(model_dir)
            .get_text_features(torch.tensor([[2, 3, *[0] * 6], [2, 3, 4, *[0] * 5]]))
            .pooler_output
        )
    assert difference(embeddings, expected) < 1e-5
    saved(tmp_path, "dinov2")
    with pytest.raises(
        ConfigError, match=r"tiny/dinov2 has no text encoder; use a model that has one, e\.g\. google/siglip"
    ):
        hub_recipe(tmp_path, "dinov2").source.sentence_vectors(["a person"], "cpu")


@pytest.mark.parametrize("model", ["facebook/dinov2-small", "google/siglip-base-patch16-224"])
def test_pretrained_weights_distinguish_images(model: str) -> None:
    """An image is more similar to itself shifted by a pixel than to a different image."""
    folder = pretrained_folder(model)
    frames = np.concatenate([panned(2, 240, 400, (1, 1)), np.asarray(Image.new("RGB", (400, 240), "red"))[None]])
    vectors = features(recipe({"backend": "transformers", "model": model}, folder), frames)
    one, moved, other = vectors / np.linalg.norm(vectors, axis=1, keepdims=True)
    assert one @ moved > 0.98 > one @ other


def test_all_model_types_are_covered() -> None:
    assert {*IMAGE_MODELS, *VIDEO_MODELS} == MODELS.keys() - {"detr", "vitpose", "yolos"}


@pytest.mark.parametrize("crops", [{}, {"crops": "whole"}])
@pytest.mark.parametrize("name", ["vit", "videomae"])
def test_a_filter_changes_only_the_filter(tmp_path: Path, name: str, crops: dict[str, str]) -> None:
    saved(tmp_path, name)
    expected = hub_recipe(tmp_path, name, **crops).content()
    expected["parameters"]["source"]["parameters"]["view"]["resize"]["filter"] = "torch-bilinear"
    assert hub_recipe(tmp_path, name, **crops, resize={"filter": "torch-bilinear"}).content() == expected
