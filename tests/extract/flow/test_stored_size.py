"""Flow stored at its working size reads as flow at the frame size, through every reader."""

import pickle
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import cv2
import numpy as np
import pytest

from features.errors import ConfigError, PackageMissing, StoreError
from features.exchange.publish.portable import write_portable
from features.extract.feature import Machine
from features.extract.flow.backend import stored_flow_spec
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.extract.motion.recipe import MotionRecipe
from features.extract.rows import raw_scale, read_frame_range
from features.recipe import Context
from features.store.arrays.specs import ArraySpec
from features.store.arrays.unpacked import UnpackedArtifact
from features.store.artifact import Artifact, read_artifact
from features.store.formats.checksums import array_digest
from features.store.store import Store
from tests.extract.conformance import ArrayVideo

CONTEXT = Context("folder", (), {"frames": FramesRecipe()})
FRAMES, HEIGHT, WIDTH = 5, 108, 190
# Half a step of each stored array: 1/64 px at the frame size, and 2/64 px at the working size.
TOLERANCE = 1.5 / 64 + 1e-5


def resolve(**options: Any) -> FlowRecipe:
    return FlowRecipe.resolve({"backend": "dis", "size": 48, **options}, CONTEXT)


def compute(store: Store, recipe: FlowRecipe, frames: int = FRAMES) -> Artifact:
    """The flow of a texture that moves right by 4 pixels and down by 2 per frame."""
    noise = np.random.default_rng(0).integers(0, 256, (HEIGHT // 9, WIDTH // 9, 3), np.uint8)
    texture = cv2.resize(noise, (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC)
    video = ArrayVideo(np.stack([np.roll(texture, (2 * n, 4 * n), axis=(0, 1)) for n in range(frames)]))
    with store.create("flow", recipe.digest, recipe=recipe, inputs={}) as out:
        recipe.load(Machine(batch=2)).extract(video, out, lambda frames: None)
    return store.open("flow", recipe.digest)


@pytest.fixture(scope="module", params=["zarr", "hdf5"])
def store(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Store:
    return Store(tmp_path_factory.mktemp("store"), request.param, create=True)


@pytest.fixture(scope="module")
def small(store: Store) -> Iterator[Artifact]:
    with compute(store, resolve(stored_size="working")) as artifact:
        yield artifact


@pytest.fixture(scope="module")
def full(store: Store) -> Iterator[Artifact]:
    with compute(store, resolve()) as artifact:
        yield artifact


def test_it_reads_like_flow_stored_at_the_frame_size(small: Artifact, full: Artifact) -> None:
    flow = small["flow"]
    assert small.raw("flow").shape == (FRAMES - 1, 2, 48, 84)
    assert (flow.shape, flow.dtype, flow.dims, flow.units) == (full["flow"].shape, np.float32, full["flow"].dims, "px")
    assert np.abs(flow[:] - full["flow"][:]).max() <= TOLERANCE
    assert np.median(flow[:], axis=(0, 2, 3)) == pytest.approx([4, 2], abs=0.1)


def test_the_stored_values_are_in_frame_pixels(small: Artifact) -> None:
    stored = small.raw("flow")
    assert stored.attrs["read_size"] == [HEIGHT, WIDTH]
    assert np.median(stored[:] * stored.attrs["scale_factor"], axis=(0, 2, 3)) == pytest.approx([4, 2], abs=0.1)


@pytest.mark.parametrize(
    "index",
    [
        np.s_[1],
        np.s_[-1, 0],
        np.s_[1:3, :, ::7, 5:90:4],
        np.s_[[3, 0], :, 9],
        np.s_[..., ::-1],
        np.s_[2:2],
        (0, 1, 2, 3),
    ],
)
def test_indexing_is_numpys(small: Artifact, index: Any) -> None:
    assert np.array_equal(small["flow"][index], np.asarray(small["flow"])[index])


@pytest.mark.parametrize("index", [np.s_[FRAMES], np.s_[0, 0, HEIGHT], np.s_[0, 0, [1, 2]]])
def test_invalid_indices_are_rejected(small: Artifact, index: Any) -> None:
    with pytest.raises(IndexError):
        small["flow"][index]


def test_every_view_of_the_artifact_agrees(small: Artifact, tmp_path: Path) -> None:
    expected = small["flow"][:]
    write_portable(small, tmp_path / "portable.zarr.zip")
    with UnpackedArtifact(small.address, tmp_path) as unpacked, read_artifact(tmp_path / "portable.zarr.zip") as copy:
        for array in (pickle.loads(pickle.dumps(small["flow"])), small.zarr()["flow"], unpacked["flow"], copy["flow"]):
            assert array.shape == expected.shape and np.array_equal(array[:], expected)


def test_raw_windows_have_the_frame_size_and_the_recipes_step(small: Artifact, full: Artifact) -> None:
    assert raw_scale(small, "flow") == raw_scale(full, "flow") == 1 / 64
    raw, values = (read_frame_range(small, small, 2, FRAMES, FRAMES, raw) for raw in (True, False))
    assert raw.dtype == np.int16 and raw.shape == (FRAMES - 2, 2, HEIGHT, WIDTH)
    assert np.abs(raw / 64 - values).max() <= 0.5 / 64


def test_only_resized_artifacts_need_a_newer_reader(small: Artifact, full: Artifact) -> None:
    assert (full.meta["format_version"], small.meta["format_version"]) == (1, 2)
    assert "stored_size" not in full.meta["recipe"]["parameters"]
    assert resolve(stored_size="frame").digest == resolve().digest != resolve(stored_size="working").digest


def test_the_digest_covers_the_read_size() -> None:
    entry = {"block_rows": 1, "dtype": "int16", "sha256": [], "shape": [0, 4, 4]}
    specs = [ArraySpec("a", "int16", (4, 4), scale_factor=1, read_size=size) for size in (None, (8, 8), (8, 9))]
    assert len({array_digest(spec, entry) for spec in specs}) == 3


@pytest.mark.parametrize(("side", "step"), [(240, 1), (480, 1), (720, 1), (1080, 2), (2160, 4)])
def test_the_step_is_at_most_the_recipes_in_working_pixels(side: int, step: int) -> None:
    spec = stored_flow_spec(resolve(size=480, stored_size="working"), side, 2 * side)
    assert (spec.row_shape, spec.scale_factor) == ((2, 480, 960), step / 64)
    assert spec.read_size == (None if side == 480 else (side, 2 * side))


@pytest.mark.parametrize(("pairing", "frames"), [("lbrspr", 4), ("hf2vad", 4), ("forward", 1)])
def test_other_pairings_and_a_single_frame(pairing: str, frames: int, tmp_path: Path) -> None:
    recipes = [resolve(pairing=pairing, stored_size=size) for size in ("frame", "working")]
    one, other = (compute(Store(tmp_path, create=True), recipe, frames)["flow"][:] for recipe in recipes)
    np.testing.assert_allclose(other, one, atol=TOLERANCE, strict=True)


def test_reading_without_opencv_names_the_package(small: Artifact, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "cv2", None)
    with pytest.raises(PackageMissing, match="pip install opencv-python-headless"):
        small["flow"][0]


def test_options_without_an_effect_are_rejected() -> None:
    with pytest.raises(ConfigError, match="needs a size"):
        resolve(size=None, stored_size="working")
    with pytest.raises(ConfigError, match="'motion' does not store flow"):
        MotionRecipe.resolve({"size": 48, "stored_size": "working"}, CONTEXT)
    with pytest.raises(ConfigError, match="stored_size"):
        FlowRecipe.resolve({"backend": "import", "stored_size": "working"}, CONTEXT)
    with pytest.raises(StoreError, match="read_size needs a scaled array"):
        ArraySpec("a", "uint8", (4, 4), read_size=(8, 8))
