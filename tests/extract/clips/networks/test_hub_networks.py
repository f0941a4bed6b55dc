"""Networks of Hugging Face's hub that describe pictures and clips: small random ones against the library itself."""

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
from features.extract.clips.hub_view import PROCESSOR_DEFAULTS, image_view_fields
from features.extract.clips.recipe import ClipsRecipe
from features.extract.clips.table import concatenate_rows
from features.extract.clips.transformers import TransformersClipsRecipe, crop_coverage
from features.extract.clips.transforms import make_crops, resize_image
from features.extract.clips.view import View
from features.extract.feature import Machine
from features.store.store import Store
from tests.extract.clips.clips_conformance import keeps_what_all_have_to
from tests.extract.clips.mock_video import Film
from tests.extract.clips.networks.closed_form import difference
from tests.extract.clips.networks.recipes import recipe
from tests.extract.conformance import panned
from tests.extract.hub_weights import real
from tests.support.hub_folders import MODELS, saved

FRAMES = panned(3, 90, 151, (1, 1))
FILM = panned(70, 48, 64, (1, 1))
PICTURES = ("dinov2", "resnet", "siglip", "vit")
CLIPS = ("videomae", "vjepa2")


def made(folder: Path, name: str, **parameters: Any) -> ClipsRecipe:
    return recipe({"backend": "transformers", "model": f"tiny/{name}", **parameters}, folder)


def features(found: ClipsRecipe, frames: np.ndarray = FRAMES) -> np.ndarray:
    return concatenate_rows(list(found.source.load(Machine()).clips(Film(frames), lambda frames: None))).features[:, 0]


def theirs(place: Path, auto: str = "AutoModel") -> Any:
    return getattr(huggingface.import_transformers(), auto).from_pretrained(place).eval()


@pytest.mark.parametrize("name", PICTURES)
def test_vectors_are_those_that_the_library_itself_gives(tmp_path: Path, name: str) -> None:
    """The pooled vector, or that of the class token where a classifier is published without the layer that pools."""
    place = saved(tmp_path, name)
    network = theirs(place)
    given = huggingface.import_transformers().AutoImageProcessor.from_pretrained(place, backend="pil")
    with torch.inference_mode():
        pictures = given(images=[*FRAMES], return_tensors="pt")
        found = network.get_image_features(**pictures) if name == "siglip" else network(**pictures)
        expected = found.last_hidden_state[:, 0] if name == "vit" else found.pooler_output.flatten(1)
    assert difference(features(made(tmp_path, name)), expected) < 1e-5


def test_a_clip_of_pictures_has_the_mean_of_their_vectors(tmp_path: Path) -> None:
    saved(tmp_path, "dinov2")
    single = features(made(tmp_path, "dinov2"))
    assert difference(features(made(tmp_path, "dinov2", length=3, stride=3)), single.mean(0, keepdims=True)) < 1e-5


@pytest.mark.parametrize("name", [*PICTURES, *CLIPS])
def test_it_keeps_what_every_backend_has_to(tmp_path: Path, name: str) -> None:
    saved(tmp_path, name)
    keeps_what_all_have_to(made(tmp_path, name).source.load(Machine(batch=2)))


@pytest.mark.parametrize(
    ("name", "changed", "frames"),
    [
        ("vjepa2", {}, range(0, 64, 4)),
        ("vjepa2", {"num_labels": 3, "frames_per_clip": 32}, range(0, 64, 2)),
        ("videomae", {"use_mean_pooling": False}, range(16)),
        ("videomae", {"num_labels": 3}, range(16)),
    ],
)
def test_clips_are_those_of_the_networks_authors(
    tmp_path: Path, name: str, changed: dict[str, Any], frames: range
) -> None:
    """A network with a last layer gives what that layer sees, another one the mean of its tokens."""
    place = saved(tmp_path, name, **changed)
    found = made(tmp_path, name)
    view = found.source.view
    assert [*frames] == list(view.shown or range(view.length)) and view.tail == "repeat"
    pictures = np.stack([prepared(view, FILM[number]) for number in frames])
    clip = torch.from_numpy(pictures)[None]
    with torch.inference_mode():
        if "num_labels" in changed:
            network, seen = theirs(place, "AutoModelForVideoClassification"), []
            network.classifier.register_forward_pre_hook(lambda _, given: seen.append(given[0]))
            network(clip)
            expected = seen[0]
        else:
            expected = theirs(place)(clip).last_hidden_state.mean(1)
    assert difference(features(found, FILM)[:1], expected) < 1e-5


def test_other_frames_than_those_of_the_authors(tmp_path: Path) -> None:
    for name in CLIPS:
        saved(tmp_path, name)
    own = {"shown": [0, 16, 32, 48]}
    views = [
        made(tmp_path, "vjepa2", **given).source.view for given in (own, {"length": 8}, {"length": 8, "stride": 4})
    ]
    assert [(view.length, view.stride, view.shown) for view in views] == [
        (64, 64, (0, 16, 32, 48)),
        (8, 8, None),
        (8, 4, None),
    ]
    spread = made(tmp_path, "videomae", length=64, shown=[*range(0, 64, 4)]).source.view
    assert (spread.length, spread.stride, len(spread.shown or ())) == (64, 64, 16)


def prepared(view: View, frame: np.ndarray) -> np.ndarray:
    """float32 (3, height, width): what the network sees of a frame."""
    picture = resize_image(frame, view.resize)
    (crop,) = make_crops(view.crops, *picture.shape[:2], view.side)
    planes = crop.of(picture.transpose(2, 0, 1)).astype(np.float32)
    return (planes - np.float32(view.mean)[:, None, None]) / np.float32(view.std)[:, None, None]


SIZES: dict[str, list[dict[str, Any]]] = {
    "ConvNext": [{"size": {"shortest_edge": 32}, "crop_pct": 0.9}, {"size": {"shortest_edge": 384}}],
    "DeiT": [{}, {"size": 40, "crop_size": 32}],
    "CLIP": [{}, {"size": 40, "crop_size": 32, "do_center_crop": True}],
    "ViT": [{}, {"size": 40}, {"size": {"height": 30, "width": 40}, "resample": 3}],
    "Beit": [{}, {"size": 40, "crop_size": 32, "do_center_crop": True}],
}


@pytest.mark.parametrize("kind", sorted(PROCESSOR_DEFAULTS))
def test_pictures_are_those_of_the_librarys_own_reader(kind: str) -> None:
    """Also where a model's file has the form of earlier years, or says next to nothing."""
    library = huggingface.import_transformers()
    name = f"{kind}VideoProcessor" if kind == "VJEPA2" else f"{kind}ImageProcessorPil"
    own = getattr(library, name, None) or getattr(library, f"{kind}ImageProcessor")
    for stated in SIZES.get(kind, [{}]):
        view = View(**image_view_fields({**stated, "feature_extractor_type": f"{kind}FeatureExtractor"}, {}))
        reader = own(**stated)
        given = reader(videos=[FRAMES]) if kind == "VJEPA2" else reader(images=FRAMES[0], return_tensors="pt")
        expected = np.asarray(next(iter(given.values()))).reshape(-1, *prepared(view, FRAMES[0]).shape)[0]
        # The two that only torchvision's reader knows differ from Pillow by a grey level.
        levels = np.abs(expected - prepared(view, FRAMES[0])) * np.float32(view.std)[:, None, None]
        assert levels.max() < (2 if kind in ("VJEPA2", "DINOv3ViT") else 0.01), stated


def test_the_same_view_whatever_is_installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Planning asks the model's files, and not the library."""
    saved(tmp_path, "dinov2")
    before = made(tmp_path, "dinov2")
    monkeypatch.setattr(huggingface, "import_transformers", lambda: pytest.fail("planning has imported transformers"))
    assert made(tmp_path, "dinov2") == before


def test_whole_pictures_are_squeezed_to_the_size_that_the_network_sees(tmp_path: Path) -> None:
    for name in ("dinov2", "vjepa2"):
        saved(tmp_path, name)
        view = made(tmp_path, name, crops="whole").source.view
        assert (view.resize.rule, view.resize.size, view.side) == ("exact", (32, 32), None)
        assert crop_coverage(view, 480, 856) == 1


def test_the_artifact_and_the_log_say_how_much_a_crop_hides(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    saved(tmp_path, "dinov2")
    store = Store(tmp_path / "store", create=True)
    found = made(tmp_path, "dinov2")
    backend = found.source.load(Machine())
    with caplog.at_level(logging.WARNING):
        for key in "ab":
            with store.create("clips", key * 64, recipe=found, inputs={}) as out:
                backend.extract(Film(panned(2, 48, 96, (1, 1))), out, lambda frames: None)
    assert [record.message for record in caplog.records] == [
        "clips: the network sees only the central 32 % of each frame; set crops: whole to use all of it"
    ]
    assert store.open("clips", "a" * 64).meta["statistics"]["seen"] == 0.32


@pytest.mark.parametrize(
    ("name", "given", "message"),
    [
        ("vjepa2", {"length": 7}, "this network takes a multiple of 2 frames per clip, not 7; change length or shown"),
        ("videomae", {"length": 8}, "this network takes 16 frames per clip, not 8"),
        ("vjepa2", {"side": 16}, "this network takes 32 x 32 pixels; remove resize and side"),
        ("detr", {}, "tiny/detr is a DetrForObjectDetection, which is for another task; choose a ...Model or"),
        (
            "siglip",
            {"weights": "mine.pth"},
            "weights is 'mine.pth'; remove it to use the model's own, or set random",
        ),
        ("siglip", {"modle": 1}, "no parameter 'modle'"),
        ("siglip", {"stream": "flow"}, "supports only rgb, not flow"),
    ],
)
def test_mistakes_in_a_config_entry(tmp_path: Path, name: str, given: dict[str, Any], message: str) -> None:
    saved(tmp_path, name)
    with pytest.raises(ConfigError, match=message):
        made(tmp_path, name, **given)


def test_what_a_view_cannot_express_has_to_be_said(tmp_path: Path) -> None:
    place = saved(tmp_path, "vit") / "preprocessor_config.json"
    stated = json.loads(place.read_text())
    for changed in ({"image_processor_type": "LevitImageProcessor"}, {"do_resize": False}, {"resample": 0}):
        place.write_text(json.dumps({**stated, **changed}))
        with pytest.raises(ConfigError, match=r"cannot reproduce this model's preprocessing \(.*\); set resize, crops"):
            made(tmp_path, "vit")
    own = {"resize": {"rule": "exact", "size": [32, 32]}, "crops": "whole", "side": None}
    assert features(made(tmp_path, "vit", **own)).shape == (3, 16)
    own["resize"] = {"rule": "exact", "size": [48, 48]}
    with pytest.raises(SourceError, match=r"48 x 48 .*doesn't match.*; remove resize, crops and side"):
        features(made(tmp_path, "vit", **own))


def test_another_network_for_video_is_refused(tmp_path: Path) -> None:
    place = saved(tmp_path, "vit") / "config.json"
    place.write_text(json.dumps({"model_type": "vivit", "num_frames": 32}))
    with pytest.raises(ConfigError, match="cannot use the video network vivit; supported: vjepa2, videomae"):
        made(tmp_path, "vit")


def test_sentences_are_compared_with_pictures(tmp_path: Path) -> None:
    """All are padded to one length, with which SigLIP was trained: a shorter one has another vector."""
    place = saved(tmp_path, "siglip")
    source = made(tmp_path, "siglip").source
    assert isinstance(source, TransformersClipsRecipe)
    found = source.sentence_vectors(["a person", "a person runs"], "cpu")
    with torch.inference_mode():
        expected = theirs(place).get_text_features(torch.tensor([[2, 3, *[0] * 6], [2, 3, 4, *[0] * 5]])).pooler_output
    assert difference(found, expected) < 1e-5
    saved(tmp_path, "dinov2")
    with pytest.raises(
        ConfigError, match=r"tiny/dinov2 has no text encoder; use a model that has one, e\.g\. google/siglip"
    ):
        made(tmp_path, "dinov2").source.sentence_vectors(["a person"], "cpu")


@pytest.mark.parametrize("model", ["facebook/dinov2-small", "google/siglip-base-patch16-224"])
def test_real_weights_tell_pictures_apart(model: str) -> None:
    """A picture is more like itself, moved by a pixel, than like another one."""
    folder = real(model)
    frames = np.concatenate([panned(2, 240, 400, (1, 1)), np.asarray(Image.new("RGB", (400, 240), "red"))[None]])
    vectors = features(recipe({"backend": "transformers", "model": model}, folder), frames)
    one, moved, other = vectors / np.linalg.norm(vectors, axis=1, keepdims=True)
    assert one @ moved > 0.98 > one @ other


def test_all_kinds_are_tried() -> None:
    assert {*PICTURES, *CLIPS} == MODELS.keys() - {"detr", "vitpose", "yolos"}
