"""The `patches` feature, with a small random DINOv2."""

from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest
import torch

from features.errors import ConfigError, MissingWeights
from features.extract.adapters.huggingface import import_transformers
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionRecipe
from features.extract.motion.thumbnails import read_thumbnails
from features.extract.patches.recipe import MEAN, STD, PatchesRecipe
from features.extract.patches.stored import read_patches
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.store import Store
from tests.extract.conformance import ArrayVideo, panned
from tests.support.hub_folders import saved
from tests.support.parts import assert_same_in_parts

FRAMES = panned(55, 48, 64, (1, 0))  # at 25 frames per second


@pytest.fixture(scope="module")
def weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("weights")
    saved(folder, "dinov2")
    return folder


def resolve(weights: Path, thumbnails: int | None = 48, **options: Any) -> PatchesRecipe:
    recipes: dict[str, Any] = {"frames": FramesRecipe()}
    context = Context("folder", (weights,), recipes)
    recipes["motion"] = MotionRecipe.resolve({"size": 32, "thumbnails": thumbnails}, context)
    return PatchesRecipe.resolve({"model": "tiny/dinov2", **options}, context)


def extract(folder: Path, recipe: PatchesRecipe) -> tuple[Artifact, Artifact]:
    store, key, video = Store(folder, create=True), "0" * 64, ArrayVideo(FRAMES)
    for each in (recipe.motion, recipe):
        with store.create(each.kind, key, recipe=each, inputs={}) as out:
            each.load(Machine()).extract(video, out, lambda done: None)
        video.upstream, video.blocks = {"motion": store.open("motion", key)}, None  # decoding again would fail
    return store.open("motion", key), store.open("patches", key)


def test_tokens_are_those_of_the_network_for_one_thumbnail_per_second(tmp_path: Path, weights: Path) -> None:
    motion, patches = extract(tmp_path, resolve(weights))
    frames, tokens = read_patches(patches)
    assert frames.tolist() == [0, 25, 50]
    image = cv2.resize(read_thumbnails(motion, slice(25, 26))[1][0], (128, 96), interpolation=cv2.INTER_CUBIC)
    network = import_transformers().AutoModel.from_pretrained(weights / "tiny/dinov2").eval()
    with torch.inference_mode():
        expected = network(torch.from_numpy((image - MEAN) / STD).permute(2, 0, 1)[None]).last_hidden_state[0, 1:]
    assert np.allclose(tokens[1], torch.nn.functional.normalize(expected).reshape(12, 16, -1), atol=0.01)
    assert read_patches(patches, slice(1, 50))[0].tolist() == [25]
    for frames_without in (slice(1, 25), slice(51, 55)):
        assert read_patches(patches, frames_without)[1].shape == (0, *tokens.shape[1:])


def test_tokens_do_not_depend_on_the_blocks(tmp_path_factory, weights):
    def compute():
        _, patches = extract(tmp_path_factory.mktemp("store"), resolve(weights))
        frames, tokens = read_patches(patches)
        return {"frames": frames, "tokens": tokens}

    assert_same_in_parts(compute, {"extract.patches.recipe.FRAMES_PER_READ": 2})


def test_projected_tokens_roughly_keep_their_angles(tmp_path: Path, weights: Path) -> None:
    whole, short = (read_patches(extract(tmp_path / str(n), resolve(weights, channels=n))[1])[1][0] for n in (128, 8))
    assert short.shape == (12, 16, 8) and whole.shape[-1] > 8
    cosines = [np.einsum("abc,dec->abde", tokens, tokens).ravel() for tokens in (whole, short)]
    assert np.corrcoef(*cosines)[0, 1] > 0.7


def test_errors_say_what_to_do(weights: Path) -> None:
    with pytest.raises(ConfigError, match="needs the thumbnails of 'motion'; set"):
        resolve(weights, thumbnails=None)
    with pytest.raises(MissingWeights, match=r"features weights get.* hf-hub:tiny/absent"):
        resolve(weights, model="tiny/absent")
    saved(weights, "resnet")
    with pytest.raises(ConfigError, match="not a DINOv2 model"):
        resolve(weights, model="tiny/resnet")
