"""Importing precomputed flow images, and rejecting folders that do not match the video."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from features.datasets.precomputed.matching import PrecomputedFiles
from features.errors import ConfigError, SourceError
from features.extract.clips.preprocessing.streams import quantise_flow
from features.extract.clips.preprocessing.view import FlowView
from features.extract.feature import Machine
from features.extract.flow.imported import ImportedFlowRecipe, dequantize_flow, find_flow_images
from features.extract.flow.recipe import FlowRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context
from features.store.artifact import Artifact
from features.store.store import Store
from features.utils.fixed_failures import is_fixed_failure
from features.video.pixels.display import DisplayAdjustments
from features.video.sampling import Sampling
from features.video.source import list_images
from tests.extract.conformance import ArrayVideo
from tests.support.typed_commands import typed as typed
from tests.support.typed_commands import write_videos

SIZE = (24, 32)


def write_pictures(folder: Path, levels: np.ndarray, name: str = "flow_{component}_{number:05d}.png", first: int = 0):
    """Write uint8 (rows, 2, height, width) as greyscale images with denseflow's file names."""
    folder.mkdir(parents=True, exist_ok=True)
    for number, pair in enumerate(levels, start=first):
        for component, image in zip("xy", pair, strict=True):
            Image.fromarray(image).save(folder / name.format(component=component, number=number))
    return folder


def noise(rows: int, seed: int = 0) -> np.ndarray:
    return np.random.default_rng(seed).integers(0, 256, (rows, 2, *SIZE), np.uint8)


def video(frames: int, folder: Path | None) -> ArrayVideo:
    source = ArrayVideo(np.zeros((frames, *SIZE, 3), np.uint8))
    source.files = {} if folder is None else {"flow": folder}
    return source


def stored(tmp_path: Path, source: ArrayVideo, batch: int = 4, **parameters: object) -> Artifact:
    recipe = ImportedFlowRecipe(frames=FramesRecipe(), **parameters)
    store = Store(tmp_path / "store", create=True)
    with store.create("flow", "0" * 64, recipe=recipe, inputs={"source": "1" * 64}) as out:
        recipe.load(Machine(batch=batch)).extract(source, out, lambda done: None)
    return store.open("flow", "0" * 64)


def test_levels_0_and_255_map_to_the_bounds():
    assert dequantize_flow(np.array([0, 255, 51], np.uint8), 20.0).tolist() == pytest.approx([-20, 20, -12])


@pytest.mark.parametrize("bound", [8, 20, 32])
def test_every_level_round_trips_through_the_store(tmp_path, bound):
    levels = np.resize(np.arange(256, dtype=np.uint8), (3, 2, *SIZE))
    with stored(tmp_path, video(4, write_pictures(tmp_path / "flow", levels)), bound=bound) as artifact:
        flow = artifact["flow"][:]
    assert np.abs(flow - dequantize_flow(levels, bound)).max() <= 1 / 128
    assert np.array_equal(quantise_flow(flow, FlowView(at="source", levels="rounded", bound=bound)), levels)


@pytest.mark.parametrize("batch", [1, 2, 16])
def test_rows_follow_the_image_numbers(tmp_path, batch):
    levels = noise(11)
    folder = write_pictures(tmp_path / "flow", levels, name="flow_{component}_{number}.png", first=95)
    with stored(tmp_path, video(12, folder), batch) as artifact:
        assert np.abs(artifact["flow"][:] - dequantize_flow(levels, 20)).max() <= 1 / 128


@pytest.mark.parametrize("name", ["flow_{component}_{number:06d}.jpg", "AO8RW-{number:06d}{component}.jpg"])
def test_denseflow_and_charades_file_names(tmp_path, name):
    folder = write_pictures(tmp_path / "AO8RW", noise(3), name, first=1)
    names = [[path.name for path in pair] for pair in find_flow_images(folder)]
    assert names == [[name.format(component=each, number=number) for each in "xy"] for number in (1, 2, 3)]


@pytest.mark.parametrize("first", [0, 1])
def test_denseflow_jpeg_images(tmp_path, first):
    """yjxiong/dense_flow (src/common.cpp) saves rounded levels as JPEG, numbered from 1; denseflow numbers from 0."""
    import cv2

    rows, columns = np.indices(SIZE)
    flows = np.stack([[columns / 4 - 3 + step, 5 - rows / 3] for step in range(5)]).astype(np.float32)
    folder = tmp_path / "tvl1" / "01_0014"
    folder.mkdir(parents=True)
    for number, pair in enumerate(flows, start=first):
        for component, vectors_ in zip("xy", pair, strict=True):
            levels = np.rint(255 * (vectors_ + 20) / 40).clip(0, 255).astype(np.uint8)
            (folder / f"flow_{component}_{number:05d}.jpg").write_bytes(cv2.imencode(".jpg", levels)[1].tobytes())
        (folder / f"img_{number:05d}.jpg").write_bytes(
            cv2.imencode(".jpg", np.zeros((*SIZE, 3), np.uint8))[1].tobytes()
        )
    (flow_dir,) = PrecomputedFiles("flow", tmp_path / "tvl1", ["test/01_0014"]).of("test/01_0014")
    with stored(tmp_path, video(6, flow_dir)) as artifact:
        assert np.abs(artifact["flow"][:] - flows).max() < 4 * 40 / 255


def test_frames_and_flow_images_can_share_a_folder(tmp_path):
    folder = write_pictures(tmp_path / "clip", noise(2))
    for number in range(3):
        Image.fromarray(np.zeros((*SIZE, 3), np.uint8)).save(folder / f"img_{number:05d}.png")
    assert [image.name for image in list_images(folder)] == ["img_00000.png", "img_00001.png", "img_00002.png"]
    assert len(find_flow_images(folder)) == 2


def test_each_video_is_matched_to_its_subfolder(tmp_path):
    folder = write_pictures(tmp_path / "tvl1" / "test" / "01_0014", noise(2))
    write_pictures(tmp_path / "tvl1" / "train" / "01_0014", noise(2))
    precomputed = PrecomputedFiles("flow", tmp_path / "tvl1", ["train/01_0014", "test/01_0014"])
    assert precomputed.of("test/01_0014") == [folder]


def remove(folder: Path, *names: str) -> None:
    for name in names:
        (folder / name).unlink()


def cut_off(path: Path) -> None:
    path.write_bytes(path.read_bytes()[:60])


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda folder: remove(folder, "flow_y_00002.png"), "flow image y 2 is missing"),
        (lambda folder: remove(folder, "flow_x_00001.png", "flow_y_00001.png"), "flow image x 1 is missing"),
        (lambda folder: remove(folder, "flow_x_00004.png", "flow_y_00004.png"), "4 pairs of flow images, expected 5"),
        (lambda folder: cut_off(folder / "flow_x_00003.png"), "flow_x_00003.png is not a valid image, or is damaged"),
        (
            lambda folder: (folder / "flow_x_00000.png").write_bytes(b""),
            "flow_x_00000.png is not a valid image, or is damaged",
        ),
        (lambda folder: (folder / "flow_x_3.png").touch(), "two flow images have the same number"),
        (lambda folder: remove(folder, *[f"flow_{c}_{n:05d}.png" for c in "xy" for n in range(5)]), "no flow images"),
        (
            lambda folder: Image.new("L", (16, 12)).save(folder / "flow_y_00001.png"),
            "flow_y_00001.png differ in size",
        ),
        (lambda folder: write_pictures(folder, noise(1)[..., :16], first=2), "and the first image differ in size"),
    ],
)
def test_malformed_folder_is_rejected(tmp_path, damage, message):
    folder = write_pictures(tmp_path / "flow", noise(5))
    damage(folder)
    with pytest.raises(SourceError, match=message):
        stored(tmp_path, video(6, folder))


def test_video_without_flow_images_is_rejected(tmp_path):
    with pytest.raises(SourceError, match=r"test/Test001 has no flow images; put Test001/flow_x_00001.jpg"):
        stored(tmp_path, video(6, None))


@pytest.mark.parametrize(
    ("parameters", "frames", "message"),
    [
        ({}, {"every": 2}, "flow between consecutive frames, but frames policy 'every' skips frames"),
        ({}, {"fps": 5}, "frames policy 'fps' skips frames"),
        ({"bound": 0}, "native", "bound: expected greater than 0"),
        ({"preset": "lbrspr", "bound": 32}, "native", "'bound' has no effect on .npy files"),
        ({"size": [64, 48]}, "native", "size: expected nothing"),
    ],
)
def test_unsupported_parameters_are_rejected(parameters, frames, message):
    context = Context("plaza", (), {"frames": FramesRecipe.resolve(frames)})
    with pytest.raises(ConfigError, match=message):
        FlowRecipe.resolve({"backend": "import", **parameters}, context)


def test_frames_can_be_downscaled_to_the_flow_image_size():
    context = Context("plaza", (), {"frames": FramesRecipe.resolve({"max_side": 340})})
    assert FlowRecipe.resolve("import", context).frames.max_side == 340


def test_resized_images_are_scaled_along_each_axis(tmp_path):
    levels = np.stack([np.full((1, 12, 64), level, np.uint8) for level in (153, 102)], axis=1)  # (4, -4) pixels
    with stored(tmp_path, video(2, write_pictures(tmp_path / "flow", levels))) as artifact:
        assert artifact["flow"].shape == (1, 2, *SIZE)
        assert np.allclose(artifact["flow"][0].T, (2, -8))


@pytest.mark.integration
def test_the_summary_names_resized_images(typed):
    write_videos("videos/a")
    write_pictures(Path("images/a"), noise(15)[..., :20])
    assert "1 video are 20x24" in typed("run videos --config flow=import published.flow=images")


def test_squeezed_images_of_rotated_frames_are_rejected(tmp_path):
    source = video(2, write_pictures(tmp_path / "flow", noise(1)[..., :24]))
    source.index, source.sampling = replace(source.index, display=DisplayAdjustments((6,))), Sampling()
    with pytest.raises(SourceError, match="orientation is unknown"):
        stored(tmp_path, source)


def test_an_earlier_rejection_of_resized_images_is_tried_again():
    assert is_fixed_failure("a.jpg is 340x256 pixels, but the frames are 320x240 and imported flow is not resized")
