"""The `things` feature: crops, detections and supported networks."""

import numpy as np
import pytest

from features.errors import ConfigError, MissingWeights
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.frames.stored import decode_jpeg
from features.extract.things.recipe import THUMBNAIL_BYTES, ThingsRecipe, encode_thumbnail, square_regions
from features.recipe import Context
from tests.support.hub_folders import saved

pytestmark = pytest.mark.integration

DETECTOR = {"backend": "transformers", "model": "tiny/yolos"}
LOOK = {"backend": "transformers", "model": "tiny/siglip"}


@pytest.fixture(scope="module")
def context(tmp_path_factory: pytest.TempPathFactory) -> Context:
    folder = tmp_path_factory.mktemp("weights")
    saved(folder, "yolos")
    saved(folder, "siglip")
    return Context("folder", (folder,), {"frames": FramesRecipe()})


def test_crops_are_square_with_a_margin_and_stay_in_the_frame() -> None:
    boxes = np.array([[40, 20, 60, 60], [0, 0, 10, 20], [0, 10, 200, 20]], np.float32)
    expected = [[26, 16, 74, 64], [0, 0, 24, 24], [0, 0, 200, 100]]  # the last box is wider than the frame is tall
    np.testing.assert_allclose(square_regions(boxes, 100, 200, 0.1), expected, atol=1e-4)


def test_every_thumbnail_fits_its_row() -> None:
    noise = np.random.default_rng(0).integers(0, 256, (300, 200, 3), np.uint8)
    for image in (noise, noise[:1, :1]):
        file = encode_thumbnail(image)
        assert file.shape == (THUMBNAIL_BYTES,)
        assert max(decode_jpeg(file).shape) <= 160


def test_detector_classes_are_selected_by_name(context: Context) -> None:
    recipe = ThingsRecipe.resolve({"detector": DETECTOR, "look": LOOK}, context)
    assert recipe.labels == {1: "person"}  # and no bench
    assert recipe.look.view.resize.size == (32, 32)


@pytest.mark.parametrize(
    ("entry", "reason"),
    [
        ({"look": {"preset": "mobilenet", "weights": "random"}}, "which has no text encoder; choose siglip or clip"),
        ({"look": "off"}, "which has no text encoder"),
        ({"detector": "off"}, "'detector' of the feature 'things' must be an object detector"),
        ({"size": 3}, "things has no parameter 'size'"),
    ],
)
def test_unsearchable_configuration_is_rejected(context: Context, entry: dict[str, object], reason: str) -> None:
    with pytest.raises(ConfigError, match=reason):
        ThingsRecipe.resolve({"detector": DETECTOR, "look": LOOK, **entry}, context)


def test_missing_weights_error_includes_the_download_command(context: Context) -> None:
    with pytest.raises(MissingWeights, match="run features weights get hf-hub:google/siglip-base-patch16-224"):
        ThingsRecipe.resolve({"detector": DETECTOR}, context)


def test_embeddings_of_static_objects_are_reused(context: Context) -> None:
    things = ThingsRecipe.resolve({"detector": DETECTOR, "look": LOOK}, context).load(Machine())
    network, batch_sizes = things.network, list[int]()

    def counted(crops: np.ndarray) -> np.ndarray:
        batch_sizes.append(len(crops))
        return network(crops)

    things.network = counted
    rng = np.random.default_rng(0)
    street = rng.integers(0, 250, (80, 120, 3), np.uint8)
    noisy, moved = street + rng.integers(0, 3, street.shape, np.uint8), np.roll(street, 9, axis=1)
    regions = np.array([[10, 10, 50, 50], [60, 20, 100, 60]], np.float32)
    first = things._embed(street, regions, [])
    again = things._embed(noisy, regions + 1, first)
    assert (
        batch_sizes == [2]
        and [current.vector is before.vector for current, before in zip(again, first, strict=True)] == [True] * 2
    )
    things._embed(moved, regions, again)
    assert batch_sizes == [2, 2]
