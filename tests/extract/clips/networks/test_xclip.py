"""X-CLIP, a video model whose input shape is nested in `vision_config`."""

import numpy as np
import pytest
import torch

from features.errors import ConfigError, WeightsError
from features.extract.adapters import huggingface
from features.extract.clips.preprocessing.hub_view import clip_view_fields
from features.extract.clips.transformers import _image_encoder
from tests.extract.clips.networks.closed_form import difference
from tests.extract.clips.networks.recipes import recipe
from tests.extract.clips.networks.test_hub_networks import VIDEO, features, hub_recipe, reference_model
from tests.extract.hub_weights import pretrained_folder
from tests.support.hub_folders import saved

PRETRAINED = "microsoft/xclip-base-patch32"


@pytest.fixture
def tiny(tmp_path):
    saved(tmp_path, "xclip", num_frames=4)
    return tmp_path


def library_embedding(folder, frames):
    """Return the full model's normalised video embedding, with the library's own preprocessing."""
    processor = huggingface.import_transformers().AutoImageProcessor.from_pretrained(folder, backend="pil")
    with torch.inference_mode():
        inputs = processor([*frames], return_tensors="pt")
        return reference_model(folder)(input_ids=torch.tensor([[1, 2]]), **inputs).video_embeds


def normalised(vectors):
    return vectors / np.linalg.norm(vectors, axis=-1, keepdims=True)


def test_embeddings_match_transformers(tiny):
    computed = features(hub_recipe(tiny, "xclip"), VIDEO[:8])
    assert len(computed) == 2
    assert difference(normalised(computed[1:]), library_embedding(tiny / "tiny/xclip", VIDEO[4:8])) < 1e-5


def test_another_clip_length_is_rejected_before_loading(tiny):
    with pytest.raises(ConfigError, match="takes 4 frames per clip, not 16"):
        hub_recipe(tiny, "xclip", length=16)


def test_an_unknown_nested_video_network_is_rejected():
    with pytest.raises(ConfigError, match=r"cannot use the video network other; supported: .*xclip"):
        clip_view_fields({"model_type": "other", "vision_config": {"num_frames": 8}}, {})


def test_an_unrelated_error_is_not_blamed_on_the_size_options():
    def network(pixel_values):
        raise ValueError("not enough values to unpack")

    with pytest.raises(WeightsError, match=r"cannot embed images \(not enough values to unpack\); use another model"):
        _image_encoder(network)(torch.zeros(1, 3, 8, 8))


@pytest.mark.slow
def test_pretrained_embeddings_match_transformers():
    folder = pretrained_folder(PRETRAINED)
    computed = features(recipe({"backend": "transformers", "model": PRETRAINED}, folder), VIDEO[:8])
    assert computed.shape == (1, 512)
    assert difference(normalised(computed), library_embedding(folder / PRETRAINED, VIDEO[:8])) < 1e-4
