"""MMPose networks with random weights, compared with MMPose's own inference."""

from functools import cache

import numpy as np
import pytest

from features.errors import ConfigError, WeightsError
from features.extract.feature import Machine
from features.extract.poses.mmpose import MmposeOneStage, MmposeRecipe
from features.extract.poses.table import COLUMNS, JOINTS
from features.recipe import Context
from tests.extract.boxes.boxes_conformance import ArrayVideo
from tests.extract.poses.poses_conformance import Boxes, PosesConformance, spot_box, spots
from tests.extract.poses.samples import DETECTOR_BOXES, FRAMES, MOTION_BOXES

pytestmark = pytest.mark.integration

RTMPOSE = "rtmpose-t_8xb256-420e_coco-256x192"
# RTMO for small images with few persons.
RTMO = """
_base_ = "mmpose::body_2d_keypoint/rtmo/coco/rtmo-s_8xb32-600e_coco-640x640.py"
model = dict(test_cfg=dict(input_size=(128, 128), score_thr=0.0, nms_thr=0.3))
pipeline = [dict(type="LoadImage"), dict(type="BottomupResize", input_size=(128, 128)), dict(type="PackPoseInputs")]
test_dataloader = dict(dataset=dict(pipeline=pipeline))
"""


def recipe(config=RTMPOSE, boxes=DETECTOR_BOXES, folder=None, **parameters) -> MmposeRecipe:
    recipes = {"frames": FRAMES} | ({"boxes": boxes} if boxes else {})
    context = Context("plaza", (folder,) if folder else (), recipes)
    return MmposeRecipe.configured({"config": config, "weights": "random", **parameters}, context)


@cache
def load_rtmpose(batch: int):
    return recipe().load(Machine(batch=batch))


class TestTopDown(PosesConformance):
    def backend(self, machine):
        return load_rtmpose(machine.batch)

    def video(self, pixels):
        boxes = [[spot_box(number)] if frame.any() else [] for number, frame in enumerate(pixels)]
        return ArrayVideo(pixels, upstream={"boxes": Boxes(boxes)})


def test_joints_match_mmpose(monkeypatch):
    """Compare two batches with `inference_topdown` using the same weights, one person at a time."""
    monkeypatch.setattr("features.extract.poses.mmpose.CROPS_PER_FRAME", 1)
    backend = load_rtmpose(2)
    from mmpose.apis import inference_topdown

    model = backend.network.model
    model.cfg, model.dataset_meta = backend.network.settings, backend.joints
    frames = np.random.default_rng(0).integers(0, 255, (2, 120, 160, 3), np.uint8)
    boxes = [np.float32([[10, 20, 60, 110], [40, 5, 150, 100]]), np.float32([[0, 0, 30, 90]])]
    for frame, rows, persons in zip(frames, boxes, backend.persons(frames, boxes), strict=True):
        for box, joints in zip(rows, persons, strict=True):
            (expected,) = inference_topdown(model, np.ascontiguousarray(frame[..., ::-1]), box[None])
            np.testing.assert_allclose(joints[:, :2], expected.pred_instances.keypoints[0], atol=1e-3)
            np.testing.assert_allclose(joints[:, 2], expected.pred_instances.keypoint_scores[0], rtol=1e-3)


def test_random_weights_depend_on_the_seed():
    backends = [load_rtmpose(2), recipe(seed=7).load(Machine())]
    default, other = (next(backend.network.model.parameters()) for backend in backends)
    assert not default.equal(other)


def test_a_one_stage_network_needs_no_boxes(tmp_path):
    (tmp_path / "rtmo.py").write_text(RTMO)
    resolved = recipe("rtmo.py", boxes=None, folder=tmp_path, min_score=0.0)
    assert (resolved.reads, resolved.untrained) == ((), True)
    backend = resolved.load(Machine(batch=2))
    tables = [rows for rows, _ in backend.poses(ArrayVideo(spots(3)))]
    assert [len(table) > 0 for table in tables] == [True] * 3
    for table in tables:
        assert table.shape[1] == len(COLUMNS) and (np.diff(table[:, COLUMNS.index("box_score")]) <= 0).all()
    single = backend.persons([spots(3)[2]])[0]
    assert len(single[0]) == len(tables[2])
    np.testing.assert_allclose(single[0][:, 4], tables[2][:, 4], atol=1e-4)
    # Plain frames of two sizes give the network the same input.
    small, large = (
        next(backend.poses(ArrayVideo(np.full((1, side, side, 3), 200, np.uint8))))[0] for side in (128, 256)
    )
    assert len(small)
    np.testing.assert_allclose(large, small * [2, 2, 2, 2, 1, 1, *[2, 2, 1] * 17], rtol=1e-4, atol=1e-4)


@pytest.mark.parametrize("field", ["bboxes", "bbox_scores"])
def test_a_one_stage_network_must_output_boxes_and_their_scores(tmp_path, monkeypatch, field):
    (tmp_path / "rtmo.py").write_text(RTMO)
    monkeypatch.setattr(MmposeOneStage, "instances", lambda *_: [{field: np.ones((1, 4))}])
    with pytest.raises(WeightsError, match=r"rtmo\.py outputs no person boxes"):
        recipe("rtmo.py", boxes=None, folder=tmp_path).load(Machine())


def test_top_down_network_reads_the_configured_boxes():
    resolved = recipe(boxes=MOTION_BOXES, origins="motion")
    assert (resolved.reads, resolved.origins, resolved.boxes) == (("boxes",), ("motion",), MOTION_BOXES)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"boxes": None}, "'poses' needs 'boxes'; add it under 'features'"),
        (
            {"boxes": MOTION_BOXES},
            "poses backend 'mmpose': no boxes come from detector, which 'origins' lists; available: motion",
        ),
        ({"config": "rtmpose-t"}, "mmpose has no config 'rtmpose-t'"),
        ({"config": "vid-pl_hrnet-w32"}, "mmpose has no config"),
        ({"config": "image-pose-lift_tcn_8xb64-200e_h36m"}, "defines a PoseLifter; use a TopdownPoseEstimator"),
    ],
)
def test_invalid_config_entry_is_rejected(given, message):
    with pytest.raises(ConfigError, match=message):
        recipe(**given)


def test_non_coco_joints_are_rejected():
    with pytest.raises(WeightsError, match=r"mpii-256x256 has the joints right_ankle, .*; use a network for COCO"):
        recipe("td-hm_res50_8xb64-210e_mpii-256x256").load(Machine())


def test_error_names_the_missing_package():
    with pytest.raises(WeightsError, match=r"mmpose cannot build td-hm_ViTPose.*: .*mmpretrain"):
        recipe("td-hm_ViTPose-small_8xb64-210e_coco-256x192").load(Machine())


def test_scores_are_in_the_right_columns():
    ((rows, _),) = load_rtmpose(2).poses(TestTopDown().video(spots(1)))
    np.testing.assert_allclose(rows[0, :5], spot_box(0)[:5])
    assert rows[0, COLUMNS.index("score")] == pytest.approx(rows[0, JOINTS][2::3].mean(), rel=1e-5)
