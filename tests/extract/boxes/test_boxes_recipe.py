"""Resolving config entries to `boxes` recipes."""

import hashlib

import pytest

from features.errors import ConfigError, WeightsError
from features.extract.boxes.recipe import BoxesRecipe
from features.extract.flow.dis import DisRecipe
from features.extract.frames.recipe import FramesRecipe
from features.recipe import Context

NATIVE = FramesRecipe()
YOLOV3 = {608: "yolov3_d53_mstrain-608_273e_coco-139f5633.pth", 320: "yolov3_d53_320_273e_coco-421362b6.pth"}
NETWORKS = ("yolox_nano.onnx", "rtmdet_nano.onnx", *YOLOV3.values())


@pytest.fixture
def context(tmp_path):
    """A factory of contexts with a dataset, a folder of dummy weights, and frames and flow recipes."""
    for name in NETWORKS:
        (tmp_path / name).write_text(name)

    def make(dataset="ucsdped2", frames=NATIVE, flow=True):
        recipes = {"frames": frames, **({"flow": DisRecipe(frames=frames)} if flow else {})}
        return Context(dataset, (tmp_path,), recipes)

    return make


LBRSPR_AREAS = {"ucsdped1": 100, "ucsdped2": 100, "avenue": 1600, "shanghaitech": 900, "plaza": 0.0026}


@pytest.mark.parametrize("dataset", LBRSPR_AREAS)
def test_lbrspr_uses_the_reference_thresholds_per_dataset(context, dataset):
    recipe = BoxesRecipe.resolve("lbrspr", context(dataset))
    area = LBRSPR_AREAS[dataset]
    assert recipe.keep.model_dump() == {"score": 0.2, "min_area": area, "cover": 0.6, "clip": True}
    assert (recipe.motion.threshold, recipe.motion.min_area, recipe.motion.grow) == (1, area, 2)


@pytest.mark.parametrize(("dataset", "side"), [("ucsdped2", 608), ("avenue", 320), ("plaza", 608)])
def test_lbrspr_uses_the_reference_yolov3_per_dataset(context, dataset, side):
    recipe = BoxesRecipe.resolve("lbrspr", context(dataset))
    assert recipe.detector.weights.name == YOLOV3[side]
    assert str(side) in recipe.detector.config.name
    assert not recipe.untrained


@pytest.mark.parametrize(
    ("preset", "dataset", "keep", "gradient"),
    [
        ("vec", "ucsdped1", (0.5, 144, 0.6), (15, 3, 144)),
        ("vec", "ucsdped2", (0.5, 100, 0.6), (18, 3, 100)),
        ("vec", "avenue", (0.25, 1600, 0.6), (18, 5, 1600)),
        ("vec", "shanghaitech", (0.5, 64, 0.65), (15, 5, 64)),
        ("hf2vad", "ucsdped2", (0.5, 100, 0.6), (18, 3, 100)),
        ("hf2vad", "shanghaitech", (0.5, 64, 0.65), (15, 5, 1600)),
        ("vec", "plaza", (0.5, 0.0026, 0.6), (18, 5, 0.0026)),
    ],
)
def test_vec_and_hf2vad_use_the_reference_thresholds_per_dataset(context, preset, dataset, keep, gradient):
    recipe = BoxesRecipe.resolve(preset, context(dataset))
    assert (recipe.keep.score, recipe.keep.min_area, recipe.keep.cover) == keep
    assert (recipe.motion.threshold, recipe.motion.blur, recipe.motion.min_area) == gradient
    assert recipe.motion.wrap and not recipe.motion.join and not recipe.keep.clip


@pytest.mark.parametrize(
    ("choice", "detector", "motion", "reads"),
    [
        ("motion", None, "gradient", ()),
        ("lbrspr", "mmdet", "flow", ("flow",)),
        ("vec", "mmdet", "gradient", ()),
        ("gradient", None, "gradient", ()),
        ("flow", None, "flow", ("flow",)),
        ({"preset": "lbrspr", "motion": False}, "mmdet", None, ()),
        ({"preset": "lbrspr", "motion": "off"}, "mmdet", None, ()),
        ({"preset": "lbrspr", "motion": "gradient"}, "mmdet", "gradient", ()),
        ({"preset": "lbrspr", "detector": "off"}, None, "flow", ("flow",)),
        ({"preset": "motion", "detector": "rtmdet_nano.onnx"}, "onnx", "gradient", ()),
        ({"backend": "onnx", "weights": "yolox_nano.onnx"}, "onnx", None, ()),
        ({"backend": "import", "files": "yolox_nano.onnx"}, "import", None, ()),
        ({"backend": "gradient", "blur": 5}, None, "gradient", ()),
    ],
)
def test_entry_resolves_to_detector_and_motion_backends(context, choice, detector, motion, reads):
    recipe = BoxesRecipe.resolve(choice, context())
    backends = [part and part.backend for part in (recipe.detector, recipe.motion)]
    assert (backends, recipe.reads) == ([detector, motion], reads)


def test_override_keeps_the_other_preset_values(context):
    recipe = BoxesRecipe.resolve({"preset": "vec", "score": 0.4, "motion": {"threshold": 30}}, context("avenue"))
    assert (recipe.keep.score, recipe.keep.min_area) == (0.4, 1600)
    assert (recipe.motion.threshold, recipe.motion.blur) == (30, 5)


def test_detector_overrides_the_preset_detector(context):
    entry = {"preset": "lbrspr", "detector": {"backend": "onnx", "weights": "rtmdet_nano.onnx", "size": [608, 608]}}
    recipe = BoxesRecipe.resolve(entry, context())
    assert recipe.detector.weights.sha256 == hashlib.sha256(b"rtmdet_nano.onnx").hexdigest()
    assert recipe.detector.size == (608, 608)


def test_no_filter_for_imported_boxes_or_without_a_detector(context):
    assert BoxesRecipe.resolve({"backend": "import", "files": ["yolox_nano.onnx"]}, context()).keep is None
    assert BoxesRecipe.resolve("motion", context()).keep is None


def test_lossless_frames_do_not_change_the_digest(context):
    stored = BoxesRecipe.resolve("motion", context(frames=FramesRecipe(codec="lossless")))
    assert stored.digest == BoxesRecipe.resolve("motion", context()).digest


def test_jpeg_frames_are_read_from_the_store(context):
    frames = FramesRecipe(codec="jpeg", quality=90)
    recipe = BoxesRecipe.resolve("lbrspr", context(frames=frames))
    assert recipe.reads == ("frames", "flow")


@pytest.mark.parametrize(
    ("choice", "message"),
    [
        ("lbrsrp", "no preset or backend 'lbrsrp' (did you mean 'lbrspr'?)"),
        ({"preset": "lbrspr", "min_aera": 3}, "no parameter 'min_aera' (did you mean 'min_area'?)"),
        ({"preset": "yolo", "per_clas": True}, "no parameter 'per_clas' (did you mean 'per_class'?)"),
        ({"preset": "vec", "motion": {"treshold": 3}}, "no parameter 'treshold' (did you mean 'threshold'?)"),
        ({"preset": "vec", "score": 3}, "boxes: score: expected less than or equal to 1; found 3"),
        ({"preset": "vec", "motion": "gradeint"}, "unknown boxes 'gradeint' (did you mean 'gradient'?)"),
        ({"preset": "vec", "motion": "onnx"}, "backend 'onnx' cannot be used as 'motion'; put it under 'detector'"),
        ({"preset": "vec", "motion": 3}, "'motion' is 3, expected off, a backend name, or a mapping"),
        ({"preset": "motion", "detector": {"weights": "x"}}, "'detector' has no backend"),
        ({"preset": "motion", "motion": "off"}, "neither a detector nor motion"),
        (
            {"preset": "motion", "score": 0.3},
            "'score' can only filter a detector's boxes, but no detector is set",
        ),
        ({"backend": "onnx"}, "needs the option 'weights'; set it to the name of an ONNX file"),
        (
            {"backend": "import", "files": "ped2_bboxes_test.npy"},
            "is not an npz file; remove 'files' and set it as 'boxes' under",
        ),
        ({}, "neither a detector nor motion is set; choose a preset"),
    ],
)
def test_errors_name_the_option_and_suggest_the_closest_match(context, choice, message):
    with pytest.raises(ConfigError) as error:
        BoxesRecipe.resolve(choice, context())
    assert message in str(error.value)


def test_flow_boxes_require_the_flow_feature(context):
    with pytest.raises(ConfigError, match="needs the feature 'flow'; add 'flow' under 'features', or set motion: off"):
        BoxesRecipe.resolve("lbrspr", context(flow=False))


def test_missing_weights_error_lists_the_searched_folder(context, tmp_path):
    with pytest.raises(WeightsError, match=str(tmp_path)):
        BoxesRecipe.resolve({"preset": "lbrspr", "detector": "yolov3.onnx"}, context())
