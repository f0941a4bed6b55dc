"""The zero-shot `sentences` model: its scores on real text embeddings, and the clip features that it accepts."""

from hashlib import sha256
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch

from features.config.stages import unfreeze_recipe
from features.errors import ConfigError, MissingWeights, SourceError
from features.extract.clips import image_text
from features.extract.clips.recipe import ClipsRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.pretrained.weights import find_weights
from features.models.base import Features
from features.models.sentences import DIRECTIONS, SentencesRecipe, mean_text_embeddings, moving_average
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.artifact import Artifact
from features.store.store import Store
from tests.models.bags import write_clips
from tests.models.training import score, train
from tests.support.hub_folders import saved

RECIPE = SentencesRecipe(network="ViT-B-16-quickgelu", smooth=1)


def model_of(store: Store, found: np.ndarray) -> Artifact:
    with store.create("model", "a" * 64, recipe=RECIPE, inputs={}) as out:
        out.add(ArraySpec(DIRECTIONS, "float32", found.shape[1:]))
        out.append(DIRECTIONS, found)
    return store.open("model", "a" * 64)


def video_of(store: Store, features: np.ndarray) -> Features:
    """Create a test video from features (clips, crops, channels), with 16 frames per clip."""
    source = sha256(features.tobytes()).hexdigest()
    write_clips(store, source, features)
    return Features(source, 16 * len(features), 240, 320, "test", lambda kind: store.open(kind, source))


def context(clips: Any, *folders: Path) -> Context:
    frames = Context("plaza", folders, {"frames": FramesRecipe()})
    return Context("plaza", folders, {**frames.recipes, "clips": ClipsRecipe.resolve(clips, frames)})


@pytest.mark.shared
def test_real_anomaly_embeddings_score_above_the_normal_embedding(shared: Path, store: Store) -> None:
    # Two sets of text embeddings of UCF-Crime's 14 classes, from different prompts; the first class is normal. One set
    # serves as the image embeddings.
    folder = shared / "data" / "clip_lists"
    known = np.load(folder / "plovad_ucf_text_vitb16.npy")
    seen = np.load(folder / "pel4vad_ucf_text.npy")
    model = model_of(store, mean_text_embeddings(known[1:], known[:1]))
    scores = score(store, "b", model, RECIPE, [video_of(store, seen[:, None])])["scores"][:].reshape(14, 16)
    assert (scores == scores[:, :1]).all()
    assert scores[0, 0] < 0.1 and scores[1:].min() > 0.8


def test_scores_follow_the_formula(store: Store) -> None:
    rng = np.random.default_rng(0)
    abnormal, normal, clips = rng.normal(size=(4, 8)), rng.normal(size=(3, 8)), rng.normal(size=(6, 10, 8))

    def unit(vector: np.ndarray) -> np.ndarray:
        return vector / np.linalg.norm(vector)

    a, b = (unit(np.mean([unit(vector) for vector in group], axis=0)) for group in (abnormal, normal))
    expected = [np.mean([1 / (1 + np.exp(-100 * (unit(v) @ a - unit(v) @ b))) for v in clip]) for clip in clips]
    result = score(
        store,
        "b",
        model_of(store, mean_text_embeddings(abnormal, normal)),
        RECIPE,
        [video_of(store, clips.astype(np.float32))],
    )
    np.testing.assert_allclose(result["scores"][::16], expected, atol=1e-4)


def test_smoothing_shrinks_the_window_at_the_edges() -> None:
    assert moving_average(np.array([0.0, 0, 6, 0, 0, 0]), 3).tolist() == [0, 2, 2, 2, 0, 0]
    assert moving_average(np.array([4.0, 0]), 5).tolist() == [2, 2]


def test_mismatched_clip_dimension_is_rejected(store: Store) -> None:
    model = model_of(store, np.eye(2, 8, dtype=np.float32))
    with pytest.raises(SourceError, match="clips have 9 dimensions, but the text has 8"):
        score(store, "b", model, RECIPE, [video_of(store, np.ones((2, 1, 9), np.float32))])


@pytest.mark.integration
def test_text_encoder_is_loaded_from_the_full_checkpoint(
    store: Store, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def small(_: str) -> Any:
        vision = {"layers": 1, "width": 16, "patch_size": 16, "image_size": 32, "head_width": 8}
        return image_text.import_open_clip().CLIP(8, vision, {"width": 16, "heads": 2, "layers": 1})

    torch.manual_seed(1)
    network = small("").eval()
    # OpenAI's checkpoints are in half precision and contain settings and a mask besides the parameters.
    settings = dict.fromkeys(image_text.NON_PARAMETER_KEYS, torch.tensor(1))
    torch.save({**{name: value.half() for name, value in network.state_dict().items()}, **settings}, tmp_path / "w.pt")
    monkeypatch.setattr(image_text, "build_clip", small)
    weights = find_weights("w.pt", [tmp_path])
    recipe = RECIPE.model_copy(update={"weights": weights, "abnormal": ("a fight",), "normal": ("a street", "a room")})

    model = train(store, "c", recipe, [], tmp_path / "resume")
    tokens = image_text.import_open_clip().get_tokenizer(recipe.network)(["a fight", "a street", "a room"])
    vectors = network.encode_text(tokens).detach().numpy()
    np.testing.assert_allclose(model[DIRECTIONS][:], mean_text_embeddings(vectors[:1], vectors[1:]), atol=2e-3)


class TestSupportedClips:
    def test_text_is_encoded_by_the_network_that_embedded_the_clips(self) -> None:
        resolved = SentencesRecipe.resolve({"name": "sentences"}, context({"preset": "clip", "weights": "random"}))
        assert (resolved.network, resolved.untrained) == ("ViT-B-32-quickgelu", True)
        with pytest.raises(ConfigError, match="uses the network that embedded the clips; remove its option 'network'"):
            SentencesRecipe.resolve({"network": "ViT-B-16"}, context({"preset": "clip", "weights": "random"}))

    def test_clips_of_other_networks_are_rejected(self) -> None:
        with pytest.raises(ConfigError, match="the clips use 'i3d'; set clips: vadclip"):
            SentencesRecipe.resolve({}, context({"preset": "urdmu", "weights": "random"}))

    @pytest.mark.integration
    def test_hub_model_needs_a_text_encoder(self, tmp_path: Path, store: Store) -> None:
        saved(tmp_path, "siglip")
        saved(tmp_path, "dinov2")
        choice = {"backend": "transformers", "model": "tiny/siglip"}
        resolved = SentencesRecipe.resolve({"abnormal": ["a red car"], "normal": ["a dog"]}, context(choice, tmp_path))
        assert unfreeze_recipe(resolved.frozen()) == resolved and not resolved.untrained
        model = train(store, "c", resolved, [], tmp_path / "resume")
        assert resolved.source is not None
        vectors = resolved.source.sentence_vectors(["a red car", "a dog"], "cpu")
        np.testing.assert_allclose(model[DIRECTIONS][:], mean_text_embeddings(vectors[:1], vectors[1:]), atol=1e-6)
        with pytest.raises(ConfigError, match="needs a network with a text encoder, but the clips use 'transformers'"):
            SentencesRecipe.resolve({}, context({**choice, "model": "tiny/dinov2"}, tmp_path))

    def test_recipes_of_earlier_versions_keep_their_keys(self) -> None:
        resolved = SentencesRecipe.resolve({}, context({"preset": "clip", "weights": "random"}))
        assert resolved.content()["parameters"].keys() == {
            "network",
            "weights",
            "abnormal",
            "normal",
            "scale",
            "smooth",
        }

    def test_imported_clips_must_identify_their_network(self, tmp_path: Path) -> None:
        vadclip = context({"backend": "import", "provenance": "vadclip"}, tmp_path)
        with pytest.raises(MissingWeights, match=r"ViT-B-16\.pt"):
            SentencesRecipe.resolve({}, vadclip)
        (tmp_path / "ViT-B-16.pt").write_bytes(b"only its digest is asked for")
        assert SentencesRecipe.resolve({}, vadclip).network == "ViT-B-16-quickgelu"
        with pytest.raises(ConfigError, match="cannot tell which CLIP network"):
            SentencesRecipe.resolve({}, context({"backend": "import", "provenance": "rtfm"}, tmp_path))
        named = {"network": "ViT-B-16-quickgelu"}
        assert not SentencesRecipe.resolve(named, context("import", tmp_path)).untrained

    def test_even_smoothing_width_is_rejected(self) -> None:
        with pytest.raises(ConfigError, match="'smooth' is 4, expected an odd number"):
            SentencesRecipe.resolve({"smooth": 4}, context({"preset": "clip", "weights": "random"}))
