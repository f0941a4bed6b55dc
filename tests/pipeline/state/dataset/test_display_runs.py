"""Display adjustments in a run: which datasets get them, and how imported annotations follow the frames."""

import json
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
from PIL import Image

import features
from features.datasets.base import Video
from features.datasets.folder.dataset import Folder
from features.exchange.export.poses import _Sources
from features.extract.clips.preprocessing.reference_pixels import input_for_view
from features.extract.clips.preprocessing.view import View
from features.extract.clips.presets import ALL_PRESETS
from features.extract.feature import VideoInput
from features.pipeline.planning.run_loader import open_run
from features.pipeline.state.dataset.ground_truth import frame_masks
from features.pipeline.state.training.model_data import ModelData
from features.video.reading import make_index
from features.video.sampling import Sampling
from features.video.source import source_digest
from tests.datasets.formats.box_files import save_boxes
from tests.extract.poses.nets import rtmo_net
from tests.support.lab import Lab, planned
from tests.video.cameras import TO_STORED, anamorphic, frames_of, oriented


@pytest.fixture
def empty(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.chdir(tmp_path)
    return Lab(tmp_path)


def run_imports(lab: Lab, box: list[int], joint: list[int], flow_size: tuple[int, int], **options: str) -> Any:
    """Import a box, a pose and a flow of (4, -4) for the four frames of `test/clip`; return the first frame's."""
    save_boxes(lab.folder / "boxes/bboxes_test_obj_det_with_motion.npy", [np.array([box], np.float32)] * 4)
    (lab.folder / "poses/test").mkdir(parents=True)
    track = {f"{frame:04d}": {"keypoints": [*joint, 0.9] * 16 + [0, 0, 0], "scores": 2.5} for frame in range(4)}
    (lab.folder / "poses/test/clip_alphapose_tracked_person.json").write_text(json.dumps({"1": track}))
    (lab.folder / "flow/clip").mkdir(parents=True)
    for number in range(1, 4):
        for component, level in (("x", 153), ("y", 102)):
            Image.new("L", flow_size[::-1], level).save(lab.folder / f"flow/clip/flow_{component}_{number:05d}.png")
    wanted = {"flow": "import", **{kind: {"backend": "import", **options} for kind in ("boxes", "poses")}}
    config = {"published": {kind: lab.folder / kind for kind in wanted}, "features": wanted, "models": []}
    lab.run(**config)
    library = features.open(lab.folder / "store")
    with (
        library.read("videos", "test/clip", "boxes") as boxes,
        library.read("videos", "test/clip", "poses") as poses,
        library.read("videos", "test/clip", "flow") as flow,
    ):
        assert flow["flow"].shape[2:] == (48, 64)
        joints = poses.table("poses").frame(0)[0, 6:].reshape(17, 3)
        assert not joints[16].any()
        imported = boxes.table("boxes").frame(0)[0, :4].tolist(), joints[0, :2].tolist()
        vector = np.rint(flow["flow"][0][:, 0, 0]).tolist()
    return *imported, vector, _Sources(library, lambda: lab.config(**config)).poses("videos", "test/clip")


@pytest.mark.integration
def test_imports_are_stretched_with_the_frames_and_exported_unchanged(empty: Lab) -> None:
    anamorphic(empty.videos / "test/clip.mp4")
    *imported, exported = run_imports(empty, [4, 6, 20, 40], [10, 30], (48, 32))
    assert imported == [[8, 6, 40, 40], [20, 30], [8, -4]]
    assert exported.keypoints[0, 0, :2].tolist() == [10, 30]


@pytest.mark.integration
@pytest.mark.parametrize("aspect", [1, 2])
def test_computed_poses_are_exported_in_the_files_pixels(empty: Lab, aspect: int) -> None:
    anamorphic(empty.videos / "test/clip.mp4", aspect=Fraction(aspect))
    rtmo_net(empty.folder / "rtmo.onnx", size=(96, 128))
    config = {"features": {"poses": {"backend": "rtmo", "weights": "rtmo.onnx"}}, "weights": ".", "models": []}
    empty.run(**config)

    library = features.open(empty.folder / "store")
    with library.read("videos", "test/clip", "poses") as poses:
        stored = poses["poses"][:][:, 6:].reshape(-1, 17, 3)
    exported = _Sources(library, lambda: empty.config(**config)).poses("videos", "test/clip")
    assert stored[..., 0].any()
    np.testing.assert_allclose(exported.keypoints, stored / [aspect, 1, 1])


@pytest.mark.integration
@pytest.mark.parametrize(
    "orientation, options, given, flow_size, expected",
    [
        (6, {}, ([4, 6, 20, 60], [10, 60]), (64, 48), [[4, 4, 58, 20], [4, 10], [4, 4]]),
        (6, {}, ([4, 6, 60, 20], [60, 10]), (48, 64), [[4, 6, 60, 20], [60, 10], [4, -4]]),
        (3, {"coordinates": "stored"}, ([4, 6, 20, 40], [10, 30]), (48, 64), [[44, 8, 60, 42], [54, 18], [4, -4]]),
    ],
    ids=["fit the stored image", "upright", "declared as stored"],
)
def test_imports_line_up_with_oriented_images(
    empty: Lab, orientation: int, options: Any, given: Any, flow_size: Any, expected: Any
) -> None:
    oriented(empty.videos / "test/clip", [orientation] * 4)
    assert list(run_imports(empty, given[0], given[1], flow_size, **options)[:3]) == expected


def sampled_masks(folder: Path, masks: list[np.ndarray], every: int = 1) -> list[np.ndarray]:
    index = make_index(folder)
    dataset = SimpleNamespace(label_frames=lambda _: len(masks), masks=lambda _: iter(masks))
    run = SimpleNamespace(
        videos=[Video("clip", folder, "test")],
        _dataset_of=lambda _: dataset,
        index=lambda _: index,
        frame_numbers=lambda _: np.arange(0, index.frames, every),
    )
    return list(frame_masks(run, 0)())


def test_masks_of_the_stored_images_are_rotated(tmp_path: Path) -> None:
    folder, upright = oriented(tmp_path / "clip", [8]), np.zeros((48, 64), bool)
    upright[2:9, 40:] = True
    for mask in (upright, np.asarray(Image.fromarray(upright).transpose(TO_STORED[8]))):
        np.testing.assert_array_equal(sampled_masks(folder, [mask]), [upright])


def test_masks_skip_a_missing_image(tmp_path: Path) -> None:
    folder = oriented(tmp_path / "clip", [1] * 6)
    sorted(folder.iterdir())[2].unlink()
    masks = [np.arange(48 * 64).reshape(48, 64) < frame for frame in range(6)]
    assert [mask.sum() for mask in sampled_masks(folder, masks, every=2)] == [0, 3, 5]


@pytest.mark.integration
def test_public_datasets_keep_their_pixels_and_keys(empty: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    path = anamorphic(empty.videos / "test/clip.mp4")

    def run(**changes: Any) -> tuple[bool, int]:
        config = {"features": {"frames": "lossless"}, "models": [], **changes}
        empty.run(**config)
        assert planned(empty.plan(**config)) == {}
        library = features.open(empty.folder / "store")
        with library.read("clips", "test/clip", "frames") as frames:
            return library.source("clips", "test/clip") == source_digest(path), frames["frames"].shape[2]

    folder = {"name": "folder", "as": "clips"}
    assert run(dataset=folder) == (False, 64)
    assert run(dataset={**folder, "display": "stored"}) == (True, 32)
    monkeypatch.setattr(Folder, "own", False)
    assert run(dataset=folder) == (True, 32)


@pytest.mark.parametrize("preset, stored", [("rtfm", True), ("deepmind", True), ("vadclip", True), ("i3d", False)])
def test_reference_presets_see_stored_pixels(tmp_path: Path, preset: str, stored: bool) -> None:
    path = anamorphic(tmp_path / "clip.mp4")
    index = make_index(path)
    view = View.model_validate({**ALL_PRESETS[preset].view, "flow": None})
    video = input_for_view(view, VideoInput(Video("clip", path, "test"), index, Sampling(), {}, None))
    np.testing.assert_array_equal(next(video.blocks(4)), frames_of(path, index.as_stored() if stored else index))


@pytest.mark.parametrize(("display", "width"), [({}, 64), ({"display": "stored"}, 32)])
def test_compute_reads_the_frames_that_a_run_reads(empty: Lab, display: dict[str, str], width: int) -> None:
    anamorphic(empty.videos / "clip.mp4")
    dataset = {"name": "folder", **display}
    with features.compute(empty.videos / "clip.mp4", flow="dis", dataset=dataset, store="store")["flow"] as flow:
        assert flow["flow"].shape[2:] == (48, width)
    assert "flow" not in planned(empty.plan(dataset=dataset, features={"flow": "dis"}, models=[]))


@pytest.mark.integration
def test_training_intervals_skip_a_missing_image(tmp_path: Path) -> None:
    lab, config = Lab(tmp_path), {"features": {"frames": "jpeg"}, "models": []}
    (lab.videos / "labels/train").mkdir(parents=True)
    (lab.videos / "train").mkdir()
    sorted(oriented(lab.videos / "train/clip", [1] * 6).iterdir())[2].unlink()
    np.save(lab.videos / "labels/train/clip.npy", [0, 0, 0, 1, 1, 0])
    lab.run(**config)
    stage = SimpleNamespace(recipe=SimpleNamespace(taught="frames"))
    assert ModelData(open_run(lab.config(**config)), stage).annotation(0).labels(5).tolist() == [0, 0, 1, 1, 0]
