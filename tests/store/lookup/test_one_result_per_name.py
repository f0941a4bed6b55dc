"""Neither a run without weights nor a past trial makes a name ambiguous."""

import json
from contextlib import chdir
from pathlib import Path

import pytest

import features as package
from features.errors import NotStored, StoreError, WeightsUnavailable
from features.pipeline.checks.required_weights import _is_recorded_name
from tests.releases.keep import SCALED_CODE
from tests.support.lab import Lab, write_video
from tests.support.one_folder import one_folder  # noqa: F401

integration = pytest.mark.integration
# The catalog has the digest of the second, so its absence gives no placeholder.
FILE_NAMES = ["own.pth", "yolox_s.onnx"]


def configure(features, models=("idea.py:Late",), **keys):
    config = {"root": "videos", "features": {"motion": "dis", **features}, "models": list(models), "report": "table"}
    Path("config.yaml").write_text(json.dumps(config | keys))
    return config


def scaled(weights, scale=None):
    """Return a feature that needs a weights file, and write that if `scale` is given."""
    Path("scaled.py").write_text(SCALED_CODE)
    if scale:
        Path(weights).write_text(str(scale))
    return {"clips": {"backend": "scaled.py:embed", "weights": weights, "length": 8}}


def locate(name, store="store", **selection):
    return package.open(store, **selection).locate(f"videos/{name}")


def run_colleague(folder, name, target, weights, scale=None, **features):
    Path(name).mkdir(exist_ok=True)
    with chdir(name):
        Lab(folder).run_target(target, features={"motion": "dis", **scaled(weights, scale), **features}, models=[])


@integration
@pytest.mark.parametrize("weights", FILE_NAMES)
@pytest.mark.parametrize("step", [1, -1])
def test_only_stored_results_are_rivals_of_a_run_without_weights(run, tmp_path, weights, step):
    for name, target, scale in [("with", "clips", 2), ("without", "motion", None)][::step]:
        run_colleague(tmp_path, name, target, weights, scale)
    assert locate("test/b/clips") == locate("test/b/clips", project="with")

    run_colleague(tmp_path, "other", "clips", weights, scale=3)
    with pytest.raises(StoreError, match="differs between the projects") as raised:
        locate("test/b/clips")
    assert "/without" not in str(raised.value)


@integration
def test_missing_weights_excuse_only_the_features_that_depend_on_them(run, tmp_path):
    run_colleague(tmp_path, "first", "flow", "one.pth", flow="dis")
    run_colleague(tmp_path, "second", "motion", "two.pth", flow={"backend": "dis", "quality": "fast"})
    with pytest.raises(StoreError, match="differs between the projects"):
        locate("test/b/flow")
    with pytest.raises(NotStored, match="not been computed"):
        locate("test/b/clips")


@integration
@pytest.mark.parametrize("override", ["retry=failed", "device=cpu"])
def test_the_later_run_of_a_name_has_its_results(run, override):
    configure({"boxes": "motion"})
    run(f"run --config {override}")
    earlier = locate("test/b/boxes")

    configure({"boxes": "gradient", "frames": {"every": 3}})
    write_video(Path("videos/train/a.mp4"), frames=15, seed=5)
    run("run")
    run("publish public videos videos/motion")
    for name in ("test/b/boxes", "train/a/motion", "late/scores", "evaluation"):
        assert locate(name) == locate(name, "public") == locate(name, config="config.yaml") != earlier
    assert package.open("store").dataset("videos")["test/b"].frames == 5

    configure({"boxes": "motion"})
    run(f"run --config {override}")
    assert locate("test/b/boxes") == earlier


@integration
def test_a_past_trial_keeps_the_names_that_the_own_run_lacks(run):
    configure({"boxes": "motion", "cubes": "lbrspr"})
    run("run --config protocols=[raw]")
    kept = {name: locate(name) for name in ("test/b/cubes", "late/scores")}

    configure({"boxes": "gradient"}, ["idea.py:Early"])
    run("run")
    run("publish public videos videos/motion videos/cubes")
    assert kept == {name: locate(name) for name in kept}
    for name in ("test/b/boxes", "evaluation"):
        assert locate(name) == locate(name, "public") == locate(name, config="config.yaml")

    assert len(package.open("store").dataset("videos", ["motion", "cubes"])) == 2
    with pytest.raises(StoreError, match="boxes differs between the configs"):  # the cubes were cut at other boxes
        package.open("store").dataset("videos", ["boxes", "cubes"])


@integration
@pytest.mark.parametrize("weights", FILE_NAMES)
def test_a_later_run_without_weights_hides_no_stored_result(run, tmp_path, weights):
    configure({"boxes": "motion", **scaled(weights, 2)}, ["scaled.py:Brightness"])
    run("run --config protocols=[raw]")
    stored = {name: locate(name) for name in ("test/b/clips", "brightness/scores", "evaluation")}

    Path(weights).unlink()
    Lab(tmp_path).run_target("boxes", **configure({"boxes": "gradient", **scaled(weights)}, ["scaled.py:Brightness"]))
    run("gc --changed --days 0 --delete")
    assert stored == {name: locate(name) for name in stored}
    assert locate("test/b/boxes") == locate("test/b/boxes", config="config.yaml")
    run("export clips --config-file work/config.yaml --format plain --out clips")  # by default, of the latest run
    run("view videos/test/b --model brightness --config-file work/config.yaml")


@integration
@pytest.mark.parametrize("weights", FILE_NAMES)
def test_lost_weights_of_a_feature_stop_every_target(run, tmp_path, weights):
    config = configure(scaled(weights, 2))
    Lab(tmp_path).run_target("clips", **config)
    Path(weights).unlink()
    with pytest.raises(WeightsUnavailable, match=f"Every target needs {weights}"):
        Lab(tmp_path).plan_target("motion", **config)

    Lab(tmp_path).plan_target("motion", **configure(scaled(weights[1:])))  # a part of its name is another file


@integration
def test_lost_weights_of_a_model_stop_every_target(run, tmp_path):
    Path("idea.py").write_text(Path("idea.py").read_text().replace("factor=1", "factor=1, weights=None"))
    Path("own.pth").write_text("2")
    config = configure({"boxes": "motion"}, [{"name": "idea.py:Late", "weights": "own.pth"}])
    Lab(tmp_path).run(**config)
    Path("own.pth").unlink()
    with pytest.raises(WeightsUnavailable, match=r"Every target needs own\.pth"):
        Lab(tmp_path).plan_target("boxes", **config)


@pytest.mark.parametrize(
    ("recorded", "missing", "is_same"),
    [
        ("my_raft.pth", "raft.pth", False),
        ("first/best.pt", "second/best.pt", False),
        ("finetuned/yolox_s.onnx", "yolox_s.onnx", False),
        ("onnx/yolox_s.onnx", "yolox_s.onnx", True),
        ("yolox_s.onnx", "onnx/yolox_s.onnx", True),
        ("best.pt", "/lab/runs/best.pt", True),
        ('./"ä".pt', '"ä".pt', True),
        ("tuned/model.safetensors", "tuned/model.safetensors", True),
        ("lab/net/model.safetensors", "hf-hub:lab/net", True),
        ("lab/net@0123abcdef", "hf-hub:lab/net", True),
        ("lab/net@0123abcdef", "hf-hub:lab/net@0123abc", True),
        ("lab/net@0123abcdef", "hf-hub:lab/net@7654321", False),
        ("other/net@0123abcdef", "hf-hub:lab/net", False),
        ("net@0123abcdef", "/lab/models/net", True),
    ],
)
def test_weights_are_matched_by_their_whole_name(recorded, missing, is_same):
    assert _is_recorded_name(recorded, missing) == is_same
