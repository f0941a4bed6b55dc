"""One-stage pose estimation, with a network that locates the brightest pixel of the frame."""

import numpy as np
import pytest

from features.errors import ConfigError, WeightsError
from features.extract.feature import Machine
from features.extract.frames.recipe import FramesRecipe
from features.extract.poses.rtmo import Rtmo, RtmoRecipe
from features.extract.poses.table import COLUMNS, JOINTS
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.nets import constant_net, rtmo_net
from tests.extract.poses.poses_conformance import PosesAccuracyConformance, spot_position, spots


def backend(folder, machine=None, **parameters) -> Rtmo:
    context = Context("plaza", (folder,), {"frames": FramesRecipe()})
    return RtmoRecipe.configured({"weights": "net.onnx", **parameters}, context).load(machine or Machine())


def poses(folder, pixels, **parameters) -> list[np.ndarray]:
    return [rows for rows, _ in backend(folder, **parameters).poses(ArrayVideo(pixels))]


class TestRtmo(PosesAccuracyConformance):
    @pytest.fixture(autouse=True)
    def _net(self, tmp_path):
        self.folder = tmp_path
        rtmo_net(tmp_path / "net.onnx", size=(192, 256))

    def backend(self, machine):
        return backend(self.folder, machine, min_score=0.6)


class TestOneFrameAtATime(TestRtmo):
    @pytest.fixture(autouse=True)
    def _net(self, tmp_path):
        self.folder = tmp_path
        rtmo_net(tmp_path / "net.onnx", batch=1, size=(192, 256))


@pytest.mark.parametrize(("height", "width", "scale"), [(96, 128, 2), (256, 100, 4)])
def test_coordinates_are_scaled_to_the_frame_and_scores_are_not(tmp_path, height, width, scale):
    """The frame is shrunk into the top left of a 64 x 64 canvas."""
    rtmo_net(tmp_path / "net.onnx")
    pixels = np.zeros((1, height, width, 3), np.uint8)
    pixels[0, 80:84, 60:64] = 204
    box = [60 - 10 * scale, 80 - 20 * scale, 60 + 10 * scale, 80 + 20 * scale, 0.8]
    joints = np.array([[60, 80 + joint * scale, 0.8 * (1 - joint / 100)] for joint in range(17)])
    np.testing.assert_allclose(poses(tmp_path, pixels), [[[*box, joints[:, 2].mean(), *joints.ravel()]]], atol=1e-4)


def test_all_scores_are_kept(tmp_path):
    rtmo_net(tmp_path / "net.onnx", size=(96, 128))
    (rows,) = poses(tmp_path, spots(1))
    scores = rows[0, JOINTS][2::3]
    assert rows[0, COLUMNS.index("box_score")] == pytest.approx(1.0)
    np.testing.assert_allclose(scores, 1 - np.arange(17) / 100, rtol=1e-5)
    assert rows[0, COLUMNS.index("score")] == pytest.approx(scores.mean())


def test_overlapping_persons_are_suppressed(tmp_path):
    offsets = [(1, 1, 0.8), (0, 0, 1.0), (50, 0, 0.9), (51, 2, 0.75), (0, 0, 0.5)]
    rtmo_net(tmp_path / "net.onnx", size=(96, 128), offsets=offsets)
    (rows,) = poses(tmp_path, spots(1))
    x, y = spot_position(0)
    np.testing.assert_allclose(
        rows[:, :5], [[x - 10, y - 20, x + 10, y + 20, 1], [x + 40, y - 20, x + 60, y + 20, 0.9]], rtol=1e-5
    )


@pytest.mark.parametrize(
    ("parameters", "count"),
    [
        ({}, 2),
        ({"min_score": 0.95}, 1),
        ({"min_score": 0.2}, 3),
        ({"limit": 1}, 1),
        ({"nms": 0.1}, 1),
    ],
)
def test_min_score_and_limit_filter_persons(tmp_path, parameters, count):
    rtmo_net(tmp_path / "net.onnx", size=(96, 128), offsets=[(0, 0, 1.0), (12, 0, 0.9), (80, 0, 0.5)])
    assert len(poses(tmp_path, spots(1), **parameters)[0]) == count


@pytest.mark.parametrize(
    ("options", "pixel"), [({}, [0, 0, 200]), ({"colour": "rgb", "mean": (20, 6, 8), "std": (4, 2, 1)}, [45, -3, -8])]
)
def test_input_is_bgr_unless_configured(tmp_path, options, pixel):
    rtmo_net(tmp_path / "net.onnx")
    frame = np.zeros((1, 64, 64, 3), np.uint8)
    frame[..., 0] = 200
    inputs = backend(tmp_path, **options).network._normalisation.on_host(frame)
    assert inputs[0, :, 5, 5].tolist() == pixel


@pytest.mark.parametrize(
    ("outputs", "message"),
    [
        ({"boxes": np.zeros((1, 3, 5))}, r"outputs \[\(3, 5\)\] per frame, expected boxes \(n, 5\) and joints"),
        ({"boxes": np.zeros((1, 3, 5)), "joints": np.zeros((1, 3, 18, 3))}, r"\(3, 18, 3\)\] per frame, expected"),
        ({"boxes": np.zeros((1, 2, 5)), "joints": np.zeros((1, 3, 17, 3))}, "expected boxes"),
        ({"boxes": np.full((1, 3, 5), np.inf), "joints": np.zeros((1, 3, 17, 3))}, "not finite"),
    ],
    ids=["no joints", "18 joints", "other counts", "infinite"],
)
def test_incompatible_network_is_rejected(tmp_path, outputs, message):
    constant_net(tmp_path / "net.onnx", outputs, size=(64, 64))
    with pytest.raises(WeightsError, match=message):
        backend(tmp_path)


def test_no_candidates_give_an_empty_table(tmp_path):
    constant_net(
        tmp_path / "net.onnx", {"boxes": np.zeros((1, 0, 5)), "joints": np.zeros((1, 0, 17, 3))}, size=(64, 64)
    )
    assert poses(tmp_path, spots(2))[1].shape == (0, len(COLUMNS))


def test_requires_weights():
    with pytest.raises(ConfigError, match="'rtmo' needs the option 'weights'"):
        RtmoRecipe.configured({}, Context("plaza", (), {"frames": FramesRecipe()}))
