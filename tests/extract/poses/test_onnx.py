"""Top-down ONNX pose estimation, with synthetic networks and one pretrained network."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Any
from unittest.mock import Mock

import numpy as np
import onnxruntime
import pytest
from onnx import TensorProto, helper

from features.errors import ConfigError, WeightsError
from features.extract.boxes.recipe import BoxesRecipe, DetectionFilter
from features.extract.feature import Machine
from features.extract.poses.decode import decode_dark
from features.extract.poses.onnx import OnnxPoseRecipe, OnnxTopDown
from features.extract.poses.table import COLUMNS, JOINTS
from features.extract.poses.top_down import mark_person_boxes
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.nets import constant_net, heatmap_net, save_graph, simcc_net
from tests.extract.poses.poses_conformance import (
    Boxes,
    PosesAccuracyConformance,
    PosesConformance,
    spot_box,
    spot_position,
    spots,
)
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES, MOTION_BOXES

PLAIN = {"mean": (0, 0, 0), "std": (1, 1, 1)}


def recipe(folder, boxes=DETECTOR_BOXES, **parameters):
    context = Context("plaza", (folder,), {"frames": FRAMES, "boxes": boxes})
    return OnnxPoseRecipe.configured({"weights": "net.onnx", **PLAIN, **parameters}, context)


def estimator(folder, **parameters) -> OnnxTopDown:
    return recipe(folder, **parameters).load(Machine(batch=2))


class WithSpotBoxes:
    """Mixin that gives each frame with a spot one box around it."""

    parameters: Mapping[str, Any] = MappingProxyType({})

    @pytest.fixture(autouse=True)
    def _folder(self, tmp_path):
        self.folder = tmp_path
        self.net(tmp_path / "net.onnx")

    def net(self, path):
        raise NotImplementedError

    def backend(self, machine):
        return recipe(self.folder, **self.parameters).load(machine)

    def video(self, pixels):
        lit = [pixels[number].any() for number in range(len(pixels))]
        boxes = [[spot_box(number)] if lit[number] else [] for number in range(len(pixels))]
        return ArrayVideo(pixels, upstream={"boxes": Boxes(boxes)})


class TestHeatmaps(WithSpotBoxes, PosesAccuracyConformance):
    def net(self, path):
        heatmap_net(path)

    def test_joint_box_and_person_scores_are_stored(self):
        (rows, _), *_ = self.poses(spots())
        scores = rows[0, JOINTS][2::3]
        np.testing.assert_allclose(scores, scores[0] * (1 - np.arange(17) / 100), rtol=1e-5)
        assert rows[0, COLUMNS.index("score")] == pytest.approx(scores.mean())
        np.testing.assert_allclose(rows[0, :5], spot_box(0)[:5])


class TestDark(WithSpotBoxes, PosesAccuracyConformance):
    parameters = MappingProxyType({"heatmap": "dark"})

    def net(self, path):
        heatmap_net(path)


class TestOnePersonAtATime(WithSpotBoxes, PosesAccuracyConformance):
    def net(self, path):
        heatmap_net(path, batch=1)


class TestThreePersonsAtATime(WithSpotBoxes, PosesAccuracyConformance):
    def net(self, path):
        heatmap_net(path, batch=3)


class TestSimcc(WithSpotBoxes, PosesAccuracyConformance):
    error = 1.0

    def net(self, path):
        simcc_net(path)


def test_batches_span_frames(tmp_path):
    """With two, zero and one persons in three frames, each person gets their own joints."""
    heatmap_net(tmp_path / "net.onnx")
    pixels = spots(3)
    pixels[0] |= spots(6)[5]
    boxes = [
        np.float32([spot_box(0)[:5], spot_box(5)[:5]]),
        np.empty((0, 5), np.float32),
        np.float32([spot_box(2)[:5]]),
    ]
    per_frame = estimator(tmp_path).persons(pixels, boxes)
    assert [len(persons) for persons in per_frame] == [2, 0, 1]
    for person, number in ((per_frame[0][0], 0), (per_frame[0][1], 5), (per_frame[2][0], 2)):
        np.testing.assert_allclose(person[0, :2], spot_position(number), atol=1.5)


def estimator_on_mock_gpu(folder, monkeypatch):
    monkeypatch.setattr("onnxruntime.InferenceSession.get_providers", lambda session: ["CUDAExecutionProvider"])
    return recipe(folder, mean=(9, 9, 9)).load(Machine(batch=16))


def poses_and_batches(backend, counts, monkeypatch, frames=slice(None)):
    """Return the bytes of each frame's poses, and the network's inputs, for frames with these numbers of people."""
    pixels = np.random.default_rng(0).integers(0, 256, (len(counts), 96, 128, 3), np.uint8)[frames]
    boxes = Boxes([[spot_box(person) for person in range(count)] for count in counts[frames]])
    run = Mock(wraps=backend.network.session.run)
    with monkeypatch.context() as patch:
        patch.setattr(backend.network.session, "run", run)
        poses = [rows.tobytes() for rows, _ in backend.poses(ArrayVideo(pixels, upstream={"boxes": boxes}))]
    return poses, [call.args[1]["image"] for call in run.call_args_list]


@pytest.mark.parametrize(
    ("counts", "cpu_batches", "gpu_batches"),
    [
        ([1] * 64, [16] * 4, [64]),
        ([5] * 32, [64, 16] * 2, [64] * 3),
        ([0] * 20 + [3, 0, 70] + [0] * 30 + [1, 0], [64, 9, 1], [64] * 2),
        ([0] * 20, [], []),
    ],
)
def test_a_gpu_gets_full_batches_and_the_same_poses(tmp_path, monkeypatch, counts, cpu_batches, gpu_batches):
    heatmap_net(tmp_path / "net.onnx")
    backend = recipe(tmp_path, mean=(9, 9, 9)).load(Machine(batch=16))
    expected, batches = poses_and_batches(backend, counts, monkeypatch)
    assert [len(batch) for batch in batches] == cpu_batches

    poses, batches = poses_and_batches(estimator_on_mock_gpu(tmp_path, monkeypatch), counts, monkeypatch)
    assert poses == expected
    assert [len(batch) for batch in batches] == gpu_batches

    is_blank = [not crop.any() for batch in batches for crop in batch]  # so they were added after normalisation
    assert is_blank == [False] * sum(counts) + [True] * (sum(gpu_batches) - sum(counts))


@pytest.mark.parametrize(
    ("offset", "batch_count"),
    [
        pytest.param(lambda images: 0, 1, id="independent"),
        pytest.param(lambda images: np.arange(len(images), dtype=np.float32)[:, None, None, None], 3, id="position"),
        pytest.param(lambda images: images.max(), 3, id="neighbours"),
    ],
)
def test_segments_equal_the_whole_video_on_a_gpu(tmp_path, monkeypatch, offset, batch_count):
    def run_with_offset(session, names, inputs, run=onnxruntime.InferenceSession.run):
        return [output + offset(inputs["image"]) for output in run(session, names, inputs)]

    heatmap_net(tmp_path / "net.onnx")
    monkeypatch.setattr("onnxruntime.InferenceSession.run", run_with_offset)
    backend = estimator_on_mock_gpu(tmp_path, monkeypatch)
    whole, batches = poses_and_batches(backend, [1] * 40, monkeypatch)
    assert [len(batch) for batch in batches] == [64] * batch_count

    first, _ = poses_and_batches(backend, [1] * 40, monkeypatch, slice(16))
    second, _ = poses_and_batches(backend, [1] * 40, monkeypatch, slice(16, None))
    assert first + second == whole


@pytest.mark.parametrize(("options", "left", "top", "cell"), [({}, 8, 14, 10), ({"padding": 1.5}, -4, -2, 12)])
def test_every_column_of_a_box_that_is_larger_than_the_input(tmp_path, options, left, top, cell):
    """By default the padded box is 120 x 160 at (8, 14), so a cell of the 12 x 16 heatmaps has 10 pixels."""
    number, maps = np.arange(17), np.zeros((1, 17, 16, 12), np.float32)
    rows, columns, scores = 2 + number % 11, 2 + number % 7, 0.9 - number / 50
    maps[0, number, rows, columns] = scores
    constant_net(tmp_path / "net.onnx", {"maps": maps})
    box = [20, 30, 116, 158, 0.6]
    video = ArrayVideo(spots(1, 200, 300), upstream={"boxes": Boxes([[[*box, 0, 0]]])})
    ((table, _),) = recipe(tmp_path, **options).load(Machine()).poses(video)
    joints = np.column_stack([left + cell * columns, top + cell * rows, scores])
    np.testing.assert_allclose(table, [[*box, scores.mean(), *joints.ravel()]], atol=1e-4)


@pytest.mark.parametrize(("simcc", "score"), [("min", 0.25), ("mean", 0.5)])
def test_simcc_combines_the_scores_of_both_axes(tmp_path, simcc, score):
    x = np.tile(0.75 * (np.arange(96) == 31), (1, 17, 1))
    y = np.tile(0.25 * (np.arange(128) == 100), (1, 17, 1))
    constant_net(tmp_path / "net.onnx", {"x": x, "y": y})
    joints = estimator(tmp_path, simcc=simcc).joints(np.zeros((1, 64, 48, 3), np.uint8))
    assert joints.tolist() == [[[15.5, 50, score]] * 17]


def test_movenet_gives_y_and_x_as_fractions_of_the_input(tmp_path):
    constant_net(tmp_path / "net.onnx", {"joints": np.tile([0.25, 0.5, 0.75], (1, 1, 17, 1))})
    assert estimator(tmp_path).joints(np.zeros((1, 64, 48, 3), np.uint8)).tolist() == [[[24, 16, 0.75]] * 17]


def test_movenet_gets_unnormalised_rgb_pixels(tmp_path):
    """This network returns the largest red, green and blue value as each joint's y, x and score."""
    nodes = [
        helper.make_node("Cast", ["image"], ["pixels"], to=TensorProto.FLOAT),
        helper.make_node("ReduceMax", ["pixels"], ["colour"], axes=[1, 2]),
        helper.make_node("Mul", ["colour", "factors"], ["joints"]),
    ]
    constants = {"factors": np.full((1, 1, 17, 1), 1 / 256)}
    save_graph(tmp_path / "net.onnx", nodes, constants, [1, 64, 48, 3], ["joints"], TensorProto.INT32)

    crop = np.full((1, 64, 48, 3), (64, 128, 192), np.uint8)
    joints = estimator(tmp_path, colour="bgr", mean=(90, 50, 30)).joints(crop)
    assert joints.tolist() == [[[24, 16, 0.75]] * 17]


def test_size_and_blur_reach_the_heatmap_decoder(tmp_path):
    maps = np.random.default_rng(0).random((1, 17, 16, 12), np.float32)
    constant_net(tmp_path / "net.onnx", {"maps": maps}, size=("height", "width"))
    joints = estimator(tmp_path, size=[128, 192], heatmap="dark", blur=5).joints(np.zeros((1, 128, 192, 3), np.uint8))
    np.testing.assert_array_equal(joints, decode_dark(maps, stride=(16, 8), blur=5))


def test_undetected_joint_is_zeroed(tmp_path):
    maps = np.zeros((1, 17, 16, 12), np.float32)
    maps[:, 3, 5, 6] = 0.5
    constant_net(tmp_path / "net.onnx", {"maps": maps})
    video = ArrayVideo(spots(1), upstream={"boxes": Boxes([[spot_box(0)]])})
    ((rows, _),) = recipe(tmp_path).load(Machine()).poses(video)
    joints = rows[0, JOINTS].reshape(17, 3)
    assert joints[3, 2] == 0.5 and (joints[3, :2] > 0).all()
    assert (np.delete(joints, 3, axis=0) == 0).all()
    assert rows[0, COLUMNS.index("score")] == pytest.approx(0.5 / 17)


def test_input_is_reordered_and_normalised(tmp_path):
    simcc_net(tmp_path / "net.onnx")
    crop = np.zeros((1, 64, 48, 3), np.uint8)
    crop[:] = (30, 60, 90)
    inputs = estimator(tmp_path, colour="bgr", mean=(90, 50, 30), std=(1, 5, 1)).network._normalisation.on_host(crop)
    assert inputs.dtype == np.float32
    assert inputs[0, :, 0, 0].tolist() == [0, 2, 0]


class TestBoxSelection:
    #               x1 y1 x2  y2  score label origin
    person = np.float32([0, 0, 10, 20, 0.5, 0, 0])
    unsure = np.float32([0, 0, 10, 20, 0.2, 0, 0])
    car = np.float32([0, 0, 10, 20, 0.9, 2, 0])
    moving = np.float32([0, 0, 10, 20, np.nan, -1, 1])
    published = np.float32([0, 0, 10, 20, np.nan, -1, 2])
    flat = np.float32([0, 5, 10, 5, 0.9, 0, 0])

    @pytest.mark.parametrize(
        ("origins", "min_score", "kept"),
        [
            (("detector",), 0.3, ["person"]),
            (("detector",), 0.1, ["person", "unsure"]),
            (("motion",), 0.3, ["moving"]),
            (("imported",), 0.3, ["published"]),
            (("detector", "imported"), 0.3, ["person", "published"]),
        ],
    )
    def test_selects_by_origin_and_detector_boxes_by_class_and_score(self, origins, min_score, kept):
        names = ["person", "unsure", "car", "moving", "published", "flat"]
        boxes = np.stack([getattr(self, name) for name in names])
        np.testing.assert_array_equal(
            boxes[mark_person_boxes(boxes, origins, min_score), :5], [getattr(self, name)[:5] for name in kept]
        )

    def test_motion_boxes_have_no_score(self, tmp_path):
        heatmap_net(tmp_path / "net.onnx")
        video = ArrayVideo(spots(1), upstream={"boxes": Boxes([[[*spot_box(0)[:4], np.nan, -1, 1]]])})
        backend = recipe(tmp_path, MOTION_BOXES, origins="motion").load(Machine())
        ((rows, _),) = backend.poses(video)
        assert np.isnan(rows[0, COLUMNS.index("box_score")]) and rows[0, COLUMNS.index("score")] > 0


class TestRecipe:
    @pytest.fixture(autouse=True)
    def _net(self, tmp_path):
        heatmap_net(tmp_path / "net.onnx")
        self.folder = tmp_path

    def test_defaults_are_explicit_in_the_recipe(self):
        parameters = recipe(self.folder).content()["parameters"]
        assert {
            name: parameters[name] for name in ("origins", "min_score", "padding", "colour", "heatmap", "simcc")
        } == {
            "origins": ["detector"],
            "min_score": 0.3,
            "padding": 1.25,
            "colour": "rgb",
            "heatmap": "shift",
            "simcc": "min",
        }

    def test_digest_depends_on_the_boxes_recipe(self):
        other = DETECTOR_BOXES.model_copy(update={"keep": DetectionFilter(score=0.5, min_area=0)})
        assert recipe(self.folder).digest != recipe(self.folder, other).digest

    def test_the_order_of_origins_does_not_matter(self):
        both = BoxesRecipe(
            frames=FRAMES, detector=DETECTOR_BOXES.detector, motion=MOTION_BOXES.motion, keep=DETECTOR_BOXES.keep
        )
        digests = {
            recipe(self.folder, both, origins=order).digest
            for order in (["motion", "detector"], ["detector", "motion"])
        }
        assert len(digests) == 1

    @pytest.mark.parametrize(
        ("parameters", "message"),
        [
            ({"origins": "motion"}, "no boxes come from motion, which 'origins' lists; available: detector"),
            ({"blur": 4}, "blur: expected an odd number; found 4"),
            ({"colour": "grey"}, "colour: .* found 'grey'"),
            ({"std": (1, 0, 1)}, "std: expected numbers above 0"),
            ({"minscore": 0.5}, r"no parameter 'minscore' \(did you mean 'min_score'\?\)"),
            ({"padding": 0.5}, "padding: "),
        ],
    )
    def test_invalid_options_are_rejected(self, parameters, message):
        with pytest.raises(ConfigError, match=message):
            recipe(self.folder, **parameters)

    def test_requires_the_boxes_feature(self):
        with pytest.raises(ConfigError, match="'poses' needs 'boxes'; add it under 'features'"):
            OnnxPoseRecipe.configured({"weights": "net.onnx"}, Context("plaza", (self.folder,), {"frames": FRAMES}))

    def test_requires_weights(self):
        with pytest.raises(ConfigError, match="'onnx' needs the option 'weights'; set it to the name of an ONNX file"):
            OnnxPoseRecipe.configured({}, Context("plaza", (self.folder,), {"frames": FRAMES, "boxes": DETECTOR_BOXES}))


class TestIncompatibleNetworks:
    """A network that does not match its recipe is rejected at load time with a one-line error."""

    @pytest.mark.parametrize(
        ("make", "parameters", "message"),
        [
            (
                lambda path: heatmap_net(path, joints=18),
                {},
                r"outputs \[\(18, 16, 12\)\] per person, expected 17 COCO joints",
            ),
            (heatmap_net, {"size": (32, 32)}, r"only accepts images of size \(64, 48\), but 'size' is \(32, 32\)"),
            (lambda path: heatmap_net(path, gain=np.nan), {}, "values that are not finite; export it again"),
            (lambda path: simcc_net(path, turned=True), {}, "neither heatmaps .*, SimCC"),
            (
                lambda path: constant_net(path, {"x": np.zeros((1, 17, 96)), "y": np.zeros((1, 17, 64))}),
                {},
                "neither heatmaps .*, SimCC",
            ),
            (lambda path: constant_net(path, {"joints": np.zeros((1, 17, 3))}), {}, "neither heatmaps"),
            (lambda path: constant_net(path, {"maps": np.zeros((5, 17, 3, 3))}), {}, "expected one row per image"),
            (
                lambda path: path.write_bytes(b"no network"),
                {},
                "net.onnx is not a valid ONNX file that onnxruntime can load",
            ),
            (lambda path: path.write_bytes(b""), {}, "net.onnx is not a valid ONNX file that onnxruntime can load"),
        ],
        ids=["18 joints", "another size", "NaN", "y before x", "two splits", "no maps", "rows", "damaged", "empty"],
    )
    def test_is_rejected(self, tmp_path, make, parameters, message):
        make(tmp_path / "net.onnx")
        with pytest.raises(WeightsError, match=message) as raised:
            estimator(tmp_path, **parameters)
        assert "\n" not in str(raised.value)

    def test_dynamic_input_uses_the_recipe_size(self, tmp_path):
        heatmap_net(tmp_path / "net.onnx", size=("height", "width"))
        assert estimator(tmp_path, size=(128, 64)).joints(np.zeros((2, 128, 64, 3), np.uint8)).shape == (2, 17, 3)
        assert estimator(tmp_path).height == 256

    def test_inference_failure_is_reported(self, tmp_path):
        """The file declares a dynamic size, but the graph supports only one."""
        simcc_net(tmp_path / "net.onnx", inner=(64, 48), size=("height", "width"))
        with pytest.raises(WeightsError, match=r"failed on an input of shape \(1, 3, 250, 190\)"):
            estimator(tmp_path, size=(250, 190))


@pytest.mark.shared
class TestRealNetwork(WithSpotBoxes, PosesConformance):
    """A small pretrained network, which does not respond to spots."""

    @pytest.fixture(autouse=True)
    def _folder(self, shared, tmp_path):
        self.folder = tmp_path
        (tmp_path / "net.onnx").symlink_to(shared / "weights/onnx/ultralight_simplepose_256x192.onnx")

    def backend(self, machine):
        context = Context("plaza", (self.folder,), {"frames": FRAMES, "boxes": DETECTOR_BOXES})
        return OnnxPoseRecipe.configured({"weights": "net.onnx"}, context).load(machine)

    @pytest.mark.parametrize("frame", [100, 300, 1100])
    def test_matches_golden_joints(self, shared, frame):
        import cv2

        golden = np.load(shared / "golden/onnx/outputs.npz")
        pixels = cv2.imread(str(shared / f"golden/onnx/frame{frame}.png"))[None, ..., ::-1].copy()
        boxes = [[[*golden[f"{frame}_pose_box"], 0.9, 0, 0]]]
        video = ArrayVideo(pixels, upstream={"boxes": Boxes(boxes)})
        ((rows, _),) = self.backend(Machine()).poses(video)
        joints = rows[0, JOINTS].reshape(17, 3)
        np.testing.assert_allclose(joints[:, :2], golden[f"{frame}_pose_kpts"][:, :2], atol=0.01)
        np.testing.assert_allclose(joints[:, 2], golden[f"{frame}_pose_kpts"][:, 2], atol=1e-3)
